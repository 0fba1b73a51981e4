import type { AsyncLocalStorage } from "node:async_hooks";
import type { Random } from "../../../base/random.ts";
import { virtualHosts } from "../../../base/system/virtual-hosts.ts";

/** The time and randomness of some asynchronous code: a call of `clock.run`, or a peer in the grader. */
export interface Host {
  readonly random: Random;
  /** Milliseconds since the start of the simulation. Hosts that have the same function have the same clock. */
  readonly now: () => number;
  /** What `faults.clock` adds to the wall clock. Default 0. */
  readonly wallOffsetMs?: () => number;
  /** @returns a function that cancels the task. */
  after(ms: number, task: () => void): () => void;
  /** Whether the code may do real I/O. The timers that Node.js sets for that, as in `fetch`, then stay real. */
  readonly allowsIo?: boolean;
  /** Once this is true, code that is still running belongs to `outer`. */
  readonly hasEnded?: boolean;
  readonly outer?: Host | undefined;
}

/** The host in which the running code was started. */
export const hosts = virtualHosts as AsyncLocalStorage<Host | undefined>;

/** The host of the running code. Code without one gets Node's own functions. */
export function currentHost(): Host | undefined {
  let host = hosts.getStore();
  while (host?.hasEnded) host = host.outer;
  return host;
}
