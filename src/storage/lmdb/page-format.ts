import { readSync } from "node:fs";

/*
 * The pages of LMDB's data format 2, on a 64-bit little-endian machine:
 *
 *     page    0 u64 number      its own
 *             8 u64 transaction that wrote it
 *            18 u16 flags       see PageFlag
 *            20 u16 lower, 22 u16 upper: the free space, counted from the end of the header; or u32 count of pages
 *            24     offsets of the nodes, u16 each, counted from the end of the header
 *     node    0 u32 size        of the value; in a branch, the child's number with the flags as its upper part
 *             4 u16 flags       see NodeFlag
 *             6 u16 key's size
 *             8     key and value
 *
 * If a value is on overflow pages, the node has their number, transaction and count instead. If the value is a table,
 * the node has the root of its tree.
 *
 * Pages have no checksum, but much redundancy. The nodes fill the space from `upper` on exactly, their keys ascend and
 * lie between the separators in the pages above, and a page is never newer than the one that refers to it.
 */
export const PAGE_HEADER_BYTES = 24;
/**
 * The page size of a new store that flushes. The duration of a commit of scattered keys depends on the number of
 * separate writes, which larger pages reduce. An existing store keeps its size.
 */
export const PAGE_BYTES = 16 << 10;
/** No store has this many pages. With the smallest ones, it is a file of 4 TiB, which LMDB can still map. */
export const MAX_PAGES = 2 ** 30;
const NODE_HEADER_BYTES = 8;
const TREE_BYTES = 48;
const OVERFLOW_BYTES = 24;
/** The part of a meta page that is in use. */
export const META_BYTES = 168;

const PageFlag = { branch: 1, leaf: 2, overflow: 4, meta: 8 } as const;
const NodeFlag = { overflow: 1, table: 2 } as const;

/** The root of a tree that has no pages. */
export const NO_PAGE = Number(2n ** 64n - 1n);

/** The number with which each meta page identifies a file of LMDB. */
export const LMDB_MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;

export interface Tree {
  /** How LMDB orders the keys and stores the values. 0 for all tables of a store. */
  readonly flags: number;
  readonly depth: number;
  readonly root: number;
}

/** The tree of a table. */
export interface TableTree extends Tree {
  /** LMDB's count of the records, which nothing checks. */
  readonly entries: number;
}

/** A meta page. It describes the file as of one transaction. */
export interface Meta {
  readonly number: number;
  readonly flags: number;
  readonly version: number;
  readonly mapBytes: number;
  readonly pageSize: number;
  readonly freeFlags: number;
  readonly free: Tree;
  readonly mainFlags: number;
  readonly main: Tree;
  readonly lastPage: number;
  readonly transaction: number;
}

/** The overflow pages that contain a value. */
export interface Overflow {
  readonly number: number;
  readonly transaction: number;
  readonly pages: number;
}

/** A node of a page, with the nodes that lead to it from the root. */
export interface Position {
  readonly page: Page;
  readonly index: number;
  readonly parent: Position | undefined;
}

/** Compares the bytes `a[aFrom..aTo]` and `b[bFrom..bTo]`. The result is negative if the first come first. */
export type KeyOrder = (a: Buffer, aFrom: number, aTo: number, b: Buffer, bFrom: number, bTo: number) => number;

/** Up to this many bytes, a loop is faster than a call of `Buffer.compare`. */
const SHORT_KEY_BYTES = 64;

/** The order of all tables. */
export const byBytes: KeyOrder = (a, aFrom, aTo, b, bFrom, bTo) => {
  const length = Math.min(aTo - aFrom, bTo - bFrom);
  // `Buffer.compare` would throw for a damaged key that ends beyond its page.
  if (length > SHORT_KEY_BYTES && aTo <= a.length && bTo <= b.length) return a.compare(b, bFrom, bTo, aFrom, aTo);
  for (let at = 0; at < length; at++) {
    const difference = (a[aFrom + at] as number) - (b[bFrom + at] as number);
    if (difference !== 0) return difference;
  }
  return aTo - aFrom - (bTo - bFrom);
};

/** The order of the free list, whose keys are transaction numbers. A key of another size is in order with no other. */
export const byNumber: KeyOrder = (a, aFrom, aTo, b, bFrom, bTo) =>
  aTo - aFrom === 8 && bTo - bFrom === 8 ? u64(a, aFrom) - u64(b, bFrom) : Number.NaN;

/** Reads a part of a file, by default into a buffer of its own. The result is shorter if the file ends. */
export function readBytes(
  descriptor: number,
  position: number,
  length: number,
  buffer: Buffer = Buffer.allocUnsafeSlow(length),
): Buffer {
  const count = readSync(descriptor, buffer, 0, length, position);
  return count === length ? buffer : buffer.subarray(0, count);
}

/** Reads a 64-bit number, which is inexact beyond 2^53. */
export function u64(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

/** Parses a meta page. Undefined if the bytes are not one. */
export function parseMeta(bytes: Buffer): Meta | undefined {
  if (bytes.byteLength < META_BYTES) return undefined;
  const pageSize = bytes.readUInt32LE(48);
  const version = bytes.readUInt32LE(28);
  const isMeta =
    bytes.readUInt16LE(18) === PageFlag.meta &&
    bytes.readUInt32LE(24) === LMDB_MAGIC &&
    (version & 0xffff) === DATA_VERSION &&
    pageSize >= 512 &&
    pageSize <= 65_536 &&
    Number.isInteger(Math.log2(pageSize));
  if (!isMeta) return undefined;
  return {
    number: u64(bytes, 0),
    flags: bytes.readUInt16LE(18),
    version,
    mapBytes: u64(bytes, 40),
    pageSize,
    freeFlags: bytes.readUInt16LE(52),
    free: parseTree(bytes, 48),
    mainFlags: bytes.readUInt16LE(100),
    main: parseTree(bytes, 96),
    lastPage: u64(bytes, 144),
    transaction: u64(bytes, 152),
  };
}

function parseTree(bytes: Buffer, at: number): TableTree {
  return {
    flags: u16(bytes, at + 4),
    depth: u16(bytes, at + 6),
    entries: u64(bytes, at + 32),
    root: u64(bytes, at + 40),
  };
}

function u16(bytes: Buffer, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

/** A branch or a leaf. Its nodes are addressed by their index, so that reading them allocates nothing. */
export class Page {
  readonly bytes: Buffer;
  readonly number: number;
  readonly transaction: number;
  readonly isLeaf: boolean;
  /** The number of nodes. */
  readonly count: number;
  /** For the loops over all nodes, which read whole words. */
  readonly #words: DataView;
  #isOrdered = false;

  private constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.number = u64(bytes, 0);
    this.transaction = u64(bytes, 8);
    this.isLeaf = u16(bytes, 18) === PageFlag.leaf;
    this.count = u16(bytes, 20) >> 1;
  }

  /** Parses a page, and checks its header and its layout. @returns a description of the problem, if it has one. */
  static parse(bytes: Buffer, pageSize: number, number: number): Page | string {
    if (bytes.length < pageSize) return "it is truncated";
    const page = new Page(bytes);
    if (page.number !== number || !(page.isLeaf || u16(bytes, 18) === PageFlag.branch)) return "its header is wrong";
    return page.#problemWithNodes() ?? page;
  }

  get freeBytes(): number {
    return u16(this.bytes, 22) - u16(this.bytes, 20);
  }

  /** The fraction of the page that is in use. */
  get fill(): number {
    return 1 - this.freeBytes / (this.bytes.length - PAGE_HEADER_BYTES);
  }

  keyAt(index: number): number {
    return this.#nodeAt(index) + NODE_HEADER_BYTES;
  }

  /** Where the key ends, and the value begins. */
  valueAt(index: number): number {
    const at = this.#nodeAt(index);
    return at + NODE_HEADER_BYTES + u16(this.bytes, at + 6);
  }

  key(index: number): Buffer {
    return this.bytes.subarray(this.keyAt(index), this.valueAt(index));
  }

  /** Compares the key of a node with `key`, by their bytes. */
  compare(index: number, key: Buffer): number {
    const at = this.keyAt(index);
    return byBytes(this.bytes, at, at + u16(this.bytes, at - 2), key, 0, key.length);
  }

  /** Whether `key` is between the first and the last key of this page, or equal to one of them. */
  spans(key: Buffer): boolean {
    const first = this.#firstKey;
    return first < this.count && this.compare(this.count - 1, key) >= 0 && this.compare(first, key) <= 0;
  }

  /** The page below a node of a branch. */
  child(index: number): number {
    return this.valueBytes(index) + this.#flags(index) * 2 ** 32;
  }

  valueBytes(index: number): number {
    const at = this.#nodeAt(index);
    return u16(this.bytes, at) + u16(this.bytes, at + 2) * 2 ** 16;
  }

  /** The overflow pages that contain the value of a leaf's node, if any. */
  overflow(index: number): Overflow | undefined {
    if (this.#flags(index) !== NodeFlag.overflow) return undefined;
    const { bytes } = this;
    const at = this.valueAt(index);
    return { number: u64(bytes, at), transaction: u64(bytes, at + 8), pages: u64(bytes, at + 16) };
  }

  /** The tree of the table, if the value of a leaf's node is a table. */
  tree(index: number): TableTree | undefined {
    return this.#flags(index) === NodeFlag.table ? parseTree(this.bytes, this.valueAt(index)) : undefined;
  }

  /** Whether `bytes` begins with the header of the overflow pages of this node's value. */
  fitsOverflow(index: number, { number, transaction, pages }: Overflow, bytes: Buffer): boolean {
    return (
      bytes.length >= PAGE_HEADER_BYTES &&
      u64(bytes, 0) === number &&
      u64(bytes, 8) <= this.transaction &&
      transaction <= this.transaction &&
      u16(bytes, 18) === PageFlag.overflow &&
      bytes.readUInt32LE(20) === pages &&
      PAGE_HEADER_BYTES + this.valueBytes(index) <= pages * this.bytes.length
    );
  }

  /** Checks that the keys ascend. @returns a description of the problem, if there is one. */
  problemWithOrder(order: KeyOrder): string | undefined {
    if (this.#isOrdered) return undefined;
    const { bytes, count } = this;
    const words = this.#words;
    let keyBefore = 0;
    let endBefore = 0;
    for (let index = this.#firstKey; index < count; index++) {
      const keyAt = PAGE_HEADER_BYTES + NODE_HEADER_BYTES + words.getUint16(PAGE_HEADER_BYTES + 2 * index, true);
      const end = keyAt + words.getUint16(keyAt - 2, true);
      const ascends =
        keyBefore === 0 ||
        (order === byBytes && Math.max(endBefore, end) + 3 <= bytes.length
          ? isBefore(words, keyBefore, endBefore - keyBefore, keyAt, end - keyAt)
          : order(bytes, keyBefore, endBefore, bytes, keyAt, end) < 0);
      if (!ascends) return `its key ${index} is out of order`;
      keyBefore = keyAt;
      endBefore = end;
    }
    this.#isOrdered = true;
    return undefined;
  }

  /** The bytes that a leaf's node needs in addition for a value of this length, or more. */
  growth(index: number, valueBytes: number): number {
    // Its padding takes at most one byte.
    return Math.max(0, valueBytes + 1 - storedBytes(this.#words, this.#nodeAt(index)));
  }

  /** The fraction of the page that a leaf's node takes, or more. */
  share(index: number): number {
    const taken = this.valueAt(index) - this.#nodeAt(index) + storedBytes(this.#words, this.#nodeAt(index));
    // Its offset takes two bytes, and its padding at most one.
    return (taken + 3) / (this.bytes.length - PAGE_HEADER_BYTES);
  }

  /**
   * Checks that the page belongs below `parent`, or at the root.
   * @param transaction the transaction that wrote the reference to the root.
   * @returns a description of the problem, if there is one.
   */
  problemBelow(parent: Position | undefined, tree: Tree, transaction: number, order: KeyOrder): string | undefined {
    let level = 1;
    let low: Position | undefined;
    let high: Position | undefined;
    for (let above = parent; above !== undefined; above = above.parent) {
      level++;
      if (above.index > 0) low ??= above;
      if (above.index + 1 < above.page.count) high ??= above;
    }
    if (this.isLeaf !== (level === tree.depth)) return "it is at the wrong level";
    if (this.transaction > (parent?.page.transaction ?? transaction)) return "it is newer than the reference to it";
    const first = this.#firstKey;
    if (first === this.count) return undefined;
    const isInside =
      (low === undefined || this.#compareWith(first, low.page, low.index, order) >= 0) &&
      (high === undefined || this.#compareWith(this.count - 1, high.page, high.index + 1, order) < 0);
    return isInside ? undefined : "its keys are not between the separators of its parent";
  }

  /** The first node of a branch has no key. */
  get #firstKey(): number {
    return this.isLeaf ? 0 : 1;
  }

  #nodeAt(index: number): number {
    return PAGE_HEADER_BYTES + u16(this.bytes, PAGE_HEADER_BYTES + 2 * index);
  }

  #flags(index: number): number {
    return u16(this.bytes, this.#nodeAt(index) + 4);
  }

  #compareWith(index: number, other: Page, at: number, order: KeyOrder): number {
    return order(this.bytes, this.keyAt(index), this.valueAt(index), other.bytes, other.keyAt(at), other.valueAt(at));
  }

  #problemWithNodes(): string | undefined {
    const { bytes, count, isLeaf } = this;
    const { length } = bytes;
    const words = this.#words;
    const lower = u16(bytes, 20);
    const upper = u16(bytes, 22);
    const start = PAGE_HEADER_BYTES + upper;
    if (lower % 2 !== 0 || lower > upper || start > length) return `its free space is from ${lower} to ${upper}`;
    if (count === 0) return "it is empty";
    let taken = 0;
    // Sums over the spans of the nodes. With that of the squares, no node can stand in for another of the same size.
    let squares = 0;
    for (let index = 0; index < count; index++) {
      const at = PAGE_HEADER_BYTES + words.getUint16(PAGE_HEADER_BYTES + 2 * index, true);
      const keyAt = at + NODE_HEADER_BYTES;
      if (at < start || keyAt > length) return `its record ${index} is out of bounds`;
      const end = keyAt + words.getUint16(at + 6, true) + (isLeaf ? storedBytes(words, at) : 0);
      if (end > length) return `its record ${index} is out of bounds`;
      const size = (end - at + 1) & ~1;
      taken += size;
      squares += size * (2 * at + size);
    }
    const isFilled = start + taken === length && start * start + squares === length * length;
    return isFilled ? undefined : "its records overlap or leave a gap";
  }
}

/**
 * Whether the key at `a` comes before that at `b`. Neighbouring keys mostly have a long prefix in common, so they are
 * compared four bytes at a time. That reads up to three bytes beyond their ends.
 */
function isBefore(words: DataView, a: number, aLength: number, b: number, bLength: number): boolean {
  const length = Math.min(aLength, bLength);
  for (let at = 0; at < length; at += 4) {
    const difference = words.getInt32(a + at) ^ words.getInt32(b + at);
    if (difference === 0) continue;
    const first = at + (Math.clz32(difference) >> 3);
    if (first < length) return words.getUint8(a + first) < words.getUint8(b + first);
  }
  return aLength < bLength;
}

/** The bytes that the value of the node at `at` takes in its leaf. More than any page has if its flags are invalid. */
function storedBytes(words: DataView, at: number): number {
  const flags = words.getUint16(at + 4, true);
  const size = words.getUint32(at, true);
  if (flags === 0 || (flags === NodeFlag.table && size === TREE_BYTES)) return size;
  return flags === NodeFlag.overflow ? OVERFLOW_BYTES : words.byteLength;
}

/**
 * Parses a record of the free list: a count, followed by that many words. A positive word is the number of a free page;
 * a negative word is the length of a run of free pages, and is followed by the first of them; 0 is padding.
 * @returns the first page and the length of each run, alternately; or a description of the problem.
 */
export function parseFreeRuns(value: Buffer, lastPage: number): number[] | string {
  const words = Math.floor(value.length / 8);
  const count = words === 0 ? 0 : u64(value, 0);
  if (count > words - 1) return `is too short for its ${count} words: ${value.length} bytes`;
  const wordAt = (at: number) =>
    at < words ? value.readUInt32LE(at * 8) + value.readInt32LE(at * 8 + 4) * 2 ** 32 : 0;
  const runs: number[] = [];
  for (let at = 1; at <= count; at++) {
    const word = wordAt(at);
    const first = word >= 0 ? word : wordAt(++at);
    const length = word >= 0 ? 1 : -word;
    if (first === 0) continue;
    if (first < 2 || first + length - 1 > lastPage) return `has ${length} from ${first} on, of ${lastPage + 1}`;
    runs.push(first, length);
  }
  return runs;
}
