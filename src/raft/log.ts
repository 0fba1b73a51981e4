import { firstPassing } from "../base/binary-search.ts";
import { invariant } from "../base/errors/errors.ts";
import type { Save } from "./effects.ts";
import { type Batch, batchPosition, sliceBatch, stampPosition, writableBatch } from "./entry.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/** Consecutive entries of one term, from `firstIndex` to the entry before the next run, or to the end of the log. */
export interface TermRun {
  readonly firstIndex: number;
  readonly term: number;
}

/** Reads entries that are no longer in memory from the store; see `Store.read`. */
export type LogReader = (from: number, maxBytes: number) => Batch[];

/** Describes the stored log. If it is empty, `lastIndex` is `firstIndex - 1`. */
export interface StoredLog {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The timestamp of the last entry, in wall-clock milliseconds. */
  readonly lastTime: number;
  /** The terms of all entries, in order. The first run also covers the entry before `firstIndex`, if there ever was one. */
  readonly terms: readonly TermRun[];
  /** The byte offset of the first entry, counted from the start of the log before any compaction. */
  readonly firstPosition: number;
  /** The byte offset at which the next entry will be appended. */
  readonly endPosition: number;
}

/**
 * The fraction of the cache that is evicted at a time, since removing the head of an array shifts all other elements.
 */
const EVICTION_FRACTION = 1 / 64;

/**
 * The log of one peer (§5.3). The terms of all entries are kept in memory, as runs, and so are the most recent entries.
 * Older entries are read from the store. Changes accumulate until the next save.
 */
export class Log {
  #firstIndex: number;
  #lastIndex: number;
  #endPosition: number;
  #firstPosition: number;
  #lastTime: number;
  /** Never empty. The first run also covers the entry before `#firstIndex`, whose term AppendEntries still needs. */
  #terms: TermRun[];
  /** The entries in memory: consecutive batches that end at `#lastIndex`. The oldest are evicted as it grows. */
  #cached: Batch[] = [];
  #cachedBytes = 0;
  /** The suffix of `#cached` that has not been handed to a save yet. */
  #unsaved: Batch[] = [];
  /**
   * The batches that `readSequential` last read from the store. A batch often spans several messages, and would
   * otherwise be read and verified again for each of them.
   */
  #readAhead: readonly Batch[] = [];
  #truncatedFrom: number | undefined;
  #compactedTo: number | undefined;
  #resetTo: SnapshotInfo | undefined;
  readonly #read: LogReader;
  readonly #cacheBytes: number;
  readonly #onEvicted: (batch: Batch) => void;

  constructor(stored: StoredLog, read: LogReader, cacheBytes: number, onEvicted: (batch: Batch) => void = () => {}) {
    invariant(
      (stored.terms[0]?.firstIndex ?? Number.POSITIVE_INFINITY) <= stored.firstIndex,
      () => "the runs of terms must extend to the beginning of the log",
    );
    this.#firstIndex = stored.firstIndex;
    this.#lastIndex = stored.lastIndex;
    this.#lastTime = stored.lastTime;
    this.#firstPosition = stored.firstPosition;
    this.#endPosition = stored.endPosition;
    this.#terms = [...stored.terms];
    this.#read = read;
    this.#cacheBytes = cacheBytes;
    this.#onEvicted = onEvicted;
  }

  /** The index of the first entry that was not compacted. */
  get firstIndex(): number {
    return this.#firstIndex;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get lastTerm(): number {
    return this.#terms.at(-1)?.term ?? 0;
  }

  /** Whether it begins with the entry of a new store. A log that was imported, as from etcd, may begin with any entry. */
  get beginsAsNew(): boolean {
    return this.termAt(1) === 0;
  }

  /** The timestamp of the last entry, in wall-clock milliseconds. */
  get lastTime(): number {
    return this.#lastTime;
  }

  /** The encoded size of all entries, in bytes. */
  get bytes(): number {
    return this.#endPosition - this.#firstPosition;
  }

  /** The byte offset in the log just after the entry at `index`. Only whole batches count. May read from the store. */
  positionAfter(index: number): number {
    if (index >= this.#lastIndex) return this.#endPosition;
    return index < this.#firstIndex ? this.#firstPosition : batchPosition(this.#batchContaining(index + 1));
  }

  /** The timestamp of an entry that the log has, in wall-clock milliseconds. May read from the store. */
  timeAt(index: number): number {
    return this.#batchContaining(index).time;
  }

  /**
   * The term of the entry at `index`; undefined if the log has no such entry. The term of the last compacted entry is known,
   * since AppendEntries compares it (§7). The term of index 0, before the first entry of every log, is 0.
   */
  termAt(index: number): number | undefined {
    if (index === 0 && this.#firstIndex === 1) return 0;
    if (index < this.#firstIndex - 1 || index > this.#lastIndex) return undefined;
    return this.#terms[this.#runAt(index)]?.term;
  }

  /** The first entry of the run of equal terms that contains `index`. */
  firstIndexOfTermAt(index: number): number {
    return this.#terms[this.#runAt(index)]?.firstIndex ?? this.#firstIndex;
  }

  /** The last entry of `term`; undefined if there is none. */
  lastIndexOfTerm(term: number): number | undefined {
    const run = this.#terms.findLastIndex((candidate) => candidate.term === term);
    return run < 0 ? undefined : (this.#terms[run + 1]?.firstIndex ?? this.#lastIndex + 1) - 1;
  }

  /**
   * Whether a log with this last entry is at least as up to date as this one (§5.4.1): the later last term wins, and with
   * equal last terms the longer log.
   */
  isUpToDate(lastLogIndex: number, lastLogTerm: number): boolean {
    return lastLogTerm > this.lastTerm || (lastLogTerm === this.lastTerm && lastLogIndex >= this.#lastIndex);
  }

  /** Appends a stamped batch that begins after the last entry. */
  append(batch: Batch): void {
    invariant(
      batch.firstIndex === this.#lastIndex + 1 && batch.term >= this.lastTerm,
      () =>
        `a batch from ${batch.firstIndex} in term ${batch.term} after entry ${this.#lastIndex} of term ${this.lastTerm}`,
    );
    stampPosition(batch, this.#endPosition);
    if (batch.term !== this.lastTerm) this.#terms.push({ firstIndex: batch.firstIndex, term: batch.term });
    this.#cached.push(batch);
    this.#unsaved.push(batch);
    this.#cachedBytes += batch.bytes.byteLength;
    this.#endPosition += batch.bytes.byteLength;
    this.#lastIndex = batch.lastIndex;
    this.#lastTime = batch.time;
  }

  /** Like {@link append}, for a batch that its sender may still hold. If its position here differs, it is copied. */
  appendReceived(batch: Batch): void {
    this.append(batchPosition(batch) === this.#endPosition ? batch : writableBatch(batch));
  }

  /**
   * The first index at which this log has no entry, or one of another term than `batch`; undefined if it has all entries of the
   * batch. By the Log Matching Property equal terms mean equal entries (§5.3).
   */
  findConflict(batch: Batch): number | undefined {
    let index = Math.max(batch.firstIndex, this.#firstIndex);
    while (index <= Math.min(batch.lastIndex, this.#lastIndex)) {
      const run = this.#runAt(index);
      if (this.#terms[run]?.term !== batch.term) return index;
      index = this.#terms[run + 1]?.firstIndex ?? this.#lastIndex + 1;
    }
    return index > batch.lastIndex ? undefined : index;
  }

  /** Deletes the entries from `index` on. */
  truncateFrom(index: number): void {
    invariant(
      index >= this.#firstIndex && index > 1 && index <= this.#lastIndex,
      () => `cannot truncate at ${index}: the log holds ${this.#firstIndex}..${this.#lastIndex}`,
    );
    const firstUnsaved = this.#unsaved[0]?.firstIndex ?? this.#lastIndex + 1;
    if (index <= (this.#readAhead.at(-1)?.lastIndex ?? 0)) this.#setReadAhead([]);
    if (index < firstUnsaved) this.#truncatedFrom = Math.min(this.#truncatedFrom ?? index, index);
    const kept = index === this.#firstIndex ? undefined : this.#endingAt(index - 1);
    this.#unsaved = cut(this.#unsaved, index, kept);
    this.#cached = cut(this.#cached, index, kept);
    this.#cachedBytes = this.#cached.reduce((sum, batch) => sum + batch.bytes.byteLength, 0);
    while ((this.#terms.at(-1)?.firstIndex ?? 0) >= index) this.#terms.pop();
    this.#lastIndex = index - 1;
    if (kept !== undefined) this.#lastTime = kept.time;
    this.#endPosition = kept === undefined ? this.#firstPosition : batchPosition(kept) + kept.bytes.byteLength;
  }

  /**
   * Deletes entries from the front of the log, up to `index` or slightly before it. Only whole batches are deleted, so that the
   * store need not rewrite a record.
   */
  compactTo(index: number): void {
    invariant(index <= this.#lastIndex, () => `cannot compact to ${index}: the log ends at ${this.#lastIndex}`);
    if (index < this.#firstIndex) return;
    const next = index === this.#lastIndex ? undefined : this.#batchContaining(index + 1);
    const last = next === undefined ? index : next.firstIndex - 1;
    if (last < this.#firstIndex) return;
    this.#terms = this.#terms.slice(this.#runAt(last));
    this.#dropCached(findBatch(this.#cached, last + 1));
    this.#firstIndex = last + 1;
    this.#firstPosition = next === undefined ? this.#endPosition : batchPosition(next);
    this.#compactedTo = last;
  }

  /** Deletes the whole log, because it conflicts with a snapshot or ends before it (§7). */
  resetTo(snapshot: SnapshotInfo): void {
    this.#cached = [];
    this.#cachedBytes = 0;
    this.#setReadAhead([]);
    this.#unsaved = [];
    this.#truncatedFrom = undefined;
    this.#compactedTo = undefined;
    this.#resetTo = snapshot;
    this.#terms = [{ firstIndex: snapshot.index, term: snapshot.term }];
    this.#firstIndex = snapshot.index + 1;
    this.#lastIndex = snapshot.index;
    this.#lastTime = snapshot.time;
    this.#firstPosition = this.#endPosition;
  }

  /** Whether the entry at `index` is in memory, or must be read from the store. */
  isCached(index: number): boolean {
    return index >= this.#cachedFrom;
  }

  get #cachedFrom(): number {
    return this.#cached[0]?.firstIndex ?? this.#lastIndex + 1;
  }

  /**
   * The entries `from..to`. It may return fewer, but at least one: when they are larger than `maxBytes`, or when the later ones
   * are in memory and the earlier ones in the store.
   */
  read(from: number, to: number, maxBytes = Number.POSITIVE_INFINITY): Batch[] {
    this.#assertRange(from, to);
    const source = this.isCached(from) ? this.#cached : this.#readStored(from, Math.min(maxBytes, this.#cacheBytes));
    return readFrom(source, from, to, maxBytes);
  }

  /** Like {@link read}, for a caller that reads sequentially: batches from the store are kept for its next call. */
  readSequential(from: number, to: number, maxBytes: number): Batch[] {
    if (this.isCached(from)) return this.read(from, to, maxBytes);
    this.#assertRange(from, to);
    const isReadAhead =
      from >= (this.#readAhead[0]?.firstIndex ?? from + 1) && from <= (this.#readAhead.at(-1)?.lastIndex ?? 0);
    if (!isReadAhead) this.#setReadAhead(this.#readStored(from, Math.min(maxBytes, this.#cacheBytes)));
    return readFrom(this.#readAhead, from, to, maxBytes);
  }

  #setReadAhead(batches: readonly Batch[]): void {
    for (const batch of this.#readAhead) this.#onEvicted(batch);
    this.#readAhead = batches;
  }

  #assertRange(from: number, to: number): void {
    invariant(
      from >= this.#firstIndex && to <= this.#lastIndex && from <= to,
      () => `cannot read ${from}..${to} of a log of ${this.#firstIndex}..${this.#lastIndex}`,
    );
  }

  /**
   * Whole batches, starting with the one that contains `from`, without copying. The first may begin before `from`.
   * @param maxBytes roughly how much to read if the entries are in the store.
   */
  batchesFrom(from: number, maxBytes: number): readonly Batch[] {
    if (this.isCached(from)) return this.#cached.slice(findBatch(this.#cached, from));
    return this.#readStored(from, maxBytes);
  }

  /** Batches from the store, beginning with the one that contains `from`, and ending before the entries in memory. */
  #readStored(from: number, maxBytes: number): readonly Batch[] {
    const last = this.#cachedFrom - 1;
    // After `last`, the store may still have entries that were truncated since the last save.
    const stored = this.#read(from, maxBytes).filter((batch) => batch.firstIndex <= last);
    return stored.map((batch) => sliceBatch(batch, batch.firstIndex, last));
  }

  /** Whether the log has changes for the next save. */
  get hasUnsaved(): boolean {
    return (
      this.#unsaved.length > 0 ||
      this.#compactedTo !== undefined ||
      this.#truncatedFrom !== undefined ||
      this.#resetTo !== undefined
    );
  }

  /** Returns and clears the changes for the next save. */
  takeUnsaved(): Pick<Save, "resetTo" | "truncateFrom" | "batches" | "compactTo"> {
    const taken = {
      resetTo: this.#resetTo,
      truncateFrom: this.#truncatedFrom,
      batches: this.#unsaved,
      compactTo: this.#compactedTo,
    };
    this.#resetTo = undefined;
    this.#truncatedFrom = undefined;
    this.#compactedTo = undefined;
    this.#unsaved = [];
    return taken;
  }

  /** Evicts the oldest saved batches when the entries in memory exceed `cacheBytes`. */
  evict(): void {
    if (this.#cachedBytes <= this.#cacheBytes) return;
    const firstUnsaved = this.#unsaved[0]?.firstIndex ?? this.#lastIndex + 1;
    const targetBytes = this.#cacheBytes * (1 - EVICTION_FRACTION);
    let bytes = this.#cachedBytes;
    let count = 0;
    for (const batch of this.#cached) {
      if (bytes <= targetBytes || batch.firstIndex >= firstUnsaved) break;
      bytes -= batch.bytes.byteLength;
      count++;
    }
    if (count > 0) this.#dropCached(count);
  }

  /** Removes the first `count` batches from memory. */
  #dropCached(count: number): void {
    for (const batch of this.#cached.splice(0, count)) {
      this.#cachedBytes -= batch.bytes.byteLength;
      this.#onEvicted(batch);
    }
  }

  /** The batch that contains `index`, without the entries after it. */
  #endingAt(index: number): Batch {
    const batch = this.#batchContaining(index);
    return sliceBatch(batch, batch.firstIndex, index);
  }

  /** The batch that contains `index`, from memory or from the store. */
  #batchContaining(index: number): Batch {
    const source = this.isCached(index) ? this.#cached : this.#read(index, 1);
    const batch = source[findBatch(source, index)];
    invariant(batch !== undefined, () => `entry ${index} cannot be read`);
    return batch;
  }

  /** The position in `#terms` of the run that contains `index`. Almost always it is the last one. */
  #runAt(index: number): number {
    const last = this.#terms.length - 1;
    if ((this.#terms[last]?.firstIndex ?? 0) <= index) return last;
    return firstPassing(1, last, (at) => (this.#terms[at]?.firstIndex ?? 0) > index) - 1;
  }
}

/** The entries `from..to` of consecutive batches, up to `maxBytes` but at least one. */
function readFrom(source: readonly Batch[], from: number, to: number, maxBytes: number): Batch[] {
  const end = Math.min(to, source.at(-1)?.lastIndex ?? 0);
  const batches: Batch[] = [];
  let bytes = 0;
  for (let at = findBatch(source, from); at < source.length; at++) {
    const batch = source[at];
    if (batch === undefined || batch.firstIndex > end) break;
    const remaining = maxBytes - bytes;
    if (batches.length > 0 && batch.bytes.byteLength > remaining) break;
    const part = sliceBatch(batch, Math.max(from, batch.firstIndex), Math.min(end, batch.lastIndex), remaining);
    batches.push(part);
    bytes += part.bytes.byteLength;
    if (part.lastIndex < batch.lastIndex) break;
  }
  return batches;
}

/** The position of the batch that contains `index`, among consecutive ones. */
function findBatch(batches: readonly Batch[], index: number): number {
  return firstPassing(0, batches.length, (at) => (batches[at]?.lastIndex ?? 0) >= index);
}

/** Consecutive batches without the entries from `index` on. `kept` replaces the batch that was split. */
function cut(batches: readonly Batch[], index: number, kept: Batch | undefined): Batch[] {
  return batches
    .filter((batch) => batch.firstIndex < index)
    .map((batch) => (kept !== undefined && batch.firstIndex === kept.firstIndex ? kept : batch));
}
