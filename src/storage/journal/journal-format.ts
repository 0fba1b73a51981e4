import { getFloat64, getUint32, setFloat64, setUint32 } from "../../base/bytes/bytes.ts";
import { crc32 } from "../../base/bytes/crc32.ts";
import { keyBytes, keyText } from "../lmdb/machine-keys.ts";
import { CHECKSUM_BYTES, corrupt, isSealed } from "../tables/codec.ts";
import type { JournalPointer } from "../tables/layout.ts";
import { isLongTable, type LongTable, type RecordWrite, type Table } from "../tables/records.ts";

/*
 * The format of the journal. The file consists of blocks. Each commit is one journal record, which starts on a
 * block boundary, so that no write touches the bytes of an earlier commit.
 *
 *     record   0 u32 checksum    CRC-32 of the bytes after it
 *              4 u32 length      of the record, without the long values after it
 *              8     id          of the journal, 8 bytes
 *             16 f64 number
 *             24 u32 count       of the writes
 *             28     writes
 *     write    0 u8  kind        the table, and a bit each for an append, a removal, and a long value
 *              1     key         f64; in `meta` and `machine` a u16 length and the bytes of the key
 *                    length      u32, of the value; missing in a removal
 *                    value       missing in a removal
 *
 * All numbers are little-endian. Once all records are in the tables, the journal wraps to its first block.
 * Stale records are recognized by their lower numbers.
 *
 * A record with long values is written to a value file instead. It has the next number of the same sequence. In place
 * of each long value it has only the checksum, which is the first four bytes of that value. The long values begin at
 * the next block, back to back, and stay there after the record has been moved into the tables.
 */

/** The block size: the unit that a disk writes and the system caches as one page. */
export const BLOCK_BYTES = 4_096;
/**
 * The version of this format. A journal in another format can be read only by the version of flotilla that wrote it.
 */
export const JOURNAL_FORMAT = 3;
export const ID_BYTES = 8;

const TABLES = ["meta", "log", "terms", "snapshot", "machine"] as const satisfies readonly Table[];
const TABLE_BITS = 7;
const APPEND_BIT = 8;
const REMOVAL_BIT = 16;
const LONG_BIT = 32;

const LENGTH_AT = 4;
const ID_AT = 8;
const NUMBER_AT = 16;
const COUNT_AT = 24;
const WRITES_AT = 28;

const KIND_BYTES = 1;
const NUMBER_BYTES = 8;
const LENGTH_BYTES = 4;
const NO_BYTES = new Uint8Array();

/**
 * The minimum size of a long value. Shorter values are not worth a record in the table `places`, which takes about 100
 * bytes.
 */
const MIN_LONG_BYTES = 2 << 10;

/** A long value, which is stored after its journal record. */
export interface LongValue {
  readonly table: LongTable;
  readonly key: number;
  /** The value's offset in the buffer that contains the record. */
  readonly at: number;
  readonly byteLength: number;
}

/** A journal record, in the journal or in a value file. */
export interface JournalRecord {
  readonly number: number;
  /** The values are views of the journal's bytes. Long values are empty here. */
  readonly writes: readonly RecordWrite[];
  readonly long: readonly LongValue[];
  /** The first block after the record and its long values. */
  readonly end: number;
}

/** A journal record with the number of the value file that it is in. In the journal itself the number is 0. */
export interface RecordInFile extends JournalRecord {
  readonly file: number;
}

/** Whether the value is long enough to be stored in a value file, and belongs to a table that allows it. */
export function isLong({ table, value }: RecordWrite): boolean {
  return isLongTable(table) && value !== undefined && value.byteLength >= MIN_LONG_BYTES;
}

/** The size of a journal record without its long values. */
export function recordBytes(writes: readonly RecordWrite[]): number {
  let bytes = WRITES_AT;
  for (const write of writes) {
    const { key, value } = write;
    bytes += writeBytes(typeof key === "string" ? keyBytes(key) : undefined, value, isLong(write));
  }
  return bytes;
}

/**
 * Encodes a journal record into `journal`.
 * @param at the start of a block.
 * @param keepsLong whether to inline long values like all others. If false, the caller writes them after the record.
 * @returns undefined if the record does not fit. The bytes from `at` on may have been overwritten in that case.
 */
export function encodeJournalRecord(
  journal: Uint8Array,
  at: number,
  id: Uint8Array,
  number: number,
  writes: readonly RecordWrite[],
  keepsLong = true,
): JournalRecord | undefined {
  const capacity = journal.byteLength;
  if (at + WRITES_AT > capacity) return undefined;
  const written: RecordWrite[] = [];
  const longValues: Omit<LongValue, "at">[] = [];
  let next = at + WRITES_AT;
  for (const write of writes) {
    const { table, key, value, append } = write;
    const isSeparate = !keepsLong && isLong(write);
    const textKey = typeof key === "string" ? keyBytes(key) : undefined;
    if (next + writeBytes(textKey, value, isSeparate) > capacity) return undefined;
    journal[next++] =
      TABLES.indexOf(table) |
      (append === true ? APPEND_BIT : 0) |
      (value === undefined ? REMOVAL_BIT : 0) |
      (isSeparate ? LONG_BIT : 0);
    if (textKey === undefined) {
      setFloat64(journal, next, Number(key));
      next += NUMBER_BYTES;
    } else {
      journal[next++] = textKey.byteLength;
      journal[next++] = textKey.byteLength >>> 8;
      journal.set(textKey, next);
      next += textKey.byteLength;
    }
    if (value === undefined) {
      written.push(write);
      continue;
    }
    setUint32(journal, next, value.byteLength);
    next += LENGTH_BYTES;
    const stored = isSeparate ? value.subarray(0, CHECKSUM_BYTES) : value;
    journal.set(stored, next);
    if (isSeparate) {
      longValues.push({ table: table as LongTable, key: Number(key), byteLength: value.byteLength });
      written.push({ table, key, value: NO_BYTES, append: append === true });
    } else
      written.push({ table, key, value: journal.subarray(next, next + value.byteLength), append: append === true });
    next += stored.byteLength;
  }
  setUint32(journal, at + LENGTH_AT, next - at);
  journal.set(id, at + ID_AT);
  setFloat64(journal, at + NUMBER_AT, number);
  setUint32(journal, at + COUNT_AT, writes.length);
  setUint32(journal, at, crc32(journal.subarray(at + LENGTH_AT, next)));
  const { long, end } = placeLongValues(next, longValues);
  return { number, writes: written, long, end };
}

/**
 * Decodes the journal record at `at`. Undefined if there is none, if it is damaged or truncated, or if it belongs to
 * another journal.
 */
export function decodeJournalRecord(journal: Uint8Array, at: number, id: Uint8Array): JournalRecord | undefined {
  const number = numberAt(journal, at, id);
  if (number === 0) return undefined;
  const end = at + getUint32(journal, at + LENGTH_AT);
  if (end < at + WRITES_AT || end > journal.byteLength) return undefined;
  if (crc32(journal.subarray(at + LENGTH_AT, end)) !== getUint32(journal, at)) return undefined;
  const writes: RecordWrite[] = [];
  const longValues: (Omit<LongValue, "at"> & { readonly checksum: number })[] = [];
  let next = at + WRITES_AT;
  for (let left = getUint32(journal, at + COUNT_AT); left > 0; left--) {
    const kind = journal[next++] ?? 0;
    const table = TABLES[kind & TABLE_BITS];
    if (table === undefined) throw corrupt(`record ${number} of the journal writes to an unknown table`);
    let key: string | number;
    if (table === "meta" || table === "machine") {
      const length = (journal[next] ?? 0) | ((journal[next + 1] ?? 0) << 8);
      key = keyText(journal.subarray(next + 2, next + 2 + length));
      next += 2 + length;
    } else {
      key = getFloat64(journal, next);
      next += NUMBER_BYTES;
    }
    const append = (kind & APPEND_BIT) !== 0;
    if ((kind & REMOVAL_BIT) !== 0) {
      writes.push({ table, key, value: undefined, append });
      continue;
    }
    const byteLength = getUint32(journal, next);
    next += LENGTH_BYTES;
    if ((kind & LONG_BIT) !== 0) {
      const checksum = getUint32(journal, next);
      longValues.push({ table: table as LongTable, key: Number(key), byteLength, checksum });
      writes.push({ table, key, value: NO_BYTES, append });
      next += CHECKSUM_BYTES;
      continue;
    }
    writes.push({ table, key, value: journal.subarray(next, next + byteLength), append });
    next += byteLength;
  }
  const places = placeLongValues(end, longValues);
  const areIntact = places.long.every(({ table, key, at: from, byteLength }, nth) => {
    const value = journal.subarray(from, from + byteLength);
    return value.byteLength === byteLength && isSealed(table, key, value, longValues[nth]?.checksum ?? 0);
  });
  return areIntact ? { number, writes, ...places } : undefined;
}

/**
 * Reads only the number of the journal record that begins at `at`. Returns 0 if no record of this journal begins there.
 */
function numberAt(journal: Uint8Array, at: number, id: Uint8Array): number {
  if (at + WRITES_AT > journal.byteLength) return 0;
  for (let byte = 0; byte < ID_BYTES; byte++) if (journal[at + ID_AT + byte] !== id[byte]) return 0;
  return getFloat64(journal, at + NUMBER_AT);
}

/** Computes the offsets of the long values that follow a record ending at `recordEnd`. */
function placeLongValues(
  recordEnd: number,
  longValues: readonly Omit<LongValue, "at">[],
): Pick<JournalRecord, "long" | "end"> {
  let at = roundUpToBlock(recordEnd);
  const long = longValues.map(({ table, key, byteLength }): LongValue => {
    const place = { table, key, at, byteLength };
    at += byteLength;
    return place;
  });
  return { long, end: roundUpToBlock(at) };
}

/** The size of a write in a journal record. @param textKey the bytes of the key, if it is not a number. */
function writeBytes(textKey: Uint8Array | undefined, value: Uint8Array | undefined, isSeparate: boolean): number {
  const keyLength = textKey === undefined ? NUMBER_BYTES : 2 + textKey.byteLength;
  if (value === undefined) return KIND_BYTES + keyLength;
  return KIND_BYTES + keyLength + LENGTH_BYTES + (isSeparate ? CHECKSUM_BYTES : value.byteLength);
}

/**
 * Reads, in order, the journal records that are not in the tables yet. A torn last record is ignored: its commit never
 * returned, so it was never acknowledged.
 *
 * A record is written only after its predecessor is durable. The last one may be readable without being durable: the
 * process may have died before the flush, or the flush may have failed. After a failed flush Linux marks the pages
 * clean, so reads return data that never reached the disk, and no later flush writes it. The last record is therefore
 * returned with its long values inlined, and the caller must rewrite them elsewhere.
 * @param values the content of the value files in the pointer's row. A missing file is empty.
 * @param written the number of a record that is known to have been written, or 0. It may be the torn one.
 * @param upTo records after this one may follow a gap: a reader that races with the writer may see them while missing
 * earlier ones. By default every gap is an error.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if a record is missing or damaged and a later one exists or was written.
 */
export function readJournal(
  journal: Uint8Array,
  values: readonly Uint8Array[],
  { id: hex, taken, values: row }: Pick<JournalPointer, "id" | "taken" | "values">,
  written = 0,
  upTo = Number.POSITIVE_INFINITY,
): RecordInFile[] {
  const id = Buffer.from(hex, "hex");
  const parts = [
    { bytes: journal, at: 0, file: 0 },
    ...values.map((bytes, nth) => ({ bytes, at: nth === 0 ? row.at : 0, file: row.files[nth] ?? 0 })),
  ];
  const records: RecordInFile[] = [];
  /** The bytes that contain the last record. */
  let lastBytes = journal;
  let last = taken;
  /** Reads the next record from the file that has it. @returns false if none has it. */
  const advance = () =>
    parts.some((part) => {
      if (numberAt(part.bytes, part.at, id) !== last + 1) return false;
      const record = decodeJournalRecord(part.bytes, part.at, id);
      if (record === undefined) return false;
      records.push({ ...record, file: part.file });
      lastBytes = part.bytes;
      part.at = record.end;
      last = record.number;
      return true;
    });
  while (advance());
  const gapBefore = (later: number) => {
    // The record's header, if intact, shows which file it is in.
    const begun = parts.filter((part) => numberAt(part.bytes, part.at, id) === last + 1);
    const used = parts.slice(0, parts.findLastIndex(({ bytes }) => bytes.byteLength > 0) + 1);
    const names = (begun.length > 0 ? begun : used).map(({ file }) => (file === 0 ? "journal" : `values.${file}`));
    const missing = `record ${last + 1} before it is missing or damaged in ${names.join(" or ")}`;
    return corrupt(`the journal has had a record ${later}, but ${missing}`);
  };
  for (const part of parts) {
    for (; part.at < part.bytes.byteLength; part.at += BLOCK_BYTES) {
      const number = numberAt(part.bytes, part.at, id);
      // Most of these records are old ones, in a file that is being reused.
      if (number <= last || number > upTo) continue;
      const stray = decodeJournalRecord(part.bytes, part.at, id);
      if (stray !== undefined) throw gapBefore(stray.number);
    }
  }
  if (written > last + 1) throw gapBefore(written);
  return records.map((record, nth) => (nth === records.length - 1 ? withLongValues(record, lastBytes) : record));
}

/** Puts the long values of a record into its writes. @param bytes the content of the file that the record is in. */
function withLongValues(record: RecordInFile, bytes: Uint8Array): RecordInFile {
  const long = record.long.values();
  const writes = record.writes.map((write) => {
    const place = write.value === NO_BYTES ? long.next().value : undefined;
    return place === undefined ? write : { ...write, value: bytes.subarray(place.at, place.at + place.byteLength) };
  });
  return { ...record, writes, long: [] };
}

/**
 * The number of the last journal record since the store was opened. Commits that bypassed the journal count too, if a
 * record follows them.
 * @param values the content of value files. The one that was last written to must be among them.
 * @param id the id of the journal. By default it is taken from the first record.
 */
export function recordsIn(
  journal: Uint8Array,
  values: readonly Uint8Array[],
  id: Uint8Array = journal.subarray(ID_AT, ID_AT + ID_BYTES),
): number {
  let last = 0;
  for (const bytes of [journal, ...values]) {
    for (let at = 0; at < bytes.byteLength; at += BLOCK_BYTES) last = Math.max(last, numberAt(bytes, at, id));
  }
  return last;
}

/** The beginning of the next block, or `at` itself if a block begins there. */
export function roundUpToBlock(at: number): number {
  return Math.ceil(at / BLOCK_BYTES) * BLOCK_BYTES;
}
