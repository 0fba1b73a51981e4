import { deserialize, serialize } from "node:v8";
import type { ApplyContext, StateMachine } from "flotilla";
import type { Workload } from "flotilla/testing";

export type Command =
  | { readonly op: "put"; readonly key: string; readonly value: unknown; readonly ttlMs?: number }
  | { readonly op: "increment"; readonly key: string; readonly by?: number; readonly ttlMs?: number }
  | { readonly op: "delete"; readonly key: string }
  | { readonly op: "lock"; readonly key: string; readonly ttlMs: number }
  | { readonly op: "unlock"; readonly key: string; readonly token: number }
  | { readonly op: "expire" };
export type Query = { readonly get: string } | "nextDeadline";
type Result = number | boolean | null;
type Entry = { readonly value: unknown; readonly deadline: number };

/**
 * A map with keys that expire, counters and locks. A key is absent from its deadline on, whether or not it was removed.
 * To free the memory, call this at each start: `await supervisor.alarm("nextDeadline", { op: "expire" })`.
 */
export default class ExpiringMap implements StateMachine<Command, Result, Query, unknown> {
  readonly version = 2;
  #entries = new Map<string, Entry>();
  /** The time of the latest command, which never decreases. */
  #time = 0;

  apply(command: Command, { index, time }: ApplyContext): Result {
    this.#time = time;
    if (command.op === "expire") return this.#expire(time);
    const { key } = command;
    if (typeof key !== "string") throw new Error(`key: expected a string, got ${key}`);
    const entry = this.#find(key, time);
    switch (command.op) {
      case "put":
        this.#entries.set(key, { value: command.value, deadline: deadlineOf(command.ttlMs, time) });
        return true;
      case "increment": {
        // A counter keeps the deadline of its first increment, as the window of a rate limit does.
        const { value, deadline } = entry ?? { value: 0, deadline: deadlineOf(command.ttlMs, time) };
        const { by = 1 } = command;
        if (typeof value !== "number" || !Number.isFinite(by)) throw new Error(`${key}: cannot add ${by} to ${value}`);
        this.#entries.set(key, { value: value + by, deadline });
        return value + by;
      }
      case "lock":
        if (entry !== undefined) return null;
        // The fencing token is the entry's index, which only grows. A holder may stall past its deadline, so the
        // resource that the lock protects must refuse a token below the highest that it has seen.
        this.#entries.set(key, { value: index, deadline: deadlineOf(command.ttlMs ?? 0, time) });
        return index;
      case "unlock":
        return entry !== undefined && entry.value === command.token && this.#entries.delete(key);
      case "delete":
        return entry !== undefined && this.#entries.delete(key);
      default:
        throw new Error(`there is no command ${JSON.stringify(command)}`);
    }
  }

  /**
   * A query may read the clock, but `Date` goes back with the system clock. `performance.now()` counts from 1970 here,
   * and does not. The log's time covers a peer that has started since.
   */
  query(query: Query): unknown {
    if (query !== "nextDeadline") return this.#find(query.get, Math.max(this.#time, performance.now()))?.value;
    // The alarm asks after each command. With many thousands of keys, keep the deadlines in a heap.
    let next = Number.POSITIVE_INFINITY;
    for (const { deadline } of this.#entries.values()) next = Math.min(next, deadline);
    return next;
  }

  snapshot(): Uint8Array {
    return serialize([this.#entries, this.#time]);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const state = deserialize(Buffer.concat([...chunks]));
    // A snapshot of version 1 has only the entries.
    [this.#entries, this.#time] = state instanceof Map ? [state, 0] : state;
  }

  #find(key: string, now: number): Entry | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && now < entry.deadline ? entry : undefined;
  }

  /** @returns the number of keys that were removed. */
  #expire(now: number): number {
    const due = [...this.#entries].filter(([, { deadline }]) => deadline <= now);
    for (const [key] of due) this.#entries.delete(key);
    return due.length;
  }
}

function deadlineOf(ttlMs: number | undefined, now: number): number {
  if (ttlMs === undefined) return Number.POSITIVE_INFINITY;
  if (!(typeof ttlMs === "number" && ttlMs > 0)) throw new Error(`ttlMs: expected a positive number, got ${ttlMs}`);
  return now + ttlMs;
}

/** The clients of `flotilla simulate --machine examples/expiring-map.ts`. */
export const simulation: Workload = {
  command(random, count): Command {
    const pick = (below: number) => Math.floor(random() * below);
    const [key, ttlMs] = [`key ${pick(5)}`, 1 + pick(2_000)];
    const commands: Command[] = [
      { op: "put", key, value: count, ttlMs },
      { op: "increment", key, ttlMs },
      { op: "delete", key },
      { op: "lock", key, ttlMs },
      { op: "unlock", key, token: count - pick(10) },
      { op: "expire" },
    ];
    return commands[pick(commands.length)] as Command;
  },
  query: (random): Query => (random() < 0.2 ? "nextDeadline" : { get: `key ${Math.floor(random() * 5)}` }),
};
