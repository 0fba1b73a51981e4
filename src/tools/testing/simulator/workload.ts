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
 * The commands and queries that clients send to a state machine in a simulation. The module of the option `commands`
 * exports it as `simulation`. All randomness must come from `random`, so that a seed always produces the same run. Within `command`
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
   * Like `check`, but must hold after every command, and sees that command's time. A cluster calls it each time on
   * one replica, and now and then on the others. It fails by throwing, or by returning a description or false.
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

/** The share of the seeds whose keys have deadlines, and the share of their operations that are on a counter. */
const COUNTER_CHANCE = 0.25;
const COUNTER = "counter";
/** The share of their commands that are a `sweep`. */
const SWEEP_CHANCE = 0.03;
/** Keys expire before the next command, or survive many. */
const TTLS_MS = [5, 50, 500, 5_000] as const;

type Command = KeyValueCommand & KeyValueInput;

/** Operations on the key-value map: all kinds of commands on a few keys, each with a unique value, and on a counter. */
export function keyValueSteps({ keys, seed }: Pick<Plan, "keys" | "seed">): NextStep {
  const hasDeadlines = new Draw(seed, COUNTER).chance(COUNTER_CHANCE);
  /** The last value that a command tried to write to each key. `cas` expects it, and so sometimes succeeds. */
  const recent = new Map<string, string>();
  return (draw, wanted, count) => {
    const text = `k${draw.integer(1, keys)}`;
    if (typeof wanted === "object") {
      return { command: { op: "put", key: "elsewhere", value: `${count} `.padEnd(wanted.bytes, ".") } };
    }
    const key = hasDeadlines && draw.chance(COUNTER_CHANCE) ? COUNTER : text;
    if (wanted === "query") {
      const query = { op: hasDeadlines && draw.chance(0.5) ? "entry" : "get", key } as const satisfies KeyValueQuery;
      return { query, input: query };
    }
    if (hasDeadlines && draw.chance(SWEEP_CHANCE)) return { command: { op: "sweep" } };
    const value = `${count} `;
    const plain = key === COUNTER ? counterCommand(draw) : textCommand(draw, key, value, recent.get(key));
    const command = hasDeadlines ? timed(draw, plain) : plain;
    if (command.op === "put" || command.op === "cas") recent.set(key, value);
    return { command, input: command };
  };
}

function textCommand(draw: Draw, key: string, value: string, expected: string | undefined): Command {
  const op = draw.weighted(COMMAND_WEIGHTS);
  switch (op) {
    case "put":
    case "append":
      return { op, key, value };
    case "cas":
      return { op, key, expected, value };
    case "delete":
    case "get":
      return { op, key };
  }
}

/** There are few kinds, so that those of unknown outcome keep the history decidable. */
function counterCommand(draw: Draw): Command {
  return draw.chance(0.8) ? { op: "increment", key: COUNTER, by: 1 } : { op: "put", key: COUNTER, value: 0 };
}

/** Gives half of the writes a deadline, and replaces some commands by an `expire`. */
function timed(draw: Draw, command: Command): Command {
  const ttlMs = draw.chance(0.5) ? draw.pick(TTLS_MS) : undefined;
  if (draw.chance(0.15)) return { op: "expire", key: command.key, ttlMs: ttlMs ?? null };
  return ttlMs === undefined || command.op === "get" || command.op === "delete" ? command : { ...command, ttlMs };
}
