import { deepStrictEqual } from "node:assert";
import { inspect, isDeepStrictEqual as same } from "node:util";
import { ClassDraw } from "./draw.ts";
import type { Operation, Outcome } from "./fixtures/app.ts";
import type { Release } from "./fixtures/thing.ts";
import { type Caller, Oracle } from "./oracle/oracle.ts";
import type { Platform } from "./platforms.ts";
import { firstRelease } from "./releases.ts";

/** A running process, as one class sees it. */
export interface Server extends Caller {
  readonly process: number;
}

/** An operation in a race. One without an outcome cannot be observed. */
type Event = readonly [Server, Operation, Outcome?];

export const show = (value: unknown) =>
  inspect(value, { depth: 6, breakLength: Number.POSITIVE_INFINITY, compact: true });
const withoutMessage = ({ message: _, ...outcome }: Outcome) => outcome;

/** One class in a history. It sends operations to the processes, and compares the outcomes with its oracle. */
export class Subject {
  readonly name: string;
  readonly draw: ClassDraw;
  readonly releases: Release[];
  /** The running processes that have the class. */
  readonly servers = new Map<number, Server>();
  readonly trace: string[] = [];
  /** The kinds of steps that were played, and the errors that they had. */
  readonly reached = new Set<string>();
  /** The releases of the starts that could write, since the last import. */
  opened: Release[] = [];
  oracle = new Oracle();
  readonly #platform: Platform;

  constructor(name: string, seed: number, platform: Platform) {
    this.name = name;
    this.draw = new ClassDraw(seed, name);
    this.releases = [firstRelease(this.draw)];
    this.#platform = platform;
  }

  get latest(): Release {
    return this.releases.at(-1) as Release;
  }

  /** Starts the operations together. They must take effect in their order. */
  async check(server: Server, ...operations: Operation[]): Promise<Outcome[]> {
    const events = await this.#send(server, operations);
    const warnings: string[][] = [];
    const caller = { ...server, warn: (...words: string[]) => warnings.push(words) };
    const outcomes = events.map(([, operation, actual = {}]) => {
      const expected = this.oracle.outcome(caller, operation, actual);
      try {
        deepStrictEqual(withoutMessage(actual), expected);
      } catch (error) {
        this.fail(`${show(operation)} differs. ${actual.message ?? ""}\n${(error as Error).message}`);
      }
      return actual;
    });
    for (const [, kind = "old"] of warnings) this.reached.add(`warning: ${kind}`);
    if (warnings.length > 0) await this.#expectWarnings(server, warnings);
    return outcomes;
  }

  /** Some order of the processes' operations must explain their outcomes, and what the objects hold afterwards. */
  async race(...sides: (readonly [Server, id: string, readonly Operation[]])[]): Promise<void> {
    this.trace.push("a race:");
    const lanes = await Promise.all(
      // A migration may commit before its call.
      sides.map(
        async ([server, id, operations]): Promise<Event[]> => [
          [server, ["load", id]],
          ...(await this.#send(server, operations)),
        ],
      ),
    );
    const reads = await Promise.all(
      sides.map(([server, id]) =>
        this.#send(server, [
          ["fields", id],
          ["history", id],
          ["pendingMigration", id],
        ]),
      ),
    );
    for (const order of interleavings(lanes)) {
      const oracle = this.oracle.copy();
      const agrees = ([server, operation, actual]: Event) => {
        const expected = oracle.outcome(server, operation, actual);
        return actual === undefined || same(withoutMessage(actual), expected);
      };
      if (![...order, ...reads.flat()].every(agrees)) continue;
      this.oracle = oracle;
      return;
    }
    this.fail(`no order explains the race: ${show(lanes.flat().map(([, , outcome]) => outcome))}`);
  }

  /** Since its start, the process must have logged a warning with each list of words. */
  async #expectWarnings({ process }: Server, expected: readonly string[][]): Promise<void> {
    const [outcome] = await this.#platform.send(process, { operations: [["warnings"]] });
    const warnings = outcome?.value as string[];
    const words = expected.find((words) => !warnings.some((warning) => words.every((word) => warning.includes(word))));
    if (words === undefined) return;
    this.fail(`process ${process} has no warning with ${show(words)}, only ${show(warnings)}`);
  }

  fail(problem: string): never {
    throw new Error(`${problem}\n\nThe history of ${this.name}, by process:\n${this.trace.join("\n")}`);
  }

  async #send(server: Server, operations: readonly Operation[]): Promise<Event[]> {
    const outcomes = await this.#platform.send(server.process, { class: this.name, operations });
    return operations.map((operation, at) => {
      const [name, , method] = operation;
      const { error = "ok", value = {} } = outcomes[at] as Outcome;
      if (name === "runTimers") for (const state of Object.values(value as object)) this.reached.add(`${state} timer`);
      this.reached.add(name === "call" ? (method as string) : name).add(error);
      if (at < 10) this.trace.push(`  ${at === 0 ? server.process : "+"} ${show(operation)} ${error}`);
      if (at === 10) this.trace.push(`  + ${operations.length - at} more`);
      return [server, operation, outcomes[at] as Outcome];
    });
  }
}

function* interleavings(lanes: readonly Event[][]): Generator<Event[]> {
  if (lanes.every(({ length }) => length === 0)) yield [];
  for (const [at, [first, ...rest]] of lanes.entries()) {
    if (first !== undefined) for (const order of interleavings(lanes.with(at, rest))) yield [first, ...order];
  }
}
