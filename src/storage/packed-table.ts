import { firstPassing, lowerBound } from "../base/binary-search.ts";
import { type KeyedRecord, type KeyRange, RANGE_READ_BYTES } from "./tables/records.ts";

/** A block with more records is split in two. It is small enough for cheap insertions and copies. */
const MAX_BLOCK = 256;

/** Records in key order. A value is a string with one character for each byte. */
interface Block {
  readonly keys: string[];
  readonly values: string[];
  /** The token of the only table that may change it. */
  readonly owner: object;
}

/**
 * Bytes under string keys, in memory and in key order. A record takes about 50 bytes besides its key and value: a
 * `Uint8Array` would take more than that alone, and a view would keep all its neighbours in a pool alive.
 *
 * It is not a `Map` with `SortedKeys`, since a copy of a `Map` takes time and memory for each record.
 */
export class PackedTable {
  /** In order, and none of them empty. */
  #blocks: Block[] = [];
  #token = {};

  /** A copy that shares the blocks until either table changes them. */
  copy(): PackedTable {
    const copy = new PackedTable();
    copy.#blocks = this.#blocks.slice();
    this.#token = {};
    return copy;
  }

  /** A copy of the value. */
  get(key: string): Uint8Array | undefined {
    const block = this.#blocks[this.#blockOf(key)];
    if (block === undefined) return undefined;
    const at = lowerBound(block.keys, key);
    return block.keys[at] === key ? bytesOf(block.values[at] as string) : undefined;
  }

  /** Copies a value into the table or, with undefined, removes the record. */
  set(key: string, value: Uint8Array | undefined): void {
    const number = this.#blockOf(key);
    const { keys, values } = this.#own(number);
    const at = lowerBound(keys, key);
    const exists = keys[at] === key;
    if (value !== undefined && exists) values[at] = textOf(value);
    else if (value !== undefined) {
      keys.splice(at, 0, key);
      values.splice(at, 0, textOf(value));
    } else if (exists) {
      keys.splice(at, 1);
      values.splice(at, 1);
    }
    if (keys.length === 0) this.#blocks.splice(number, 1);
    else if (keys.length > MAX_BLOCK) {
      const part = (from: number, to?: number) => ({
        keys: keys.slice(from, to),
        values: values.slice(from, to),
        owner: this.#token,
      });
      this.#blocks.splice(number, 1, part(0, MAX_BLOCK / 2), part(MAX_BLOCK / 2));
    }
  }

  /** See `FrozenTable.page`. */
  page(range: KeyRange): KeyedRecord[] {
    const records: KeyedRecord[] = [];
    let bytes = 0;
    for (const [key, text] of this.#scan(range)) {
      records.push({ key, value: bytesOf(text) });
      bytes += text.length;
      if (bytes >= RANGE_READ_BYTES) break;
    }
    return records;
  }

  keys(range: KeyRange): string[] {
    return Array.from(this.#scan({ ...range, reverse: false }), ([key]) => key);
  }

  *#scan({ from, to, limit, reverse }: KeyRange): Generator<readonly [key: string, text: string]> {
    const [start, step] = reverse ? [to, -1] : [from, 1];
    let count = 0;
    for (let number = this.#blockOf(start); number >= 0 && number < this.#blocks.length; number += step) {
      const { keys, values } = this.#blocks[number] as Block;
      for (let at = lowerBound(keys, start) - (reverse ? 1 : 0); at >= 0 && at < keys.length; at += step) {
        const key = keys[at] as string;
        if ((reverse ? key < from : key >= to) || count++ >= limit) return;
        yield [key, values[at] as string];
      }
    }
  }

  /** The last block that begins at or before the key, or else the first. */
  #blockOf(key: string): number {
    const blocks = this.#blocks;
    return firstPassing(1, blocks.length, (number) => ((blocks[number] as Block).keys[0] as string) > key) - 1;
  }

  /** A block that may be changed. An empty table gets its first one. */
  #own(number: number): Block {
    const block = this.#blocks[number];
    if (block?.owner === this.#token) return block;
    const copy = { keys: block?.keys.slice() ?? [], values: block?.values.slice() ?? [], owner: this.#token };
    this.#blocks[number] = copy;
    return copy;
  }
}

function textOf({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString("latin1");
}

function bytesOf(text: string): Uint8Array {
  const { buffer, byteOffset, byteLength } = Buffer.from(text, "latin1");
  return new Uint8Array(buffer, byteOffset, byteLength);
}
