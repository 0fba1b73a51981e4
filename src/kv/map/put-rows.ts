import { uintBytes, uintIn, writeUintBefore } from "../../machine/msgpack.ts";
import type { Source } from "../../machine/source.ts";
import type { EncodedPut } from "./encoded-put.ts";
import { ROW } from "./key-value-row.ts";
import type { Chunk } from "./row-arena.ts";

/*
 * Makes rows of encoded puts. To copy a value by itself takes a view and a call into V8, however short it is. So puts with long values are copied
 * together as they lie, and the key and the version are then written before each value, over the names of the command's fields:
 *
 *     puts   ... key <key> value <value> <head of the next entry> op put key <key> value <value>
 *     rows   <length> ROW <key> <version> <value> <gap>     <length> ROW <key> <version> <value>
 *
 * A row is never longer than its put from the key on: `ROW` and a version take at most the six bytes of the name `value`.
 */

/** Puts are copied together if their gaps then take less than this part of the memory. */
const MAX_GAP_PART = 1 / 5;
/** Shorter values are copied word by word, which takes less time than to make a view of them. */
const MIN_VIEWED_BYTES = 96;
/** Instead of the place of a value in a chunk: it is not there yet. */
export const NOT_COPIED = -1;

/** What to add to a place in the source to get its place in the chunk, for puts that are copied together from this one on. */
export function shiftOf({ key }: EncodedPut, chunk: Chunk): number {
  return chunk.next - key;
}

/** The first put from `from` on for which the chunk has no room, or else `count`. It must have room for that at `from`. */
export function firstWithoutRoom(chunk: Chunk, puts: readonly EncodedPut[], from: number, count: number): number {
  const limit = chunk.bytes.length - shiftOf(puts[from] as EncodedPut, chunk);
  let to = count;
  while ((puts[to - 1] as EncodedPut).end > limit) to--;
  return to;
}

/** Copies the puts after `from` and before `to` into the chunk as they lie, if their values are long. @returns whether it did. */
export function copyTogether(
  chunk: Chunk,
  source: Source,
  puts: readonly EncodedPut[],
  from: number,
  to: number,
): boolean {
  const first = puts[from] as EncodedPut;
  const { end } = puts[to - 1] as EncodedPut;
  let gaps = 0;
  for (let nth = from + 1; nth < to; nth++) gaps += (puts[nth] as EncodedPut).key - (puts[nth - 1] as EncodedPut).end;
  if (gaps >= MAX_GAP_PART * (end - first.end)) return false;
  source.copy(first.end, end, chunk.bytes, first.end + shiftOf(first, chunk));
  return true;
}

/**
 * Appends the row of a put to the chunk, and notes in the put where it begins.
 * @param copy where its value lies in the chunk, or `NOT_COPIED`.
 * @returns the size of the row.
 */
export function appendRow(chunk: Chunk, source: Source, put: EncodedPut, copy: number): number {
  const { key, keyEnd, value, end, version } = put;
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
