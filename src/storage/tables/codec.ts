import { getUint32, setUint32 } from "../../base/bytes/bytes.ts";
import { checksumOfRange, crc32, keyedChecksum } from "../../base/bytes/crc32.ts";
import { InvariantError, type Outcome, RaftError } from "../../base/errors/errors.ts";
import { type Batch, isExclusive, parseBatch, writableBatch } from "../../raft/entry.ts";
import { isFull } from "../files/free-space.ts";
import type { LongTable, Table } from "./records.ts";

/*
 * How values are stored. The first four bytes of each table record are its CRC-32, little-endian.
 *
 * A batch has that field in its header, and the checksum covers the bytes after it. Any other value (JSON, a chunk, a
 * value of a state machine) is stored after its checksum, which also covers the table's name and the key: a value
 * under the wrong key counts as damaged.
 */
export const CHECKSUM_BYTES = 4;

/** The error for stored bytes that are not the bytes that were written. */
export function corrupt(message: string, cause?: unknown): RaftError {
  return new RaftError("ERR_STORAGE_CORRUPT", message, cause === undefined ? {} : { cause });
}

/** The error for a write by a store that a later incarnation has opened. */
export function superseded(): RaftError {
  const text = "the store was opened again while it was in use. Close this instance, and run each peer only once";
  return new RaftError("ERR_STORAGE_LOST", text, { outcome: "unknown" });
}

/**
 * Wraps a disk error in the RaftError that a store throws. flotilla's own errors are returned unchanged.
 * @param what the operation that failed.
 * @param outcome the outcome of the commands that the store was writing.
 */
export function storageError(what: string, cause: unknown, outcome: Outcome = "not-applied"): unknown {
  if (cause instanceof RaftError || cause instanceof InvariantError) return cause;
  const reason = cause instanceof Error ? cause.message : String(cause);
  const code = isFull(cause) ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED";
  return new RaftError(code, `${what}: ${reason}`, { cause, outcome });
}

/**
 * The batch's bytes with their checksum, ready to be stored. They are a copy, unless the batch is exclusive. The checksum
 * that such a batch already has is kept: a follower then stores its leader's, which also protects the batch in transit.
 */
export function sealBatch(batch: Batch): Uint8Array {
  if (getUint32(batch.bytes, 0) !== 0 && isExclusive(batch)) return batch.bytes;
  const { bytes } = writableBatch(batch);
  setUint32(bytes, 0, crc32(bytes.subarray(CHECKSUM_BYTES)));
  return bytes;
}

/**
 * Reads a record of `log`.
 * @param index the first entry that the batch must have.
 * @throws RaftError `ERR_STORAGE_CORRUPT` when the checksum is wrong, or when the record contains another batch.
 */
export function unsealBatch(index: number, record: Uint8Array): Batch {
  if (!hasChecksum(record, crc32(record.subarray(CHECKSUM_BYTES)))) {
    throw corrupt(`the log record of entry ${index} fails its checksum`);
  }
  let batch: Batch;
  try {
    batch = parseBatch(record);
  } catch (error) {
    throw corrupt(`the log record of entry ${index} cannot be read`, error);
  }
  if (batch.firstIndex !== index || batch.bytes.byteLength !== record.byteLength) {
    throw corrupt(`the log record of entry ${index} holds ${batch.firstIndex}..${batch.lastIndex}`);
  }
  return batch;
}

/**
 * Whether a long value is intact and belongs under this key.
 * @param checksum the checksum that its journal record gives for it.
 */
export function isSealed(table: LongTable, key: number, record: Uint8Array, checksum: number): boolean {
  if (!hasChecksum(record, checksum)) return false;
  return hasChecksum(record, table === "log" ? crc32(record.subarray(CHECKSUM_BYTES)) : checksumOf(table, key, record));
}

/** Encodes a record of `meta`, `terms` or `places`. The value can be anything that JSON can express. */
export function encodeRecord(table: Table | "places", key: string | number, value: unknown): Uint8Array {
  const json = Buffer.from(JSON.stringify(value));
  const record = new Uint8Array(CHECKSUM_BYTES + json.byteLength);
  record.set(json, CHECKSUM_BYTES);
  setUint32(record, 0, checksumOf(table, key, record));
  return record;
}

/**
 * Reads a record of `meta`, `terms` or `places`.
 * @throws RaftError `ERR_STORAGE_CORRUPT` when the checksum is wrong.
 */
export function decodeRecord(table: Table | "places", key: string | number, record: Uint8Array): unknown {
  if (!hasChecksum(record, checksumOf(table, key, record))) {
    throw corrupt(`the record ${JSON.stringify(key)} of "${table}" fails its checksum`);
  }
  return JSON.parse(new TextDecoder().decode(record.subarray(CHECKSUM_BYTES)));
}

/**
 * Encodes a record of `snapshot`: the checksum, followed by the chunk.
 * @param scratch the buffer to build the record in, if it is large enough.
 */
export function sealChunk(key: number, data: Uint8Array, scratch: Uint8Array): Uint8Array {
  return seal("snapshot", key, data, scratch);
}

/** Reads a record of `snapshot`. @returns a view of the chunk in it; undefined when the checksum is wrong. */
export function unsealChunk(key: number, record: Uint8Array): Uint8Array | undefined {
  return unseal("snapshot", key, record);
}

/** Encodes a record of `machine`: the checksum, followed by the value. It is built in `scratch` from `at` on, if it fits. */
export function sealMachineRecord(key: string, value: Uint8Array, scratch = NO_SCRATCH, at = 0): Uint8Array {
  return seal("machine", key, value, scratch, at);
}

/** Reads a record of `machine`. @returns a view of the value in it; undefined when the checksum is wrong. */
export function unsealMachineRecord(key: string, record: Uint8Array): Uint8Array | undefined {
  return unseal("machine", key, record);
}

const NO_SCRATCH: Uint8Array = new Uint8Array();

function seal(table: Table, key: string | number, data: Uint8Array, scratch: Uint8Array, at = 0): Uint8Array {
  const end = at + CHECKSUM_BYTES + data.byteLength;
  const record = end <= scratch.byteLength ? scratch.subarray(at, end) : new Uint8Array(end - at);
  record.set(data, CHECKSUM_BYTES);
  setUint32(record, 0, checksumOfValue(table, key, data));
  return record;
}

/** Whether a record is intact and belongs under this key. The checksum of a batch does not cover its key. */
export function isIntact(table: Exclude<Table, "log"> | "places", key: string | number, record: Uint8Array): boolean {
  return hasChecksum(record, checksumOf(table, key, record));
}

/**
 * Like {@link isIntact}, for a record of `machine` that follows its key's UTF-8 in `bytes`. It decodes and copies
 * nothing, which halves the cost of a lookup that misses.
 */
export function isIntactInPlace(bytes: Uint8Array, keyAt: number, recordAt: number, recordBytes: number): boolean {
  if (recordBytes < CHECKSUM_BYTES) return false;
  const ofKey = checksumOfRange(MACHINE_CHECKSUM, bytes, keyAt, recordAt);
  return (
    getUint32(bytes, recordAt) === checksumOfRange(ofKey, bytes, recordAt + CHECKSUM_BYTES, recordAt + recordBytes)
  );
}

function unseal(table: "snapshot" | "machine", key: string | number, record: Uint8Array): Uint8Array | undefined {
  return isIntact(table, key, record) ? record.subarray(CHECKSUM_BYTES) : undefined;
}

function checksumOf(table: Table | "places", key: string | number, record: Uint8Array): number {
  return checksumOfValue(table, key, record, CHECKSUM_BYTES);
}

const MACHINE_CHECKSUM = crc32("machine/");

/** @param from where the value begins in `bytes`. */
function checksumOfValue(table: Table | "places", key: string | number, bytes: Uint8Array, from = 0): number {
  if (table === "machine") return keyedChecksum(MACHINE_CHECKSUM, String(key), bytes, from);
  return crc32(bytes.subarray(from), crc32(`${table}/${key}`));
}

function hasChecksum(record: Uint8Array, checksum: number): boolean {
  return record.byteLength >= CHECKSUM_BYTES && getUint32(record, 0) === checksum;
}
