import { strictOptions } from "../../../base/options/option-names.ts";
import { runningEntry } from "../../../machine/clock/command-clock.ts";
import { decodeWithin } from "../../../machine/codec/codec.ts";
import { RowFinder } from "../../../machine/codec/rows.ts";
import { Source } from "../../../machine/codec/source.ts";
import { BUILT_IN_VERSION } from "../../../machine/offers.ts";
import { isFirstEdition, isSinceThirdEdition } from "../../../machine/release/edition.ts";
import { noteBuiltIn, noteMapClass } from "../../../machine/release/kinds.ts";
import type { ApplyContext, Restoration, StateMachine } from "../../../machine/state-machine.ts";
import { wallNow } from "../../../timers.ts";
import { ChangeHistory } from "./change-history.ts";
import { emptyPut, readPut } from "./encoded-put.ts";
import { commandTime, deadlineAt, isDue, removalsAfter } from "./expiry.ts";
import { answer, chunks, execute, expire, needsOrder, readHead } from "./key-value-rules.ts";
import type {
  KeyValueAnswer,
  KeyValueCommand,
  KeyValueQuery,
  KeyValueResult,
  KeyValueWrite,
} from "./key-value-types.ts";
import { MemoryCells } from "./memory-cells.ts";
import { sharedHashOfText, WRITE_COUNTERS, type WriteCounters } from "./write-counters.ts";

/** The names of {@link KeyValueMapOptions}. */
export const MAP_OPTIONS = strictOptions<KeyValueMapOptions>("KeyValueMap: ", {
  maxChanges: true,
  maxHistoryBytes: true,
});

/** The options of a key-value map, in memory or durable. */
export interface KeyValueMapOptions {
  /** How many of the latest changes each peer keeps for watches, within `maxHistoryBytes`. Default 10,000. */
  readonly maxChanges?: number;
  /**
   * About how much memory those changes may take on each peer, in bytes. A change counts as its key and value, with up to
   * two bytes for each character, plus 128 bytes. Default 8 MiB.
   */
  readonly maxHistoryBytes?: number;
}

/** What a map reads of an `ApplyContext`. Without `time` it takes that of the running command, or else the clock's. */
export type MapContext = Pick<ApplyContext, "index"> & Partial<Pick<ApplyContext, "time">>;

type PutResult = KeyValueResult<KeyValueWrite & { op: "put" | "set" }>;

/** The default `time` of a {@link MapContext}, since a subclass need not pass its context on. */
export function presentTime(): number {
  return runningEntry()?.time ?? wallNow();
}

/**
 * The state machine that clusters run by default: a map from strings to values, each with a version. Invalid commands
 * throw, and change nothing.
 */
export class KeyValueMap implements StateMachine<KeyValueCommand, KeyValueResult, KeyValueQuery, KeyValueAnswer> {
  // Subclasses inherit it, so it does not follow the format of snapshots, which their header records.
  readonly version: number = 3;
  /** Reused for every encoded put, to avoid allocations. */
  readonly #put = emptyPut();
  readonly #source = new Source();
  #cells = new MemoryCells();
  /** The index of the last command. */
  #index = 0;
  #history: ChangeHistory;
  #counters: WriteCounters | undefined;

  static {
    noteMapClass(KeyValueMap, "map");
  }

  constructor(options: KeyValueMapOptions = {}) {
    noteBuiltIn("map");
    Object.defineProperty(this, BUILT_IN_VERSION, { value: this.version });
    // A machine may create maps in its commands, and those of the first edition have passed other options too.
    if (!isFirstEdition()) MAP_OPTIONS.check(options);
    this.#history = new ChangeHistory(0, options.maxChanges, options.maxHistoryBytes);
  }

  /** @internal */
  [WRITE_COUNTERS](counters: WriteCounters): void {
    this.#counters = counters;
  }

  apply(
    command: KeyValueCommand,
    { index, time = presentTime() }: MapContext = { index: this.#index + 1 },
  ): KeyValueResult {
    return this.#execute(command, index, time);
  }

  #execute(command: KeyValueCommand, index: number, time: number): KeyValueResult {
    this.#advanceTo(index);
    return execute(this.#cells, command, { index, time, history: this.#history, counters: this.#counters });
  }

  /** Applies a put, or a set without a version, if its key is ASCII. Most commands are of this kind. */
  applyEncoded(
    bytes: Uint8Array,
    start: number,
    end: number,
    { index, time = presentTime() }: MapContext = { index: this.#index + 1 },
  ): PutResult | undefined {
    const source = this.#source;
    const put = this.#put;
    source.switchTo(bytes);
    if (!readPut(source, start, end, put) || (put.ttlMs > 0 && !isSinceThirdEdition())) return undefined;
    const { size, firstDeadline } = this.#cells;
    const now = commandTime(this.#cells, firstDeadline, time);
    put.expiresAt = put.ttlMs > 0 ? deadlineAt(now, put.ttlMs) : 0;
    const hasDueKeys = firstDeadline <= now;
    if (hasDueKeys && isDue(this.#cells.replacedBy(source, put), now)) {
      // Only `execute` has the rules for a due key.
      const result = this.#execute(decodeWithin(bytes, start, end) as KeyValueCommand, index, time);
      this.#cells.keepAsRow(source, put);
      return result as PutResult;
    }
    if (!this.#cells.put(source, put, index, this.#history)) return undefined;
    this.#counters?.addWrite(sharedHashOfText(bytes, put.text, put.keyEnd));
    this.#advanceTo(index);
    const result = put.wantsVersion ? { ok: true, version: put.version } : this.#cells.size === size;
    if (hasDueKeys) {
      const limit = removalsAfter({ writes: 1, deadlines: Number(put.ttlMs > 0) }, this.#cells, now);
      expire(this.#cells, { index, time, history: this.#history, counters: this.#counters }, now, limit);
    }
    return result;
  }

  #advanceTo(index: number): void {
    this.#index = index;
    // A snapshot of format 3 gives the same number, so a peer that replays agrees with one that restores.
    if (isFirstEdition()) this.#cells.deletedVersion = index;
  }

  query(query: KeyValueQuery): KeyValueAnswer {
    return answer(this.#cells, query, this.#history);
  }

  /** Sorts the keys before the first query that needs them in order. For millions of keys this takes seconds. */
  prepareQuery(query: KeyValueQuery): Iterator<void> | undefined {
    return needsOrder(query) ? this.#cells.sort() : undefined;
  }

  /** Takes 10 ms for a million keys. The chunks are encoded lazily. */
  snapshot(): Iterable<Uint8Array> {
    const { size: count, deletedVersion, expiredAt } = this.#cells;
    return chunks(this.#cells.all(), { count, index: this.#index, deletedVersion, expiredAt });
  }

  restore(source: Iterable<Uint8Array>): void {
    const restoration = this.beginRestore();
    for (const chunk of source) restoration.add(chunk);
    restoration.finish();
  }

  beginRestore(): Restoration {
    const finder = new RowFinder();
    let cells: MemoryCells | undefined;
    let count = 0;
    let index = 0;
    return {
      add: (chunk) => {
        for (const place of finder.add(chunk)) {
          if (cells === undefined) {
            const head = readHead(place);
            ({ count, index } = head);
            cells = new MemoryCells(count);
            cells.deletedVersion = head.deletedVersion;
            cells.expiredAt = head.expiredAt;
          } else if (cells.size < count) cells.restore(place);
          else throw new Error(`a snapshot with more entries than the ${count} that its header declares`);
        }
      },
      finish: () => {
        finder.end();
        if (cells?.size !== count)
          throw new Error(`a snapshot that ends after ${cells?.size ?? 0} of ${count} entries`);
        this.#cells = cells;
        this.#index = index;
        this.#history = this.#history.emptyAfter(index);
      },
    };
  }
}
