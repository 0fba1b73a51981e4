import { readSync } from "node:fs";
import { compareBytes } from "../../../base/bytes/bytes.ts";
import { corrupt } from "../../../storage/tables/codec.ts";
import {
  BRANCH,
  BUCKET_BYTES,
  checksumOf,
  ELEMENT_BYTES,
  type Entry,
  HEADER_BYTES,
  LEAF,
  MAGIC,
  META_BYTES,
  VERSION,
} from "./bolt-format.ts";

/**
 * The possible offsets of the second meta page, from 512 bytes to 16 MiB. They are tried if the first one is invalid.
 */
const PAGE_SIZES = Array.from({ length: 16 }, (_, at) => 512 << at);

interface Meta {
  readonly pageBytes: number;
  readonly root: number;
  readonly pages: number;
  readonly transaction: bigint;
}

/**
 * Reads a bbolt database one page at a time. Reads are synchronous, since a round trip through the thread pool costs
 * several times as much as reading a page. The file is untrusted: any defect is a RaftError `ERR_STORAGE_CORRUPT` that
 * names the cause.
 */
export class BoltReader {
  readonly #descriptor: number;
  readonly #meta: Meta;

  /** @param fileBytes the size of the file. @returns undefined if it is not a bbolt file. */
  static open(descriptor: number, fileBytes: number): BoltReader | undefined {
    const meta = latestMeta(descriptor);
    if (meta === undefined) return undefined;
    const reader = new BoltReader(descriptor, meta);
    if (fileBytes >= reader.bytes) return reader;
    throw corrupt(`it is truncated: it has ${fileBytes} bytes, and its database has ${reader.bytes}`);
  }

  private constructor(descriptor: number, meta: Meta) {
    this.#descriptor = descriptor;
    this.#meta = meta;
  }

  /** The size of the pages that are in use or on the free list, in bytes. The file may be longer. */
  get bytes(): number {
    return this.#meta.pages * this.#meta.pageBytes;
  }

  /** A bucket's entries in key order, to be iterated once. Undefined if there is no such bucket. */
  bucket(name: string): Iterable<Entry<Buffer>> | undefined {
    for (const [key, value] of this.#tree(this.#meta.root)) {
      if (key.toString() !== name) continue;
      if (value.length < BUCKET_BYTES) throw damaged(`the bucket "${name}" has no root`);
      const root = Number(value.readBigUInt64LE());
      return ascending(name, root === 0 ? entriesOf(value.subarray(BUCKET_BYTES), name) : this.#tree(root));
    }
    return undefined;
  }

  *#tree(root: number): Generator<Entry<Buffer>> {
    const visited = new Uint8Array(this.#meta.pages);
    const stack = [root];
    for (let number = stack.pop(); number !== undefined; number = stack.pop()) {
      if (visited[number] === 1) throw damaged(`page ${number} is referenced twice`);
      const page = this.#page(number);
      visited[number] = 1;
      if (page.readUInt16LE(8) !== BRANCH) yield* entriesOf(page, number);
      else for (const at of elementsOf(page, number).reverse()) stack.push(Number(page.readBigUInt64LE(at + 8)));
    }
  }

  /** Reads a page with its overflow pages. */
  #page(number: number): Buffer {
    const { pageBytes, pages } = this.#meta;
    if (number < 2 || number >= pages) throw damaged(`it refers to page ${number}, and has ${pages} pages`);
    const first = read(this.#descriptor, number * pageBytes, pageBytes);
    const length = 1 + first.readUInt32LE(12);
    if (Number(first.readBigUInt64LE()) !== number || number + length > pages) {
      throw damaged(`page ${number} has an invalid header`);
    }
    return length === 1 ? first : read(this.#descriptor, number * pageBytes, length * pageBytes);
  }
}

/** The error for an inconsistent database. */
export function damaged(why: string): Error {
  return corrupt(`it is damaged: ${why}`);
}

/** The valid meta page with the later transaction. Undefined if neither page has bbolt's magic number. */
function latestMeta(descriptor: number): Meta | undefined {
  const contentAt = (position: number) => read(descriptor, position + HEADER_BYTES, META_BYTES);
  const first = contentAt(0);
  const pageBytes = metaOf(first)?.pageBytes;
  const seconds = (pageBytes === undefined ? PAGE_SIZES : [pageBytes]).map(
    (size) => [size, metaOf(contentAt(size))] as const,
  );
  const [, second] = seconds.find(([size, meta]) => meta?.pageBytes === size) ?? [];
  const valid = [metaOf(first), second].filter((meta) => meta !== undefined);
  const [latest] = valid.sort((one, other) => Number(other.transaction - one.transaction));
  if (latest !== undefined || first.readUInt32LE() !== MAGIC) return latest;
  const version = first.readUInt32LE(4);
  if (version === VERSION) throw damaged("neither meta page is valid");
  throw corrupt(`it has version ${version} of bbolt's format, and flotilla reads version ${VERSION}`);
}

function metaOf(content: Buffer): Meta | undefined {
  const pageBytes = content.readUInt32LE(8);
  const isValid =
    content.readUInt32LE() === MAGIC &&
    content.readUInt32LE(4) === VERSION &&
    content.readBigUInt64LE(56) === checksumOf(content) &&
    pageBytes >= HEADER_BYTES + META_BYTES;
  if (!isValid) return undefined;
  const root = Number(content.readBigUInt64LE(16));
  return { pageBytes, root, pages: Number(content.readBigUInt64LE(40)), transaction: content.readBigUInt64LE(48) };
}

/** The positions of a page's elements. @param name the number of the page, or the name of its bucket if it is inline. */
function elementsOf(page: Buffer, name: number | string): number[] {
  const count = page.readUInt16LE(10);
  if (HEADER_BYTES + count * ELEMENT_BYTES > page.length) throw damaged(`page ${name} has too many elements`);
  const positions: number[] = [];
  for (let at = 0; at < count; at++) positions.push(HEADER_BYTES + at * ELEMENT_BYTES);
  return positions;
}

/** The entries of a leaf. They share its memory. */
function* entriesOf(page: Buffer, name: number | string): Generator<Entry<Buffer>> {
  if (page.length < HEADER_BYTES || page.readUInt16LE(8) !== LEAF) throw damaged(`page ${name} is not a leaf`);
  for (const at of elementsOf(page, name)) {
    const key = at + page.readUInt32LE(at + 4);
    const value = key + page.readUInt32LE(at + 8);
    const end = value + page.readUInt32LE(at + 12);
    if (end > page.length) throw damaged(`an entry extends past the end of page ${name}`);
    yield [page.subarray(key, value), page.subarray(value, end)];
  }
}

function* ascending(bucket: string, entries: Iterable<Entry<Buffer>>): Generator<Entry<Buffer>> {
  let last: Buffer | undefined;
  for (const entry of entries) {
    if (last !== undefined && compareBytes(last, entry[0]) >= 0) throw damaged(`the bucket "${bucket}" is not sorted`);
    [last] = entry;
    yield entry;
  }
}

/** Bytes past the end of the file are 0. */
function read(descriptor: number, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let at = 0, count = 1; at < length && count > 0; at += count) {
    count = readSync(descriptor, bytes, at, length - at, position + at);
  }
  return bytes;
}
