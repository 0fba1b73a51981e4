import { inspect } from "node:util";
import { firstPassing } from "../../../base/binary-search.ts";
import { packTransient } from "../../../machine/codec/codec.ts";
import { rowAt } from "./key-value-row.ts";
import type { KeyValueChange, KeyValueChanges } from "./key-value-types.ts";
import { Chunk } from "./row-arena.ts";

/** The default retention limits: a few seconds of a busy map. */
const MAX_CHANGES = 10_000;
const MAX_BYTES = 8 << 20;
/** The approximate memory overhead of a change, beyond its key and value. */
const CHANGE_BYTES = 128;
/** The approximate size limit of a result of `part`, unless a single change is larger. */
const MAX_PART_BYTES = 4 << 20;
/** The size up to which a change keeps its value in a result of `part` with only small values. */
const MAX_SMALL_BYTES = 4 << 10;
/** The maximum number of changes, matching or not, that one call of `part` examines. This takes a few milliseconds. */
const MAX_PART_CHANGES = 1 << 15;
/** The fraction by which the history may exceed its limits between reads. Dropping changes in bulk is cheaper. */
const EXCESS_PART = 1 / 16;
/** A ring buffer with at most this many slots never shrinks. */
const SMALL_RING = 1 << 14;

/** The new state of a key. Immutable. */
interface Written {
  readonly key: string;
  readonly value: unknown;
  readonly version: number;
}

/**
 * The most recent changes of a key-value map, for watches. They are not part of the replicated state: a peer that
 * started from a snapshot has no changes from before it.
 *
 * The history holds either all changes of a log entry or none. It always keeps those of the latest entry, however many
 * there are, since no watch could get past them otherwise. It keeps those of the oldest entry until the changes between
 * these two exceed the limits, because a watch that waits for an entry requests its changes shortly after it was
 * applied, and the peer may have applied others by then.
 *
 * Changes survive many collections of V8's young generation, each of which would copy every object in the history. So
 * the history allocates no objects: it refers to those of the map, and stores everything else as numbers.
 */
export class ChangeHistory {
  /** The history has all changes made after this log entry. */
  #completeAfter: number;
  /**
   * Four ring buffers of equal length, a power of two, with one slot per change. This one holds what was written: an
   * object, or the chunk that contains its row. The others hold the row's offset in its chunk, the index of the log
   * entry, and the cumulative size up to and including this change.
   */
  #written: (Written | Chunk | undefined)[] = [undefined];
  #starts = new Uint32Array(1);
  #indices = new Float64Array(1);
  #totals = new Float64Array(1);
  /** The number of the oldest retained change. A change's slot is its number modulo the length of the ring buffers. */
  #first = 0;
  /** The number of the next change. */
  #next = 0;
  /** The size of all changes that were ever added, and of those that were dropped. */
  #bytes = 0;
  #droppedBytes = 0;
  /** The chunk of the latest change, if it has one. Consecutive changes in a chunk count as one reader of it. */
  #chunk: Chunk | undefined;
  /** The history is trimmed when `#bytes` or the number of changes reaches these thresholds, and before each read. */
  #trimAtBytes = 0;
  #trimAtChanges = 0;
  /** The latest log entry at the last trim. More changes from that entry cannot push others over the limits. */
  #trimmedIndex = -1;
  readonly #maxChanges: number;
  readonly #maxBytes: number;

  /** @param completeAfter the index of the log entry after which all changes will be added. */
  constructor(completeAfter: number, maxChanges = MAX_CHANGES, maxBytes = MAX_BYTES) {
    this.#completeAfter = completeAfter;
    this.#maxChanges = checkLimit("maxChanges", maxChanges);
    this.#maxBytes = checkLimit("maxHistoryBytes", maxBytes);
  }

  /** An empty history with the same limits, for a state that ends with this log entry. */
  emptyAfter(index: number): ChangeHistory {
    return new ChangeHistory(index, this.#maxChanges, this.#maxBytes);
  }

  /** Adds a change. @param written for a deleted key, its value is undefined and its version 0. */
  add(index: number, written: Written): void {
    this.#chunk = undefined;
    this.#add(index, written, 0, 2 * written.key.length + memoryOf(written.value));
  }

  /** Adds a change whose new entry is a row in `chunk`. @param start where the row begins. */
  addRow(index: number, chunk: Chunk, start: number): void {
    if (chunk !== this.#chunk && this.#maxChanges > 0) {
      chunk.retain();
      this.#chunk = chunk;
    }
    this.#add(index, chunk, start, chunk.rowBytes(start));
  }

  #add(index: number, written: Written | Chunk, start: number, bytes: number): void {
    if (this.#maxChanges === 0) {
      this.#completeAfter = index;
      return;
    }
    if (this.#next - this.#first === this.#written.length) this.#resize(2 * this.#written.length);
    const place = this.#placeOf(this.#next++);
    this.#bytes += CHANGE_BYTES + bytes;
    this.#written[place] = written;
    this.#starts[place] = start;
    this.#indices[place] = index;
    this.#totals[place] = this.#bytes;
    const isDue = this.#bytes >= this.#trimAtBytes || this.#next - this.#first >= this.#trimAtChanges;
    if (isDue && index !== this.#trimmedIndex) this.#trim();
  }

  /** Drops the log entries that exceed the limits. The changes of the oldest entry count as one, and so do those of the latest. */
  #trim(): void {
    if (this.#first === this.#next) return;
    const latest = this.#firstOfEntry(this.#next - 1);
    // The changes from `between` to `latest` are within the limits. The entry of the change before them stays as the oldest.
    const between = firstPassing(
      this.#first + 1,
      latest + 1,
      (from) =>
        latest - from + 2 <= this.#maxChanges && this.#bytesBefore(latest) - this.#bytesBefore(from) <= this.#maxBytes,
    );
    this.#dropBefore(this.#firstOfEntry(between - 1));
    this.#trimmedIndex = this.#indexOf(latest);
    this.#trimAtBytes = this.#bytesBefore(latest) + EXCESS_PART * this.#maxBytes;
    this.#trimAtChanges = latest - this.#first + EXCESS_PART * this.#maxChanges;
    const { length } = this.#written;
    if (length > SMALL_RING && this.#next - this.#first < length / 8) this.#resize(length / 4);
  }

  /** Drops the changes before change number `first`, which must exist. */
  #dropBefore(first: number): void {
    if (first === this.#first) return;
    this.#completeAfter = this.#indexOf(first - 1);
    this.#droppedBytes = this.#bytesBefore(first);
    const written = this.#written;
    for (let number = this.#first; number < first; number++) {
      const dropped = written[this.#placeOf(number)];
      if (dropped !== written[this.#placeOf(number + 1)] && dropped instanceof Chunk) dropped.release();
      written[this.#placeOf(number)] = undefined;
    }
    this.#first = first;
  }

  /** Resizes the ring buffers. @param length a power of two, large enough for all retained changes. */
  #resize(length: number): void {
    const written = new Array<Written | Chunk | undefined>(length).fill(undefined);
    const starts = new Uint32Array(length);
    const indices = new Float64Array(length);
    const totals = new Float64Array(length);
    const count = this.#next - this.#first;
    for (let at = 0; at < count; at++) {
      const place = this.#placeOf(this.#first + at);
      written[at] = this.#written[place];
      starts[at] = this.#starts[place] ?? 0;
      indices[at] = this.#indices[place] ?? 0;
      totals[at] = this.#totals[place] ?? 0;
    }
    this.#written = written;
    this.#starts = starts;
    this.#indices = indices;
    this.#totals = totals;
    this.#next = count;
    this.#first = 0;
  }

  /**
   * The changes after log entry `after` to keys for which `fits` returns true. There may be more than `limit`, since
   * the result includes all changes of its last entry.
   */
  since(after: number, fits: (key: string) => boolean, limit: number): KeyValueChanges {
    this.#trim();
    const found = { changes: [] as KeyValueChange[], firstIndex: this.#completeAfter + 1, upTo: undefined };
    if (after < this.#completeAfter) return found;
    const { changes } = found;
    for (let number = this.#firstAfter(after); number < this.#next; number++) {
      const change = this.#changeAt(number, fits);
      if (change === undefined) continue;
      const upTo = changes.at(-1)?.index;
      if (changes.length >= limit && change.index !== upTo) return { ...found, upTo };
      changes.push(change);
    }
    return found;
  }

  /**
   * Like {@link since}, but skips the first `told` changes of log entry `after + 1`. The result has as many changes as
   * fit into a message, and may end within a log entry.
   * @param smallValues whether to leave out large values, and those that do not fit. Only keys then fill the result, so
   * that its reader keeps up with writes of any size.
   */
  part(after: number, told: number, fits: (key: string) => boolean, smallValues = false): KeyValueChanges {
    this.#trim();
    const changes: KeyValueChange[] = [];
    const places: number[] = [];
    const found = { changes, places, firstIndex: this.#completeAfter + 1, upTo: undefined };
    if (after < this.#completeAfter) return found;
    // If entry `after + 1` has fewer than `told` changes, do not skip those of later entries.
    const first = Math.min(this.#firstAfter(after) + told, this.#firstAfter(after + 1));
    let entry = first < this.#next ? this.#firstOfEntry(first) : first;
    let bytes = 0;
    let keyBytes = 0;
    for (let number = first; number < this.#next; number++) {
      const index = this.#indexOf(number);
      if (index !== this.#indexOf(entry)) {
        entry = number;
        if (places.length > 0) places[places.length - 1] = 0;
      }
      if ((smallValues ? keyBytes : bytes) >= MAX_PART_BYTES || number - first >= MAX_PART_CHANGES) {
        return { ...found, upTo: index - 1, told: number - entry };
      }
      const change = this.#changeAt(number, fits);
      if (change === undefined) continue;
      const size = this.#bytesBefore(number + 1) - this.#bytesBefore(number);
      const hasValue = !smallValues || (size <= MAX_SMALL_BYTES && bytes < MAX_PART_BYTES);
      changes.push(hasValue ? change : { ...change, value: undefined });
      places.push(number - entry + 1);
      keyBytes += change.key.length;
      if (hasValue) bytes += size;
    }
    if (places.length > 0) places[places.length - 1] = 0;
    return found;
  }

  /** The change with this number; undefined if `fits` returns false for its key. */
  #changeAt(number: number, fits: (key: string) => boolean): KeyValueChange | undefined {
    const place = this.#placeOf(number);
    const kept = this.#written[place];
    const written = kept instanceof Chunk ? rowAt(kept, this.#starts[place] ?? 0) : kept;
    if (written === undefined || !fits(written.key)) return undefined;
    const { key, value, version } = written;
    return { index: this.#indexOf(number), key, value, version };
  }

  #indexOf(number: number): number {
    return this.#indices[this.#placeOf(number)] ?? 0;
  }

  #placeOf(number: number): number {
    return number & (this.#written.length - 1);
  }

  /** The total size of the changes before the one with this number. */
  #bytesBefore(number: number): number {
    return number === this.#first ? this.#droppedBytes : (this.#totals[this.#placeOf(number - 1)] ?? 0);
  }

  /** The number of the first change after log entry `after`. */
  #firstAfter(after: number): number {
    return firstPassing(this.#first, this.#next, (number) => this.#indexOf(number) > after);
  }

  /** The number of the first change that belongs to the same log entry as change `number`. */
  #firstOfEntry(number: number): number {
    // Most entries make one change.
    if (number === this.#first || this.#indexOf(number - 1) !== this.#indexOf(number)) return number;
    return firstPassing(this.#first, number, (earlier) => this.#indexOf(earlier) === this.#indexOf(number));
  }
}

function checkLimit(option: string, limit: number): number {
  if (Number.isInteger(limit) && limit >= 0) return limit;
  throw new Error(`${option}: expected a whole number, 0 or more, got ${inspect(limit)}`);
}

/** An approximate upper bound on a value's memory, in bytes. A string takes one or two bytes per UTF-16 unit. */
function memoryOf(value: unknown): number {
  return typeof value === "string" ? 2 * value.length : sizeOf(value);
}

/** The approximate encoded size of a value, in bytes. */
export function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (value instanceof Uint8Array) return value.byteLength;
  return typeof value === "object" && value !== null ? packTransient(value).byteLength : 8;
}
