import { fitted } from "../../base/system/memory-limit.ts";
import { decode, packTransient } from "../../machine/codec.ts";
import { setImmediate } from "../../timers.ts";
import type { LocalMap } from "../client/session-options.ts";
import { entryWith } from "./map/cells.ts";
import type { KeyValueEntry } from "./map/key-value-types.ts";
import { SLOTS, slotOf } from "./map/write-counters.ts";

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
/** After this many hits the event loop must run, or a loop that polls would starve the write that it waits for. */
const HITS_PER_TURN = 1_024;

/** The counters as they were before a query was sent. */
export interface Stamp {
  readonly slot: number;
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
  /** An object is kept encoded, since each caller needs its own copy. */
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

  /** @returns undefined unless a kept answer is still linearizable. */
  find(key: string): Read | undefined {
    const { counters } = this.#map;
    const slot = slotOf(key);
    const kept = this.#kept[slot];
    if (kept?.key !== key) return undefined;
    const applied = this.#map.appliedIfHealthy();
    if (applied === undefined || counters.writesIn(slot) !== kept.writes || !counters.areComplete) return undefined;
    const { version, expiresAt, value } = kept;
    if (expiresAt !== undefined && (counters.expiries !== kept.expiries || expiresAt <= this.#map.wall()))
      return undefined;
    if (++this.#hits % HITS_PER_TURN === 0) this.#awaitTurn();
    const copy = value instanceof Uint8Array ? decode(value) : value;
    return {
      answer: version === 0 ? undefined : entryWith(key, copy, version, expiresAt),
      index: Math.max(applied, kept.index),
    };
  }

  /** Call it before the query is sent. */
  stamp(key: string): Stamp {
    const { counters } = this.#map;
    const slot = slotOf(key);
    return { slot, writes: counters.writesIn(slot), expiries: counters.expiries };
  }

  /** Keeps the answer of a linearizable query. Call it before the app gets the answer, which it may modify. */
  keep(key: string, { slot, writes, expiries }: Stamp, { answer, index }: Read): void {
    if (!this.#map.counters.areComplete) return;
    const { value: given, version = 0, expiresAt } = answer ?? {};
    const encoded = typeof given === "object" ? packTransient(given) : undefined;
    const valueBytes = encoded?.byteLength ?? (typeof given === "string" ? 2 * given.length : 0);
    const bytes = ENTRY_BYTES + 2 * key.length + valueBytes;
    if (bytes > MAX_ENTRY_BYTES) return;
    this.#bytes += bytes - (this.#kept[slot]?.bytes ?? 0);
    if (this.#bytes > MAX_BYTES) {
      this.#kept.fill(undefined);
      this.#bytes = bytes;
    }
    const value = encoded === undefined ? given : new Uint8Array(encoded);
    this.#kept[slot] = { key, writes, expiries, index, version, expiresAt, value, bytes };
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
