/*
 * Counts the writes to the keys of a built-in map, in memory that all threads of a cluster share; see ../read-cache.ts.
 * Keys whose hashes collide share a counter.
 */

/** The number of counters. A power of two. */
export const SLOTS = 1 << 16;
/** Counts the commands that have hidden due keys without removing them. */
const EXPIRIES = SLOTS;
/** 1 if a peer runs a state machine that does not count its writes. */
const IS_UNCOUNTED = SLOTS + 1;

/** The key of the method through which a peer gives its map the counters. */
export const WRITE_COUNTERS: unique symbol = Symbol.for("flotilla.writeCounters");

/** A built-in map. */
export interface CountingMap {
  [WRITE_COUNTERS](counters: WriteCounters): void;
}

/** The parameters of the hash FNV-1a. */
const [OFFSET, PRIME] = [0x811c9dc5, 0x01000193];

/** The memory of a cluster's {@link WriteCounters}. */
export function createWriteCounters(): SharedArrayBuffer {
  return new SharedArrayBuffer((IS_UNCOUNTED + 1) * Int32Array.BYTES_PER_ELEMENT);
}

/** The hash of a key, which is the same in every thread. */
export function sharedHashOf(key: string): number {
  let hash = OFFSET;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), PRIME);
  return hash;
}

/** {@link sharedHashOf} for an ASCII key in `bytes` from `start` to `end`. */
export function sharedHashOfText(bytes: Uint8Array, start: number, end: number): number {
  let hash = OFFSET;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), PRIME);
  return hash;
}

/** The counter of the keys with this hash. */
export function slotOf(hash: number): number {
  return (hash ^ (hash >>> 16)) & (SLOTS - 1);
}

/** A thread's view of the counters. */
export class WriteCounters {
  readonly #words: Int32Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer);
  }

  writesTo(hash: number): number {
    return Atomics.load(this.#words, slotOf(hash));
  }

  addWrite(hash: number): void {
    Atomics.add(this.#words, slotOf(hash), 1);
  }

  get expiries(): number {
    return Atomics.load(this.#words, EXPIRIES);
  }

  addExpiry(): void {
    Atomics.add(this.#words, EXPIRIES, 1);
  }

  /** Whether every peer that has started counts its writes. A peer that does not says so before it applies anything. */
  get areComplete(): boolean {
    return Atomics.load(this.#words, IS_UNCOUNTED) === 0;
  }

  markIncomplete(): void {
    Atomics.store(this.#words, IS_UNCOUNTED, 1);
  }
}
