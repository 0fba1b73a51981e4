import { isObject } from "../../../base/is-object.ts";
import type { Random } from "../../../base/random.ts";
import type { KeyValueCommand, KeyValueQuery } from "../../../cluster/kv/map/key-value-types.ts";
import type { KeyValueInput } from "../linearizability/key-value.ts";
import type { Model } from "../linearizability/model.ts";
import { Draw } from "./draw.ts";
import type { Evidence } from "./evidence.ts";
import type { Plan } from "./plan.ts";
import { BEGIN_MS } from "./sim-clock.ts";
import { atTime } from "./workload-clock.ts";

/**
 * The commands and queries that clients send to a state machine in a simulation. The machine's module exports it as
 * `simulation`. All randomness must come from `random`, so that a seed always produces the same run. Within `command`
 * and `query`, `Date` shows the run's clock, in whole milliseconds that never decrease. In a cluster, the time that
 * `apply` sees differs from it by the command's delay and the error of the leader's clock.
 * @typeParam Machine the instance that `check` and `invariant` get.
 */
export interface Workload<Command = unknown, Result = unknown, Machine = unknown> {
  /**
   * Returns the next command. `count` is different on every call. `earlier` has the commands of this run whose results
   * have reached their clients, oldest first; those that threw are left out. The simulator always passes it.
   */
  command(random: Random, count: number, earlier?: readonly CompletedCommand<Command, Result>[]): Command;
  /** Returns the next query. `earlier` is as for `command`. Default: clients send only commands. */
  query?(random: Random, earlier?: readonly CompletedCommand<Command, Result>[]): unknown;
  /**
   * The sequential specification of the machine. Its input is a command or a query, and its output is the result, the
   * answer, or the `Error` that was thrown. Default: none.
   */
  readonly model?: Model<unknown, unknown, unknown>;
  /**
   * Checks a replica at the end of the run. `machine` has the instance's fields and methods.
   * @returns a description of what is wrong, or undefined if nothing is. Throwing fails the seed too.
   */
  check?(machine: Machine & { query(query: unknown): unknown }): string | undefined;
  /**
   * Like `check`, but must hold after every command, and sees that command's time. Solo runs call it each time, and
   * clusters whenever they compare states. It fails by throwing, or by returning a description or false.
   */
  invariant?(machine: Machine & { query(query: unknown): unknown }): unknown;
}

/** A command of a {@link Workload}, with the result that its client received. */
export interface CompletedCommand<Command = unknown, Result = unknown> {
  readonly command: Command;
  readonly result: Result;
}

/** Whether a module's export has the `command` that a workload needs. */
export function isWorkload(value: unknown): value is Workload {
  return isObject(value) && "command" in value && typeof value.command === "function";
}

/** An operation of a client: either a command or a query. */
export interface Step {
  readonly command?: unknown;
  readonly query?: unknown;
  /** The same operation as the history records it. Undefined if no model checks the answer. */
  readonly input?: KeyValueInput;
  /** Called when the client receives the result or the answer. */
  readonly onResult?: (result: unknown) => void;
}

/** The kind of step to draw. `bytes` requests a command outside the history, of at least this size if possible. */
export type Wanted = "command" | "query" | { readonly bytes: number };

/** Draws the next operation of a client. `count` is different on every call. */
export type NextStep = (draw: Draw, wanted: Wanted, count: number) => Step;

/** Operations from a user's workload, for one run. @param elapsedMs the run's virtual time. */
export function customSteps(workload: Workload, elapsedMs: () => number, evidence?: Evidence): NextStep {
  const earlier: CompletedCommand[] = [];
  const next: NextStep = (draw, wanted, count) => {
    if (wanted === "query" && workload.query !== undefined) {
      return { query: workload.query(draw.random, earlier), onResult: (answer) => evidence?.note("query", answer) };
    }
    const command = workload.command(draw.random, count, earlier);
    const onResult = (result: unknown) => {
      earlier.push({ command, result });
      evidence?.note("command", result);
    };
    return { command, onResult };
  };
  return (draw, wanted, count) => atTime(Math.floor(BEGIN_MS + elapsedMs()), () => next(draw, wanted, count));
}

/** The relative weight of each kind of command. */
const COMMAND_WEIGHTS = { put: 5, append: 5, cas: 3, delete: 1, get: 1 } as const;

/** The share of the seeds that have a counter with deadlines, and the share of their operations on it. */
const COUNTER_CHANCE = 0.25;
const COUNTER = "counter";

/** An operation on the counter. There are few kinds, so that those of unknown outcome keep the history decidable. */
function counterStep(draw: Draw, wanted: "command" | "query"): Step {
  const [key, ttlMs] = [COUNTER, draw.pick([5, 50, 500])];
  const get = { op: "get", key } as const;
  if (wanted === "query") return { query: get, input: get };
  const increment = { op: "increment", key, by: 1, ttlMs } as const;
  const command = draw.pick<KeyValueCommand & KeyValueInput>([
    increment,
    increment,
    { op: "put", key, value: 0, ttlMs },
    { op: "expire", key, ttlMs: draw.chance(0.8) ? ttlMs : null },
  ]);
  return { command, input: command };
}

/** Operations on the key-value map: all kinds of commands on a few keys, each with a unique value, and on a counter. */
export function keyValueSteps({ keys, seed }: Pick<Plan, "keys" | "seed">): NextStep {
  const hasCounter = new Draw(seed, COUNTER).chance(COUNTER_CHANCE);
  /** The last value that a command tried to write to each key. `cas` expects it, and so sometimes succeeds. */
  const recent = new Map<string, string>();
  return (draw, wanted, count) => {
    const key = `k${draw.integer(1, keys)}`;
    if (typeof wanted === "object") {
      return { command: { op: "put", key: "elsewhere", value: `${count} `.padEnd(wanted.bytes, ".") } };
    }
    if (hasCounter && draw.chance(COUNTER_CHANCE)) return counterStep(draw, wanted);
    if (wanted === "query") return { query: { op: "get", key } satisfies KeyValueQuery, input: { op: "get", key } };
    const value = `${count} `;
    const command = ((): KeyValueCommand & KeyValueInput => {
      const op = draw.weighted(COMMAND_WEIGHTS);
      switch (op) {
        case "put":
        case "append":
          return { op, key, value };
        case "cas":
          return { op, key, expected: recent.get(key), value };
        case "delete":
        case "get":
          return { op, key };
      }
    })();
    if (command.op === "put" || command.op === "cas") recent.set(key, value);
    return { command, input: command };
  };
}
