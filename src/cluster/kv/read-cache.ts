import { fitted } from "../../base/system/memory-limit.ts";
import { setImmediate } from "../../timers.ts";
import type { LocalMap } from "../client/session-options.ts";
import { entryWith } from "./map/cells.ts";
import { sizeOf } from "./map/change-history.ts";
import type { KeyValueEntry } from "./map/key-value-types.ts";
import { SLOTS, sharedHashOf, slotOf } from "./map/write-counters.ts";

/*
 * Answers a linearizable `get` of an unchanged key in the app's thread. It needs no lease, since all peers are threads of
 * this process:
 *
 * 1. Every peer adds to the key's counter when it applies a write, before it reveals that write in any way.
 * 2. A client reads the counter, then sends a linearizable query, and keeps the counter with the answer.
 * 3. A write that any peer had applied before step 2 was committed, so the answer reflects it. Any other write that has
 *    been revealed since has changed the counter.
 *
 * Invariant: while the counter is unchanged, no peer has applied a write to the key that the answer lacks. So the answer is
 * also that of every applied index which was read before the counter.
 *
 * A key can expire without a write. So an entry with a deadline is valid only until the clock shows it, and until any
 * command has hidden keys that were due by its own time.
 */

/** About how much memory the entries may take. Beyond that, the cache begins anew. */
const MAX_BYTES = fitted(32 << 20);
/** A larger entry is not kept. */
const MAX_ENTRY_BYTES = MAX_BYTES / 256;
/** The memory of an entry beside its key and value. */
const ENTRY_BYTES = 192;
/** A string takes up to twice its length, and an object about that multiple of its encoding. */
const EXPANSION = 2;
/** After this many hits the event loop must run, or a loop that polls would starve the write that it waits for. */
const HITS_PER_TURN = 1_024;

/** The counters as they were before a query was sent. */
export interface Stamp {
  readonly hash: number;
  readonly writes: number;
  readonly expiries: number;
}

/** An answer, and the latest log entry that it reflects. */
export interface Read {
  readonly answer: KeyValueEntry | undefined;
  readonly index: number;
}

interface Kept {
  readonly key: string;
  readonly writes: number;
  readonly expiries: number;
  readonly index: number;
  /** 0 for an absent key. */
  readonly version: number;
  readonly expiresAt: number | undefined;
  /** No caller gets this object itself. */
  readonly value: unknown;
  readonly bytes: number;
}

const caches = new WeakMap<LocalMap, ReadCache>();

/** The cache that all clients of a cluster share. */
export function readCacheOf(map: LocalMap): ReadCache {
  return caches.getOrInsertComputed(map, () => new ReadCache(map));
}

/** Keeps the latest answer for each counter. */
export class ReadCache {
  readonly #map: LocalMap;
  readonly #kept = new Array<Kept | undefined>(SLOTS).fill(undefined);
  /** For each slot, the hash of the last key that was answered. A miss thus touches no object. */
  readonly #hashes = new Int32Array(SLOTS);
  #bytes = 0;
  #hits = 0;
  #turn: Promise<void> | undefined;

  constructor(map: LocalMap) {
    this.#map = map;
  }

  /** Defined while the event loop is due to run. A caller must await it before it calls `find`. */
  get turn(): Promise<void> | undefined {
    return this.#turn;
  }

  /**
   * @returns the kept answer if that is still linearizable. Otherwise the stamp for `keep`, which must precede the query.
   */
  find(key: string): Read | Stamp {
    const { counters } = this.#map;
    const hash = sharedHashOf(key);
    const slot = slotOf(hash);
    const kept = this.#hashes[slot] === hash ? this.#kept[slot] : undefined;
    const applied = kept?.key === key ? this.#map.appliedIfHealthy() : undefined;
    const stamp = { hash, writes: counters.writesTo(hash), expiries: counters.expiries };
    if (kept === undefined || applied === undefined || !this.#isValid(kept, stamp)) return stamp;
    if (++this.#hits % HITS_PER_TURN === 0) this.#awaitTurn();
    const { value, version, expiresAt, index } = kept;
    return {
      answer: version === 0 ? undefined : entryWith(key, copyOf(value), version, expiresAt),
      index: Math.max(applied, index),
    };
  }

  #isValid({ writes, expiries, expiresAt }: Kept, now: Stamp): boolean {
    if (writes !== now.writes || !this.#map.counters.areComplete) return false;
    return expiresAt === undefined || (expiries === now.expiries && expiresAt > this.#map.wall());
  }

  /** Keeps the answer of a linearizable query. Call it before the app gets the answer, which it may modify. */
  keep(key: string, { hash, writes, expiries }: Stamp, { answer, index }: Read): void {
    const slot = slotOf(hash);
    const isRepeated = this.#hashes[slot] === hash;
    this.#hashes[slot] = hash;
    // Most absent keys are never read again, as are guessed tokens. Keeping them costs a third of the rate of such reads.
    if ((answer === undefined && !isRepeated) || !this.#map.counters.areComplete) return;
    const { value, version = 0, expiresAt } = answer ?? {};
    const bytes = ENTRY_BYTES + EXPANSION * (key.length + sizeOf(value));
    if (bytes > MAX_ENTRY_BYTES) return;
    this.#bytes += bytes - (this.#kept[slot]?.bytes ?? 0);
    if (this.#bytes > MAX_BYTES) {
      this.#kept.fill(undefined);
      this.#bytes = bytes;
    }
    this.#kept[slot] = { key, writes, expiries, index, version, expiresAt, value: copyOf(value), bytes };
  }

  #awaitTurn(): void {
    this.#turn ??= new Promise((resolve) =>
      setImmediate(() => {
        this.#turn = undefined;
        resolve();
      }),
    );
  }
}

/** Copies a value as the decoder has made it. Unlike `structuredClone` and the decoder, this shares its strings. */
function copyOf(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOf);
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value);
  const copy: Record<string, unknown> = { ...value };
  for (const name of Object.keys(copy)) if (typeof copy[name] === "object") copy[name] = copyOf(copy[name]);
  return copy;
}
