import { packTransient } from "../../../machine/codec/codec.ts";
import { uintBytes, uintIn, writeUintBefore } from "../../../machine/codec/msgpack.ts";
import type { Source } from "../../../machine/codec/source.ts";
import type { EncodedPut } from "./encoded-put.ts";
import { ROW, ROW_WITH_DEADLINE } from "./key-value-row.ts";
import type { Chunk } from "./row-arena.ts";

/*
 * Turns encoded puts into rows, four bytes at a time. Measured gain over bytewise code: a third of the time to apply a
 * put, and 11 % more puts a second with 4,000 outstanding.
 */

/** Shorter values are copied word by word, which is faster than creating a view of them. */
const MIN_VIEWED_BYTES = 96;
/** The size of an encoded float64. */
const MAX_DEADLINE_BYTES = 9;

/** The most bytes that the row of a put takes. Its first byte and its version fit into those of the name `value`. */
export function maxRowBytes({ key, end, expiresAt }: EncodedPut): number {
  return end - key + (expiresAt === 0 ? 0 : MAX_DEADLINE_BYTES);
}

/**
 * Appends the row of a put to the chunk, and records its offset in `put.row`.
 * @returns the size of the row.
 */
export function appendRow(chunk: Chunk, source: Source, put: EncodedPut): number {
  const { key, keyEnd, value, end, version, expiresAt } = put;
  const { view } = chunk;
  const head = 1 + keyEnd - key + uintBytes(version);
  const start = chunk.next;
  copyValue(source, value, end, chunk, start + head);
  // Written back to front, since each step may overwrite up to three bytes before its target.
  writeUintBefore(view, start + head, version);
  copyWords(source.view, key, keyEnd, view, start + 1);
  view.setUint8(start, expiresAt === 0 ? ROW : ROW_WITH_DEADLINE);
  let size = head + end - value;
  if (expiresAt !== 0) size += writeDeadline(chunk, start + size, expiresAt);
  chunk.append(size);
  put.row = start;
  return size;
}

/** @returns its size. */
function writeDeadline(chunk: Chunk, at: number, expiresAt: number): number {
  const deadline = packTransient(expiresAt);
  chunk.bytes.set(deadline, at);
  return deadline.length;
}

function copyValue(source: Source, start: number, end: number, chunk: Chunk, at: number): void {
  if (end - start < MIN_VIEWED_BYTES) copyWords(source.view, start, end, chunk.view, at);
  else source.copy(start, end, chunk.bytes, at);
}

/** Copies the bytes from `start` to `end`, and up to three bytes before them. */
function copyWords(source: DataView, start: number, end: number, target: DataView, at: number): void {
  for (let word = end - start - 4; word > -4; word -= 4) {
    target.setInt32(at + word, source.getInt32(start + word, true), true);
  }
}

/**
 * The version of the row that begins at `start`, if it has the key of the put in the same encoding, and if the version fits into four
 * bytes. Otherwise 0.
 */
export function versionFor({ key, keyEnd }: EncodedPut, source: DataView, chunk: Chunk, start: number): number {
  const { view } = chunk;
  if (keyEnd - key >= chunk.rowBytes(start)) return 0;
  let word = keyEnd - key - 4;
  for (; word > 0; word -= 4) if (view.getInt32(start + 1 + word, true) !== source.getInt32(key + word, true)) return 0;
  // The first word may begin before the key. The shift drops those bytes.
  if ((view.getInt32(start + 1 + word, true) ^ source.getInt32(key + word, true)) >> ((0 - word) << 3) !== 0) return 0;
  return uintIn(view, start + 1 + keyEnd - key);
}
