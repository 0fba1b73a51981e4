import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { durableKeyValueMap } from "../../../cluster/kv/map/durable-key-value.ts";
import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import { delay } from "../../../timers.ts";
import type { RunContext } from "./bench.ts";
import { forEachIndex } from "./clients.ts";
import { option, someOf } from "./options.ts";

// The calls and the states of the benchmarks that use the built-in key-value map.

/** The number of keys that clients use, unless the size of the state is measured. */
export const KEYS = 1_000;
/** For commands that must outlast a stall. */
export const LONG_TIMEOUT = { timeoutMs: 120_000 };
/** The approximate size of a map entry in a snapshot, excluding its value. */
const MAP_ENTRY_BYTES = 20;

/** The in-memory map, and the one that keeps its state in the store. */
export const MAPS = ["memory", "durable"] as const;
export type MapKind = (typeof MAPS)[number];
export const MAP_KINDS = option(
  someOf(MAPS),
  "the map in memory, the durable one, or both",
  "memory,durable",
  "memory",
);

export function mapOptions(kind: MapKind): SupervisorOptions {
  return kind === "durable" ? { machine: durableKeyValueMap } : {};
}

/** The options of a cluster that has room for all outstanding commands. */
export function roomFor({ outstanding, bytes }: { outstanding: number; bytes: number }): SupervisorOptions {
  return { maxPendingBytes: Math.max(64 << 20, 2 * outstanding * (bytes + 64)) };
}

/** The number of keys in a state of `stateMb` megabytes. */
export function keysIn(stateMb: number, bytes: number): number {
  return Math.ceil((stateMb * 1e6) / (bytes + MAP_ENTRY_BYTES));
}

/** The key of a call. Consecutive calls have keys far apart, and since the step is a prime, they reach every key. */
export function keyOf(count: number, keys = KEYS): string {
  return `key${(count * 7_919) % keys}`;
}

/** Puts values of `bytes` bytes, through a supervisor or a session. */
export function puts(
  proposer: { propose(command: unknown, options?: typeof LONG_TIMEOUT): Promise<unknown> },
  bytes: number,
  { keys = KEYS, options }: { keys?: number; options?: typeof LONG_TIMEOUT } = {},
): (count: number) => Promise<unknown> {
  const value = "x".repeat(bytes);
  return (count) => proposer.propose({ op: "put", key: keyOf(count, keys), value }, options);
}

/** Limits on the bytes and the commands in flight. */
const MAX_OUTSTANDING_BYTES = 8 << 20;
const MAX_OUTSTANDING = 4_000;
const BACKOFF_MS = 10;

/** What to write: `keys` different keys with values of `bytes` bytes. Further commands overwrite them. */
export interface Filling {
  readonly keys: number;
  readonly bytes: number;
  /** The number of commands. Default: one for each key. */
  readonly commands?: number;
}

const MAX_ATTEMPTS = 10;

/**
 * Fills the state or the log of a cluster as fast as possible. Commands that fail, as in an election, are retried. The
 * values are distinct, since equal ones could share one string in memory.
 * @throws the error of a command that failed `MAX_ATTEMPTS` times. A partly written state must not be measured.
 */
export async function fill(
  context: Pick<RunContext, "signal">,
  supervisor: Pick<Supervisor, "propose">,
  filling: Filling,
): Promise<void> {
  const { keys, bytes, commands = keys } = filling;
  const tail = "0123456789abcdef".repeat(Math.ceil(bytes / 16)).slice(0, Math.max(0, bytes - 8));
  const write = async (at: number) => {
    const value = (at.toString(36).padStart(8, "0") + tail).slice(0, bytes);
    for (let attempt = 1; ; attempt++) {
      context.signal.throwIfAborted();
      try {
        await supervisor.propose({ op: "put", key: `key${at % keys}`, value }, LONG_TIMEOUT);
        return;
      } catch (error) {
        if (attempt === MAX_ATTEMPTS) throw error;
        await delay(BACKOFF_MS);
      }
    }
  };
  const clients = Math.max(1, Math.min(MAX_OUTSTANDING, Math.floor(MAX_OUTSTANDING_BYTES / bytes)));
  await forEachIndex(commands, clients, write);
}
