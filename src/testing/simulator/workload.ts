import type { Random } from "../../base/random.ts";
import type { KeyValueCommand, KeyValueQuery } from "../../kv/map/key-value-types.ts";
import type { KeyValueInput } from "../linearizability/key-value.ts";
import type { Draw } from "./draw.ts";
import type { Plan } from "./plan.ts";

/**
 * What clients do to a state machine in a simulation. The machine's module exports it as `simulation`. All randomness
 * must come from `random`, so that a seed always leads to the same run.
 */
export interface Workload {
  /** The next command. `count` is another number at each call. */
  command(random: Random, count: number): unknown;
  /** The next query. Default: clients send commands only. */
  query?(random: Random): unknown;
  /** Checks a replica when the run is over. @returns what is wrong with it, or undefined. */
  check?(machine: { query(query: unknown): unknown }): string | undefined;
}

/** An operation of a client: either a command or a query. */
export interface Step {
  readonly command?: unknown;
  readonly query?: unknown;
  /** The same operation as the history records it. Undefined if no model checks the answer. */
  readonly input?: KeyValueInput;
}

/**
 * The kind of step that is wanted. `bytes` asks for a command outside the history, of at least this size if possible.
 */
export type Wanted = "command" | "query" | { readonly bytes: number };

/** Draws the next operation of a client. `count` is another number at each call. */
export type NextStep = (draw: Draw, wanted: Wanted, count: number) => Step;

/** Operations of a user's own workload. Their answers are not checked, except that all replicas must give the same. */
export function customSteps(workload: Workload): NextStep {
  return (draw, wanted, count) =>
    wanted === "query" && workload.query !== undefined
      ? { query: workload.query(draw.random) }
      : { command: workload.command(draw.random, count) };
}

/** How often each kind of command is drawn, relative to the others. */
const COMMAND_WEIGHTS = { put: 5, append: 5, cas: 3, delete: 1, get: 1 } as const;

/** Operations on the key-value map: all kinds of commands, on a few keys, each with a value of its own. */
export function keyValueSteps({ keys }: Pick<Plan, "keys">): NextStep {
  /** The last value that a command was to write to each key. `cas` expects it, and so succeeds now and then. */
  const recent = new Map<string, string>();
  return (draw, wanted, count) => {
    const key = `k${draw.integer(1, keys)}`;
    if (typeof wanted === "object") {
      return { command: { op: "put", key: "elsewhere", value: `${count} `.padEnd(wanted.bytes, ".") } };
    }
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
