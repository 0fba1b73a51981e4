import { fitted } from "../../base/system/memory-limit.ts";
import { decode, packTransient } from "../../machine/codec/codec.ts";
import { setImmediate } from "../../timers.ts";
import type { LocalMap } from "../client/session-options.ts";
import { fromKept, keptBytes, toKept } from "./kept-value.ts";
import { entryWith } from "./map/cells.ts";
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

/** How much memory the cache may take. */
const MAX_BYTES = fitted(32 << 20);
/** A larger entry is not kept. */
const MAX_ENTRY_BYTES = MAX_BYTES / 256;
/** The memory beside the entries: a pointer and a hash for each slot, and a margin for the heap's own overhead. */
const RESERVED_BYTES = 12 * SLOTS + MAX_BYTES / 16;
/** The most memory of an entry beside its key and value: 88 bytes for its `Kept`, and 16 for each boxed number. */
const ENTRY_BYTES = 88 + 6 * 16;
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
  /** In the form of `toKept`. */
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
  #bytes = RESERVED_BYTES;
  /** The slot that was last emptied to make room. The slots take turns. */
  #emptied = 0;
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
      answer: version === 0 ? undefined : entryWith(key, fromKept(value), version, expiresAt),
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
    const bytes = ENTRY_BYTES + keptBytes(key) + keptBytes(value);
    if (bytes > MAX_ENTRY_BYTES) return;
    this.#empty(slot);
    this.#bytes += bytes;
    while (this.#bytes > MAX_BYTES) {
      this.#emptied = (this.#emptied + 1) % SLOTS;
      this.#empty(this.#emptied);
    }
    // The caller's key may be a slice, which would keep its whole text alive. The decoder makes none.
    const ownKey = answer?.key ?? (decode(packTransient(key)) as string);
    this.#kept[slot] = { key: ownKey, writes, expiries, index, version, expiresAt, value: toKept(value), bytes };
  }

  #empty(slot: number): void {
    this.#bytes -= this.#kept[slot]?.bytes ?? 0;
    this.#kept[slot] = undefined;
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
