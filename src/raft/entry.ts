import { getFloat64, getUint32, setFloat64, setUint32 } from "../base/bytes/bytes.ts";
import { unfilledBytes } from "../base/bytes/unfilled-bytes.ts";
import { InvariantError, invariant } from "../base/errors/errors.ts";

/**
 * Consecutive log entries of one term, appended by one leader in one step. A batch has the same encoding in messages, in memory
 * and on disk, and its entries are decoded only when they are applied.
 *
 *     header  0 u32 checksum      of the bytes after it; written and checked by stores; each change of the batch sets it to 0
 *             4 u32 byteLength    of the whole batch
 *             8 u8  format        1
 *             9 u8  edition       of the rules by which its commands are applied: 3; 2 in 0.4.0; 1 in 0.3.0; 0 up to 0.2.0
 *            12 u32 count         of entries, at least 1
 *            16 f64 firstIndex
 *            24 f64 term
 *            32 f64 time          the leader's wall clock in ms when it appended them; never decreases along the log
 *            40 f64 position      the batch's byte offset in the log, which may differ from peer to peer
 *     entry   0 u32 length        of the data
 *             4 u8  kind          see EntryKind
 *             8     data
 *
 * All numbers are little-endian.
 */
export interface Batch {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  readonly time: number;
  /** The encoded batch, including its header. The log owns these bytes; callers must not modify them. */
  readonly bytes: Uint8Array;
}

/** The kind of an entry, which determines how its data is interpreted. */
export const EntryKind = {
  /** Changes no state: the first entry of every leader (dissertation 6.4), or a mark. Its data, if any, is opaque. */
  noop: 0,
  /** A command for the state machine. It is opaque to the algorithm. */
  command: 1,
  /** A {@link Configuration}: the first entry of every log, or a membership change. It is alone in its batch. */
  configuration: 2,
  /** A command in a client session. The data starts with the session id and the sequence number, both f64. */
  sessionCommand: 3,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

/** The members of a cluster. */
export interface Configuration {
  /** Every decision needs a majority of these. */
  readonly voters: readonly string[];
  /** Peers that receive the log, but count for no majority and never lead (dissertation 4.2.1). Default: none. */
  readonly learners?: readonly string[];
  /** Former members. Their ids are never used again, since a peer that had one may still be running. Default: none. */
  readonly removed?: readonly string[];
}

/** A configuration, and the index of the log entry or snapshot that holds it. */
export interface ConfigurationEntry {
  readonly index: number;
  readonly configuration: Configuration;
}

export const BATCH_HEADER_BYTES = 48;
export const ENTRY_HEADER_BYTES = 8;
const FORMAT = 1;
/** The edition of the commands that this build packs. */
export const EDITION = 3;

/** The half-open range [`start`, `end`) of a byte array. */
export interface ByteRange {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export function rangeBytes({ start, end }: ByteRange): number {
  return end - start;
}

export function wholeOf(bytes: Uint8Array): ByteRange {
  return { bytes, start: 0, end: bytes.length };
}

/**
 * Packs entries into a batch for `Raft.propose`, which fills in the index, term and time.
 * @param data the data of each entry.
 */
export function packEntries(kind: EntryKind, data: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  return packRanges(kind, data.map(wholeOf));
}

/** Like {@link packEntries}. Ranges that are already laid out as in a batch are copied in one piece, gaps included. */
export function packRanges(kind: EntryKind, data: readonly ByteRange[]): Uint8Array<ArrayBuffer> {
  let byteLength = BATCH_HEADER_BYTES;
  for (const { start, end } of data) byteLength += ENTRY_HEADER_BYTES + end - start;
  const bytes = unfilledBytes(byteLength);
  bytes.fill(0, 0, BATCH_HEADER_BYTES);
  setUint32(bytes, 4, byteLength);
  bytes[8] = FORMAT;
  if (kind === EntryKind.command || kind === EntryKind.sessionCommand) bytes[9] = EDITION;
  let offset = BATCH_HEADER_BYTES;
  /** The pending copy: its first range, the end of its last range, and its destination. */
  let first: ByteRange | undefined;
  let end = 0;
  let target = 0;
  for (const range of data) {
    if (range.bytes !== first?.bytes || range.start !== end + ENTRY_HEADER_BYTES) {
      if (first !== undefined) bytes.set(first.bytes.subarray(first.start, end), target);
      first = range;
      target = offset + ENTRY_HEADER_BYTES;
    }
    end = range.end;
    offset += ENTRY_HEADER_BYTES + end - range.start;
  }
  if (first !== undefined) bytes.set(first.bytes.subarray(first.start, end), target);
  // The copied gaps contain garbage, which the entry headers overwrite.
  setUint32(bytes, 12, writeEntryHeaders(new DataView(bytes.buffer), kind, data));
  return bytes;
}

/** @returns the number of entries. */
function writeEntryHeaders(batch: DataView, kind: EntryKind, data: readonly ByteRange[]): number {
  let offset = BATCH_HEADER_BYTES;
  for (const { start, end } of data) {
    batch.setUint32(offset, end - start, true);
    batch.setUint32(offset + 4, kind, true);
    offset += ENTRY_HEADER_BYTES + end - start;
  }
  return data.length;
}

/** Completes the header of a packed batch, in place. */
export function stampBatch(bytes: Uint8Array, at: { firstIndex: number; term: number; time: number }): Batch {
  setUint32(bytes, 0, 0);
  setFloat64(bytes, 16, at.firstIndex);
  setFloat64(bytes, 24, at.term);
  setFloat64(bytes, 32, at.time);
  return parseBatch(bytes);
}

const exclusive = new WeakSet<Batch>();

/**
 * Declares that no other peer has this batch's bytes, and that its checksum is 0 or correct. The log and the store then
 * complete its header in place. Any other batch may be shared, if messages are passed on as they are.
 */
export function markExclusive(batch: Batch): Batch {
  exclusive.add(batch);
  return batch;
}

/** Whether {@link markExclusive} was called for the batch. */
export function isExclusive(batch: Batch): boolean {
  return exclusive.has(batch);
}

/** The batch itself if it is exclusive, and otherwise a copy, whose header may be changed. */
export function writableBatch(batch: Batch): Batch {
  return isExclusive(batch) ? batch : { ...batch, bytes: new Uint8Array(batch.bytes) };
}

/** Writes the batch's position into its header. The log does so when it appends the batch. */
export function stampPosition(batch: Batch, position: number): void {
  if (batchPosition(batch) === position) return;
  setUint32(batch.bytes, 0, 0);
  setFloat64(batch.bytes, 40, position);
}

/** The edition of a batch's commands. 0 if it has none. */
export function editionOf(batch: Batch): number {
  return batch.bytes[9] as number;
}

/** The position in the batch's header. */
export function batchPosition(batch: Batch): number {
  return getFloat64(batch.bytes, 40);
}

/** Reads a batch's size and first index from its header, without validation. Undefined if the bytes are too short. */
export function batchHeader(bytes: Uint8Array): { byteLength: number; firstIndex: number } | undefined {
  if (bytes.byteLength < BATCH_HEADER_BYTES) return undefined;
  return { byteLength: getUint32(bytes, 4), firstIndex: getFloat64(bytes, 16) };
}

/**
 * Parses the batch at `offset` in `source`. Its bytes are a view of `source`, not a copy.
 * @throws InvariantError if the header is invalid or the batch extends past `end`.
 */
export function parseBatch(source: Uint8Array, offset = 0, end = source.byteLength): Batch {
  const available = end - offset;
  invariant(
    available >= BATCH_HEADER_BYTES,
    () => `a batch of entries needs ${BATCH_HEADER_BYTES} bytes, got ${available}`,
  );
  const byteLength = getUint32(source, offset + 4);
  const format = source[offset + 8];
  const count = getUint32(source, offset + 12);
  invariant(format === FORMAT, () => `entries of format ${format}, expected ${FORMAT}`);
  invariant(
    count >= 1 && byteLength >= BATCH_HEADER_BYTES + count * ENTRY_HEADER_BYTES && byteLength <= available,
    () => `a batch of ${count} entries in ${byteLength} bytes, but only ${available} are available`,
  );
  const firstIndex = getFloat64(source, offset + 16);
  return {
    firstIndex,
    lastIndex: firstIndex + count - 1,
    term: getFloat64(source, offset + 24),
    time: getFloat64(source, offset + 32),
    bytes: offset === 0 && byteLength === source.byteLength ? source : source.subarray(offset, offset + byteLength),
  };
}

/**
 * Parses the consecutive batches between `offset` and `end` in `source`.
 * @throws InvariantError as {@link parseBatch} does.
 */
export function parseBatches(source: Uint8Array, offset = 0, end = source.byteLength): Batch[] {
  const batches: Batch[] = [];
  while (offset < end) {
    const batch = parseBatch(source, offset, end);
    batches.push(batch);
    offset += batch.bytes.byteLength;
  }
  return batches;
}

/**
 * A cursor over the entries of a batch that allocates nothing per entry. As a {@link ByteRange}, it is the data of the
 * current entry.
 */
export class EntryReader implements ByteRange {
  readonly batch: Batch;
  #index: number;
  #start = BATCH_HEADER_BYTES;
  #end = BATCH_HEADER_BYTES;

  /** @param from the index of the entry that the first call to `next` moves to. */
  constructor(batch: Batch, from: number) {
    this.batch = batch;
    this.#index = batch.firstIndex - 1;
    while (this.#index < from - 1 && this.next());
  }

  /** The index of the current entry. */
  get index(): number {
    return this.#index;
  }

  get kind(): EntryKind {
    return this.batch.bytes[this.#start - ENTRY_HEADER_BYTES + 4] as EntryKind;
  }

  /** The bytes of the whole batch. */
  get bytes(): Uint8Array {
    return this.batch.bytes;
  }

  /** Where the current entry's data begins in `bytes`. */
  get start(): number {
    return this.#start;
  }

  get end(): number {
    return this.#end;
  }

  /** The current entry's data, as a view that must not be retained. */
  get data(): Uint8Array {
    return this.batch.bytes.subarray(this.#start, this.#end);
  }

  /** Moves to the next entry. @returns false if there is none. */
  next(): boolean {
    const { bytes, lastIndex } = this.batch;
    if (this.#index >= lastIndex) return false;
    this.#index++;
    this.#start = this.#end + ENTRY_HEADER_BYTES;
    this.#end = this.#start + getUint32(bytes, this.#start - ENTRY_HEADER_BYTES);
    if (this.#end > bytes.length) throw new InvariantError(`entry ${this.#index} ends beyond its batch`);
    return true;
  }
}

/**
 * Calls `visit` for each entry of the batch, starting at index `from`. The data is a view that must not be retained.
 */
export function forEachEntry(
  batch: Batch,
  from: number,
  visit: (index: number, kind: EntryKind, data: Uint8Array) => void,
): void {
  const entries = new EntryReader(batch, from);
  while (entries.next()) visit(entries.index, entries.kind, entries.data);
}

/**
 * A batch of the entries `from..to`, up to `maxBytes` but at least one entry. Returns the batch itself if that is all of it, and
 * a copy otherwise.
 */
export function sliceBatch(batch: Batch, from: number, to: number, maxBytes = Number.POSITIVE_INFINITY): Batch {
  if (from <= batch.firstIndex && to >= batch.lastIndex && batch.bytes.byteLength <= maxBytes) return batch;
  invariant(
    from <= batch.lastIndex && to >= batch.firstIndex && from <= to,
    () => `entries ${from}..${to} of a batch that holds ${batch.firstIndex}..${batch.lastIndex}`,
  );
  let offset = BATCH_HEADER_BYTES;
  let index = batch.firstIndex;
  const step = () => ENTRY_HEADER_BYTES + getUint32(batch.bytes, offset);
  for (; index < from; index++) offset += step();
  const first = index;
  const start = offset;
  do {
    offset += step();
    index++;
  } while (index <= Math.min(to, batch.lastIndex) && BATCH_HEADER_BYTES + (offset - start) + step() <= maxBytes);
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + (offset - start));
  bytes.set(batch.bytes.subarray(0, BATCH_HEADER_BYTES));
  bytes.set(batch.bytes.subarray(start, offset), BATCH_HEADER_BYTES);
  setUint32(bytes, 0, 0);
  setUint32(bytes, 4, bytes.byteLength);
  setUint32(bytes, 12, index - first);
  setFloat64(bytes, 16, first);
  return parseBatch(bytes);
}

/**
 * The first entry of every log: the configuration, at index 1 in term 0. Every store is initialised with the same
 * bytes, so the entry is committed without being replicated.
 */
export function bootstrapBatch(configuration: Configuration): Batch {
  return stampBatch(packConfiguration({ voters: configuration.voters }), { firstIndex: 1, term: 0, time: 0 });
}

export function packConfiguration(configuration: Configuration): Uint8Array {
  return packEntries(EntryKind.configuration, [new TextEncoder().encode(JSON.stringify(configuration))]);
}

/** Whether a packed or stamped batch holds a configuration. */
export function isConfiguration(bytes: Uint8Array): boolean {
  return bytes[BATCH_HEADER_BYTES + 4] === EntryKind.configuration;
}

/** The configuration in a batch; undefined if it holds other entries. */
export function configurationIn({ bytes, firstIndex: index }: Batch): ConfigurationEntry | undefined {
  if (!isConfiguration(bytes)) return undefined;
  return { index, configuration: parseConfiguration(bytes.subarray(BATCH_HEADER_BYTES + ENTRY_HEADER_BYTES)) };
}

/** Reads the data of a configuration entry. */
export function parseConfiguration(data: Uint8Array): Configuration {
  return JSON.parse(new TextDecoder().decode(data)) as Configuration;
}

/**
 * Reads the batches of the entries `from..to` lazily. The first may begin before `from`, and the last end after `to`.
 * @param read returns at least one batch, beginning with the one that contains the entry.
 */
export function* readLog(read: (from: number) => readonly Batch[], from: number, to: number): Generator<Batch> {
  for (let next = from; next <= to;) {
    for (const batch of read(next)) {
      if (next > to) return;
      yield batch;
      next = batch.lastIndex + 1;
    }
  }
}

/** Copies batches into one new buffer. The inverse of {@link parseBatches}. */
export function joinBatches(batches: readonly Batch[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(batches.reduce((sum, batch) => sum + batch.bytes.byteLength, 0));
  let offset = 0;
  for (const batch of batches) {
    bytes.set(batch.bytes, offset);
    offset += batch.bytes.byteLength;
  }
  return bytes;
}
