import { inspect } from "node:util";
import type { Version } from "../../../../services/object/store/protocol.ts";
import { expectThat } from "../checks/violation.ts";
import type { Ledger } from "./ledger.ts";
import { instantiate, type SimulatedObject } from "./load.ts";

/** How many characters of rows may be compared for each batch, on average. So a large object is compared less often. */
const LENGTH_PER_BATCH = 1_000;
const ALL = Number.POSITIVE_INFINITY;
/** Prints all data in its order, a value on each line, and runs none of the user's code. */
const PRINT = { depth: ALL, maxArrayLength: ALL, maxStringLength: ALL, compact: false, customInspect: false };

/** Checks that the instances of an app equal those that are loaded from the stored rows. */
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

  /** Compares occasionally. The instances must have no uncommitted changes. @throws Violation */
  sample(names: Iterable<string>, instanceOf: (name: string) => unknown, version: Version): void {
    this.#debt = Math.max(0, this.#debt - LENGTH_PER_BATCH);
    if (this.#debt === 0) for (const name of names) this.compare(name, instanceOf(name), version);
  }

  /** Compares, if the instance has the latest version. The instance must have no uncommitted changes. @throws Violation */
  compare(name: string, instance: unknown, version: Version): void {
    if (instance === undefined || version !== this.#ledger.latest) return;
    const rows = this.#ledger.rows(name);
    this.#debt += rows.length;
    const [actual, expected] = [print(instance), print(instantiate(this.#object, name, rows))];
    expectThat(actual === expected, "instance equals its rows", () => {
      const after = Array.from(this.#methods, (method) => `${method}()`).join(", ") || "loading";
      return `${this.#app}: after ${after} the instance${name && ` of ${name}`} differs from what is stored: ${describeDifference(actual, expected)}`;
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
