import type { FileHandle } from "node:fs/promises";
import {
  BRANCH,
  BUCKET_BYTES,
  checksumOf,
  ELEMENT_BYTES,
  type Entry,
  FREE_LIST,
  HEADER_BYTES,
  IS_BUCKET,
  LEAF,
  MAGIC,
  META,
  META_BYTES,
  VERSION,
} from "./bolt-format.ts";

/** A page is written as soon as it is full, so it has at most 257 elements, and their count fits its 16 bits. */
const BOLT_PAGE_BYTES = 4_096;
/** The free list, which is empty. */
const FREE_LIST_PAGE = 2;
/** bbolt cannot rebalance a branch that has fewer children. */
const MIN_CHILDREN = 2;
/** Pages are written in runs of about this size. */
const RUN_BYTES = 1 << 20;

/** An entry, or a page below a branch with its first key. */
interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly page: number;
}

/** The branch that is being filled at one level of a tree. */
interface Level {
  readonly children: Element[];
  bytes: number;
}

/** Writes a bbolt database: one bucket at a time, and then `end`. It holds one unfinished page per level of a tree. */
export class BoltWriter {
  readonly #file: FileHandle;
  #nextPage = FREE_LIST_PAGE + 1;
  #buckets: Element[] = [];
  /** Pages that are not written yet. */
  #run: Buffer[] = [];
  #runBytes = 0;
  #at = this.#nextPage * BOLT_PAGE_BYTES;

  /** @param file must be empty. */
  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Writes a bucket. @param entries in key order. Buckets must be written in name order. */
  async bucket(name: string, entries: Iterable<Entry> | AsyncIterable<Entry>): Promise<void> {
    const root = await this.#tree(entries, 0);
    const value = Buffer.alloc(BUCKET_BYTES);
    value.writeBigUInt64LE(BigInt(root));
    this.#buckets.push({ key: Buffer.from(name), value, page: 0 });
  }

  /** Writes the rest. @returns the size of the file. */
  async end(): Promise<number> {
    const buckets = this.#buckets.map(({ key, value }): Entry => [key, value]);
    const root = await this.#tree(buckets, IS_BUCKET);
    await this.#flush();
    const first = Buffer.concat([
      page(0, META, 0, meta(root, this.#nextPage, 0)),
      page(1, META, 0, meta(root, this.#nextPage, 1)),
      page(FREE_LIST_PAGE, FREE_LIST, 0, Buffer.alloc(0)),
    ]);
    await this.#write(first, 0);
    return this.#nextPage * BOLT_PAGE_BYTES;
  }

  /** Writes the entries of a bucket, and the branches above them. @returns the number of the first page. */
  async #tree(entries: Iterable<Entry> | AsyncIterable<Entry>, flags: number): Promise<number> {
    const levels: Level[] = [];
    let leaf: Element[] = [];
    let bytes = HEADER_BYTES;
    for await (const [key, value] of entries) {
      const more = ELEMENT_BYTES + key.length + value.length;
      if (leaf.length > 0 && bytes + more > BOLT_PAGE_BYTES) {
        await this.#attach(levels, 0, leaf, flags);
        leaf = [];
        bytes = HEADER_BYTES;
      }
      leaf.push({ key, value, page: 0 });
      bytes += more;
    }
    await this.#attach(levels, 0, leaf, flags);
    for (let height = 0; ; height++) {
      const { children } = levels[height] as Level;
      if (children.length < MIN_CHILDREN) return (children[0] as Element).page;
      await this.#attach(levels, height + 1, children, 0);
    }
  }

  /** Writes a page, and adds it to the branch above. @param height 0 for a leaf. */
  async #attach(levels: Level[], height: number, elements: readonly Element[], flags: number): Promise<void> {
    const page = await this.#page(height === 0 ? LEAF : BRANCH, elements, flags);
    // A copy, since the key may share its memory with values.
    const key = Uint8Array.from(elements[0]?.key ?? EMPTY);
    const level = levels[height] ?? { children: [], bytes: HEADER_BYTES };
    levels[height] = level;
    level.children.push({ key, value: EMPTY, page });
    level.bytes += ELEMENT_BYTES + key.length;
    if (level.bytes <= BOLT_PAGE_BYTES || level.children.length < 2 * MIN_CHILDREN) return;
    // Hold back some children, so that the last branch has enough.
    const full = level.children.splice(0, level.children.length - MIN_CHILDREN);
    for (const child of full) level.bytes -= ELEMENT_BYTES + child.key.length;
    await this.#attach(levels, height + 1, full, 0);
  }

  async #page(kind: number, elements: readonly Element[], flags: number): Promise<number> {
    const number = this.#nextPage;
    const written = page(number, kind, elements.length, contentOf(kind, elements, flags));
    this.#nextPage += written.length / BOLT_PAGE_BYTES;
    this.#run.push(written);
    this.#runBytes += written.length;
    if (this.#runBytes >= RUN_BYTES) await this.#flush();
    return number;
  }

  async #flush(): Promise<void> {
    await this.#write(Buffer.concat(this.#run), this.#at);
    this.#at += this.#runBytes;
    this.#run = [];
    this.#runBytes = 0;
  }

  /** On a nearly full disk, a write may be short without an error. */
  async #write(bytes: Buffer, position: number): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      at += (await this.#file.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
    }
  }
}

const EMPTY = new Uint8Array();

function contentOf(kind: number, elements: readonly Element[], flags: number): Buffer {
  const heads = Buffer.alloc(elements.length * ELEMENT_BYTES);
  const bodies: Uint8Array[] = [];
  let at = heads.length;
  for (const [number, { key, value, page: below }] of elements.entries()) {
    const start = number * ELEMENT_BYTES;
    const from = at - start;
    if (kind === LEAF) {
      heads.writeUInt32LE(flags, start);
      heads.writeUInt32LE(from, start + 4);
      heads.writeUInt32LE(key.length, start + 8);
      heads.writeUInt32LE(value.length, start + 12);
    } else {
      heads.writeUInt32LE(from, start);
      heads.writeUInt32LE(key.length, start + 4);
      heads.writeBigUInt64LE(BigInt(below), start + 8);
    }
    bodies.push(key, value);
    at += key.length + value.length;
  }
  return Buffer.concat([heads, ...bodies]);
}

/** A page, or several when the content is longer than one. */
function page(number: number, kind: number, elements: number, content: Buffer): Buffer {
  const pages = Math.ceil((HEADER_BYTES + content.length) / BOLT_PAGE_BYTES);
  const written = Buffer.alloc(pages * BOLT_PAGE_BYTES);
  written.writeBigUInt64LE(BigInt(number));
  written.writeUInt16LE(kind, 8);
  written.writeUInt16LE(elements, 10);
  written.writeUInt32LE(pages - 1, 12);
  content.copy(written, HEADER_BYTES);
  return written;
}

/** Builds a meta page. @param pages the total number of pages. */
function meta(root: number, pages: number, transaction: number): Buffer {
  const written = Buffer.alloc(META_BYTES);
  written.writeUInt32LE(MAGIC);
  written.writeUInt32LE(VERSION, 4);
  written.writeUInt32LE(BOLT_PAGE_BYTES, 8);
  written.writeBigUInt64LE(BigInt(root), 16);
  written.writeBigUInt64LE(BigInt(FREE_LIST_PAGE), 32);
  written.writeBigUInt64LE(BigInt(pages), 40);
  written.writeBigUInt64LE(BigInt(transaction), 48);
  written.writeBigUInt64LE(checksumOf(written), 56);
  return written;
}
