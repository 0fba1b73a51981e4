import { inspect } from "node:util";
import { NO_WORK } from "../../../object/runner/instance-runner.ts";
import { hasThrown } from "../../../object/runner/invoke.ts";
import type { Version } from "../../../object/store/protocol.ts";
import { expectThat, Violation } from "../checks/violation.ts";
import { CREATE } from "./inspected-runner.ts";
import type { Ledger } from "./ledger.ts";
import { plainRunner, type SimulatedObject } from "./load.ts";

/** How many characters of rows may be compared for each batch, on average. So a large object is compared less often. */
const LENGTH_PER_BATCH = 1_000;
const ALL = Number.POSITIVE_INFINITY;
/** Prints all data in its order, a value on each line, and runs none of the user's code. */
const PRINT = { depth: ALL, maxArrayLength: ALL, maxStringLength: ALL, compact: false, customInspect: false };

/** Checks that the instance of an app equals one that is loaded from the stored rows. */
export class InstanceCheck {
  readonly #object: SimulatedObject;
  readonly #ledger: Ledger;
  readonly #app: string;
  /** The methods that have run since the last comparison. */
  readonly #methods = new Set<string>();
  #debt = 0;

  constructor(object: SimulatedObject, ledger: Ledger, app: string) {
    this.#object = object;
    this.#ledger = ledger;
    this.#app = app;
  }

  ran(method: string): void {
    this.#methods.add(method);
  }

  /** Compares occasionally. The instance must have no uncommitted changes. @throws Violation */
  sample(instance: unknown, version: Version): void {
    this.#debt = Math.max(0, this.#debt - LENGTH_PER_BATCH);
    if (this.#debt === 0) this.compare(instance, version);
  }

  /** Compares, if the instance has the latest version. The instance must have no uncommitted changes. @throws Violation */
  compare(instance: unknown, version: Version): void {
    if (instance === undefined || version !== this.#ledger.latest) return;
    const rows = this.#ledger.rows();
    this.#debt = rows.length;
    const runner = plainRunner(this.#object.class, this.#object.argument, rows);
    const [outcome] = runner.run({ ...NO_WORK, calls: [CREATE] }).outcomes;
    if (hasThrown(outcome)) {
      throw new Violation("instance equals its rows", `the stored rows cannot be loaded: ${inspect(outcome.thrown)}`);
    }
    const stored = runner.instance;
    const [actual, expected] = [print(instance), print(stored)];
    runner.close();
    expectThat(actual === expected, "instance equals its rows", () => {
      const after = Array.from(this.#methods, (method) => `${method}()`).join(", ") || "loading";
      return `${this.#app}: after ${after} the instance differs from what is stored: ${describeDifference(actual, expected)}`;
    });
    this.#methods.clear();
  }
}

/** The fields of an instance are accessors, so their values are copied first. */
function print(instance: unknown): string {
  return inspect({ ...(instance as object) }, PRINT);
}

/** The first line that differs, with the field that it belongs to. */
function describeDifference(actual: string, expected: string): string {
  const [ours, theirs] = [actual.split("\n"), expected.split("\n")];
  const at = ours.findIndex((line, place) => line !== theirs[place]);
  const field = ours.slice(0, at + 1).findLast((line) => /^ {2}[\w$']/.test(line));
  const quote = (line = "") => `\`${line.trim().slice(0, 200)}\``;
  return `${field?.trim().split(":")[0] ?? "it"} has ${quote(ours[at])} instead of ${quote(theirs[at])}`;
}
