import { inspect } from "node:util";
import { decodeWithin, packTransient } from "../../../machine/codec/codec.ts";
import { endOfPlain, endOfValue, textHead, textLength, uintAt } from "../../../machine/codec/msgpack.ts";
import { type Cell, entryWith } from "./cells.ts";
import { hashOf, hashOfText } from "./key-hash.ts";
import type { KeyValueEntry } from "./key-value-types.ts";
import type { Chunk } from "./row-arena.ts";

/*
 * A row is an entry of the key-value map as bytes, in snapshots and in memory: the encoded array of its key, version
 * and value, and of its deadline if it has one. Key and version can be read without touching the value. To read the
 * deadline, the value is skipped but not decoded.
 */

/** The first byte of a row: that of an encoded array with three items, or with four. */
export const ROW = 0x93;
export const ROW_WITH_DEADLINE = 0x94;
const NOT_ASCII = 0x80;

/** A cell that is a view of a row. It decodes a field each time it is read. */
class RowCell implements Cell {
  readonly #bytes: Uint8Array;
  readonly #start: number;
  readonly #end: number;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#bytes = bytes;
    this.#start = start;
    this.#end = end;
  }

  get key(): string {
    return keyOf(this.#bytes, this.#start);
  }

  get version(): number {
    return versionOf(this.#bytes, this.#start) ?? this.entry().version;
  }

  get value(): unknown {
    const [bytes, start] = [this.#bytes, this.#start];
    return decodeWithin(bytes, valueAt(bytes, start), bytes[start] === ROW ? this.#end : deadlineAt(bytes, start));
  }

  get expiresAt(): number | undefined {
    return deadlineIn(this.#bytes, this.#start, this.#end);
  }

  entry(): KeyValueEntry {
    const row = decodeWithin(this.#bytes, this.#start, this.#end);
    const [key, version, value, expiresAt] = row as [string, number, unknown, number?];
    return entryWith(key, value, version, expiresAt);
  }

  row(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#end);
  }
}

/** The cell of the row that begins at `start`. */
export function rowAt(chunk: Chunk, start: number): RowCell {
  return new RowCell(chunk.bytes, start, start + chunk.rowBytes(start));
}

/** Encodes an entry as a row. The bytes are valid only until another value is encoded. */
export function packRow({ key, version, value, expiresAt }: Cell): Uint8Array {
  return packTransient(expiresAt === undefined ? [key, version, value] : [key, version, value, expiresAt]);
}

/** The deadline of the row from `start` to `end`; undefined if it has none. */
export function deadlineIn(bytes: Uint8Array, start: number, end: number): number | undefined {
  return bytes[start] === ROW ? undefined : (decodeWithin(bytes, deadlineAt(bytes, start), end) as number);
}

function valueAt(bytes: Uint8Array, start: number): number {
  return endOfPlain(bytes, versionAt(bytes, start));
}

function deadlineAt(bytes: Uint8Array, start: number): number {
  return endOfValue(bytes, valueAt(bytes, start));
}

/** @throws Error if the bytes from `start` to `end` do not begin with a valid row header. */
export function checkRow(bytes: Uint8Array, start: number, end: number): void {
  const isArray = bytes[start] === ROW || bytes[start] === ROW_WITH_DEADLINE;
  const isRow = isArray && textHead(bytes, start + 1) > 0 && versionAt(bytes, start) < end;
  if (!isRow) throw new Error(`not a valid record: ${inspect(bytes.subarray(start, Math.min(end, start + 8)))}`);
}

/** The key of the row that begins at `start`. */
export function keyOf(bytes: Uint8Array, start: number): string {
  return decodeWithin(bytes, start + 1, versionAt(bytes, start)) as string;
}

/** The version of the row that begins at `start`; undefined if it does not fit into four bytes. */
export function versionOf(bytes: Uint8Array, start: number): number | undefined {
  return uintAt(bytes, versionAt(bytes, start));
}

/** Where the text of the key begins, in the row that begins at `start`. It ends at `versionAt`. */
export function keyAt(bytes: Uint8Array, start: number): number {
  return start + 1 + textHead(bytes, start + 1);
}

/** Where the version begins, in the row that begins at `start`. */
export function versionAt(bytes: Uint8Array, start: number): number {
  const head = textHead(bytes, start + 1);
  return start + 1 + head + textLength(bytes, start + 1, head);
}

/** Whether the row that begins at `start` has this key. An ASCII key is compared without creating a string. */
export function hasKey(bytes: Uint8Array, start: number, key: string): boolean {
  const end = versionAt(bytes, start);
  const begin = keyAt(bytes, start);
  // A string takes at least one byte for each UTF-16 unit.
  if (end - begin < key.length) return false;
  for (let at = 0; at < key.length; at++) {
    const byte = bytes[begin + at] ?? NOT_ASCII;
    if (byte >= NOT_ASCII) return keyOf(bytes, start) === key;
    if (byte !== key.charCodeAt(at)) return false;
  }
  return end - begin === key.length;
}

/** {@link hasKey} for an ASCII key in `source` from `from` to `to`. */
export function hasKeyText(bytes: Uint8Array, start: number, source: Uint8Array, from: number, to: number): boolean {
  const head = textHead(bytes, start + 1);
  if (textLength(bytes, start + 1, head) !== to - from) return false;
  const shift = start + 1 + head - from;
  for (let at = from; at < to; at++) if (bytes[shift + at] !== source[at]) return false;
  return true;
}

/** The hash of the key of the row that begins at `start`, equal to that of {@link hashOf}. */
export function hashOfRow(bytes: Uint8Array, start: number): number {
  return hashOfText(bytes, keyAt(bytes, start), versionAt(bytes, start)) ?? hashOf(keyOf(bytes, start));
}
