import type { CommandRun } from "./command-run.ts";
import type { EncodedPut } from "./encoded-put.ts";
import { ROW } from "./key-value-row.ts";
import { uintBytes, uintIn, writeUintBefore } from "./msgpack.ts";
import type { Chunk } from "./row-arena.ts";

/*
 * Makes rows of encoded puts. To copy a value by itself takes longer than all the rest of a put. So puts with long values are copied
 * together as they lie, and the key and the version are then written before each value, over the names of the command's fields:
 *
 *     puts   ... key <key> value <value> <head of the next entry> op put key <key> value <value>
 *     rows   <length> ROW <key> <version> <value> <gap>     <length> ROW <key> <version> <value>
 *
 * A row is never longer than its put from the key on: `ROW` and a version take at most the six bytes of the name `value`.
 */

/** The bytes in which puts lie. */
export type Source = Pick<CommandRun, "bytes" | "view">;

/** Puts are copied together if their gaps then take at most this part of the memory. */
const MAX_GAP_PART = 1 / 5;
/** Shorter values are copied word by word, which takes less time than to make a view of them. */
const MIN_VIEWED_BYTES = 96;
/** In `EncodedPut.copy`: the value is not in the chunk yet. */
const NOT_COPIED = -1;

/**
 * Finds the puts from `from` on for which the chunk has room, and copies their values if they are long. The chunk must have room for the
 * first one.
 * @returns the first put for which there is no room.
 */
export function copyValues(
  chunk: Chunk,
  bytes: Uint8Array,
  puts: readonly EncodedPut[],
  from: number,
  count: number,
): number {
  const begin = (puts[from] as EncodedPut).key;
  const shift = chunk.next - begin;
  const limit = chunk.bytes.length - shift;
  let to = from;
  let end = begin;
  let used = 0;
  for (; to < count && (puts[to] as EncodedPut).end <= limit; to++) {
    const put = puts[to] as EncodedPut;
    end = put.end;
    used += end - put.key;
  }
  const isWorthIt = to - from > 1 && used >= (1 - MAX_GAP_PART) * (end - begin);
  if (isWorthIt) chunk.bytes.set(bytes.subarray(begin, end), begin + shift);
  for (let nth = from; nth < to; nth++) {
    const put = puts[nth] as EncodedPut;
    put.copy = isWorthIt && nth > from ? put.value + shift : NOT_COPIED;
  }
  return to;
}

/** Appends the row of a put to the chunk, after `copyValues`, and notes in the put where it begins. @returns its size. */
export function completeRow(chunk: Chunk, source: Source, put: EncodedPut): number {
  const { key, keyEnd, value, end, version, copy } = put;
  const { view } = chunk;
  const head = 1 + keyEnd - key + uintBytes(version);
  const start = copy === NOT_COPIED ? chunk.next : copy - head;
  if (copy === NOT_COPIED) copyValue(source, value, end, chunk, start + head);
  // From the end to the beginning, since each step may write over three bytes before its own.
  writeUintBefore(view, start + head, version);
  copyWords(source.view, key, keyEnd, view, start + 1);
  view.setUint8(start, ROW);
  chunk.append(start, head + end - value);
  put.row = start;
  return head + end - value;
}

function copyValue({ bytes, view }: Source, start: number, end: number, chunk: Chunk, at: number): void {
  if (end - start < MIN_VIEWED_BYTES) copyWords(view, start, end, chunk.view, at);
  else chunk.bytes.set(bytes.subarray(start, end), at);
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
