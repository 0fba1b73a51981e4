import type { FileHandle } from "node:fs/promises";

/*
 * Writes a database of bbolt, which is etcd's own store: a B+ tree of pages. The first two pages say where everything is, and the third lists
 * the free pages, of which there are none here. All numbers are little-endian.
 *
 *     each page    0 u64 number   8 u16 kind   10 u16 elements   12 u32 further pages that belong to it   16 the elements
 *     leaf         for each entry u32 flags, u32 where it is, from here on, u32 length of the key, u32 length of the value
 *     branch       for each page below u32 where its first key is, from here on, u32 length of the key, u64 its number
 */

const PAGE_BYTES = 4_096;
const HEADER_BYTES = 16;
const ELEMENT_BYTES = 16;

const BRANCH = 0x01;
const LEAF = 0x02;
const META = 0x04;
const FREE_LIST = 0x10;
/** The flag of an entry whose value is a bucket. */
const IS_BUCKET = 1;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
const FREE_LIST_PAGE = 2;
/** Pages are written in runs of about this size. */
const RUN_BYTES = 1 << 20;

/** An entry, or a page below a branch with its first key. */
interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly page: number;
}

/** Writes a database: bucket after bucket, and then `end`. */
export class BoltWriter {
  readonly #file: FileHandle;
  #nextPage = FREE_LIST_PAGE + 1;
  #buckets: Element[] = [];
  /** Pages that are not written yet. */
  #run: Buffer[] = [];
  #runBytes = 0;
  #at = this.#nextPage * PAGE_BYTES;

  /** @param file an empty one. */
  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Writes a bucket. @param entries in the order of their keys. Buckets must come in the order of their names. */
  async bucket(name: string, entries: Iterable<Entry> | AsyncIterable<Entry>): Promise<void> {
    const root = await this.#tree(entries, 0);
    const value = Buffer.alloc(16);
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
    await this.#file.write(first, 0, first.length, 0);
    return this.#nextPage * PAGE_BYTES;
  }

  /** Writes the entries of a bucket, and the branches above them. @returns the number of the first page. */
  async #tree(entries: Iterable<Entry> | AsyncIterable<Entry>, flags: number): Promise<number> {
    let below: Element[] = [];
    let leaf: Element[] = [];
    let bytes = HEADER_BYTES;
    const write = async () => {
      below.push({ key: leaf[0]?.key ?? EMPTY, value: EMPTY, page: await this.#page(LEAF, leaf, flags) });
      leaf = [];
      bytes = HEADER_BYTES;
    };
    for await (const [key, value] of entries) {
      const more = ELEMENT_BYTES + key.length + value.length;
      if (leaf.length > 0 && bytes + more > PAGE_BYTES) await write();
      leaf.push({ key, value, page: 0 });
      bytes += more;
    }
    if (leaf.length > 0 || below.length === 0) await write();
    while (below.length > 1) below = await this.#branches(below);
    return below[0]?.page ?? 0;
  }

  async #branches(below: readonly Element[]): Promise<Element[]> {
    const above: Element[] = [];
    for (const some of divide(below)) {
      above.push({ key: some[0]?.key ?? EMPTY, value: EMPTY, page: await this.#page(BRANCH, some, 0) });
    }
    return above;
  }

  async #page(kind: number, elements: readonly Element[], flags: number): Promise<number> {
    const number = this.#nextPage;
    const written = page(number, kind, elements.length, contentOf(kind, elements, flags));
    this.#nextPage += written.length / PAGE_BYTES;
    this.#run.push(written);
    this.#runBytes += written.length;
    if (this.#runBytes >= RUN_BYTES) await this.#flush();
    return number;
  }

  async #flush(): Promise<void> {
    await this.#file.write(Buffer.concat(this.#run), 0, this.#runBytes, this.#at);
    this.#at += this.#runBytes;
    this.#run = [];
    this.#runBytes = 0;
  }
}

/** What a bucket has under a key. */
export type Entry = readonly [key: Uint8Array, value: Uint8Array];

const EMPTY = new Uint8Array();

/** Divides the pages below so that each branch has at least two, and is about as long as a page. */
function divide(below: readonly Element[]): Element[][] {
  const parts: Element[][] = [];
  let bytes = PAGE_BYTES;
  for (const [at, element] of below.entries()) {
    const part = parts.at(-1);
    bytes += ELEMENT_BYTES + element.key.length;
    if (part === undefined || (bytes > PAGE_BYTES && part.length > 1 && at < below.length - 1)) {
      parts.push([element]);
      bytes = HEADER_BYTES + ELEMENT_BYTES + element.key.length;
    } else part.push(element);
  }
  return parts;
}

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
  const pages = Math.ceil((HEADER_BYTES + content.length) / PAGE_BYTES);
  const written = Buffer.alloc(pages * PAGE_BYTES);
  written.writeBigUInt64LE(BigInt(number));
  written.writeUInt16LE(kind, 8);
  written.writeUInt16LE(elements, 10);
  written.writeUInt32LE(pages - 1, 12);
  content.copy(written, HEADER_BYTES);
  return written;
}

/** Where everything is. @param pages how many there are. */
function meta(root: number, pages: number, transaction: number): Buffer {
  const written = Buffer.alloc(64);
  written.writeUInt32LE(MAGIC);
  written.writeUInt32LE(VERSION, 4);
  written.writeUInt32LE(PAGE_BYTES, 8);
  written.writeBigUInt64LE(BigInt(root), 16);
  written.writeBigUInt64LE(BigInt(FREE_LIST_PAGE), 32);
  written.writeBigUInt64LE(BigInt(pages), 40);
  written.writeBigUInt64LE(BigInt(transaction), 48);
  written.writeBigUInt64LE(fnv(written.subarray(0, 56)), 56);
  return written;
}

/** The hash FNV-1a of 64 bits. */
function fnv(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
