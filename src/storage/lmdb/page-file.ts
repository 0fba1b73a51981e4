import type { RaftError } from "../../base/errors/errors.ts";
import { corrupt } from "../tables/codec.ts";
import {
  type KeyOrder,
  type Meta,
  PAGE_HEADER_BYTES,
  Page,
  type Position,
  readBytes,
  type Tree,
} from "./page-format.ts";

/** The error for damage in LMDB's file. */
export function damaged(problem: string): RaftError {
  return corrupt(`the database is damaged in data.mdb: ${problem}`);
}

/** A tree as of one transaction. */
export interface NamedTree extends Tree {
  /** For error messages, such as `the table "log"`. */
  readonly name: string;
  readonly order: KeyOrder;
}

const header = Buffer.alloc(PAGE_HEADER_BYTES);

/** A page in the cache. */
interface Entry {
  readonly page: Page;
  readonly tree: string;
  /** Whether the page was used again since it was read, or since `trim` last spared it. */
  isUsed: boolean;
  /** The branch and the node below which it has passed its check. */
  branch: Page | undefined;
  node: number;
}

/** One version of the file. */
export interface Version {
  readonly meta: Meta;
  /** Has a 1 for each page that is free in this version. */
  readonly free: Uint8Array;
}

/** How a {@link PageFile} reads. */
export interface ReadingMode {
  /** How many bytes of checked pages to keep in memory. */
  readonly cacheBytes: number;
  /** Whether LMDB will rely on the pages. Then each branch gets a {@link PageFile.checkOrder}. */
  readonly isForWriting: boolean;
}

/**
 * Reads the pages of one version of an LMDB file, and refuses those that do not belong where they are found. Every
 * method throws `ERR_STORAGE_CORRUPT` for them.
 *
 * A damaged page number often leads to an older copy of the right page, which is flawless in itself. Such a copy is on
 * the free list, so a page is refused if it is listed there.
 */
export class PageFile {
  readonly #descriptor: number;
  readonly #mode: ReadingMode;
  /** Parsed pages. LMDB does not change a page before it has freed it. */
  readonly #cache = new Map<number, Entry>();
  /** The memory of pages that have left the cache. Allocating it anew would cost more than reading a page. */
  readonly #spare: Buffer[] = [];
  /** The version that is read. Before you change it, forget the pages that were freed. */
  version: Version;

  constructor(descriptor: number, mode: ReadingMode, version: Version) {
    this.#descriptor = descriptor;
    this.#mode = mode;
    this.version = version;
  }

  /** Reads the page below `parent`, or the root. */
  page(tree: NamedTree, parent: Position | undefined): Page {
    const number = parent === undefined ? tree.root : parent.page.child(parent.index);
    let entry = this.#cache.get(number);
    if (entry === undefined) entry = this.#load(tree, number);
    else entry.isUsed = true;
    if (parent !== undefined && entry.branch === parent.page && entry.node === parent.index) return entry.page;
    const problem =
      entry.tree === tree.name
        ? entry.page.problemBelow(parent, tree, this.version.meta.transaction, tree.order)
        : `it belongs to ${entry.tree}`;
    if (problem !== undefined) throw broken(tree, number, problem);
    entry.branch = parent?.page;
    entry.node = parent?.index ?? 0;
    return entry.page;
  }

  /** Reads the value of a leaf's node, or its first `maxBytes`. A short value is a view of the cached page. */
  value(tree: NamedTree, page: Page, index: number, maxBytes = Number.POSITIVE_INFINITY): Buffer {
    const length = Math.min(maxBytes, page.valueBytes(index));
    const overflow = page.overflow(index);
    if (overflow === undefined) return page.bytes.subarray(page.valueAt(index), page.valueAt(index) + length);
    const { number, pages } = overflow;
    this.#checkInUse(tree, number, pages);
    const at = number * this.version.meta.pageSize;
    if (!page.fitsOverflow(index, overflow, readBytes(this.#descriptor, at, PAGE_HEADER_BYTES, header))) {
      throw broken(tree, number, "its header is wrong");
    }
    const value = readBytes(this.#descriptor, at + PAGE_HEADER_BYTES, length);
    if (value.length < length) throw broken(tree, number, "it is truncated");
    return value;
  }

  /**
   * Checks that the keys of a page ascend, as LMDB needs it to insert, remove or move a key. A search needs no such
   * check, since a key that misleads it ends up beside its result.
   */
  checkOrder(tree: NamedTree, page: Page): void {
    const problem = page.problemWithOrder(tree.order);
    if (problem !== undefined) throw broken(tree, page.number, problem);
  }

  /** Removes pages from the cache, since they were freed. They must not be in use any more. */
  forget(first: number, count: number): void {
    for (let number = first; number < first + count; number++) {
      const entry = this.#cache.get(number);
      if (entry === undefined) continue;
      this.#cache.delete(number);
      this.#spare.push(entry.page.bytes);
    }
  }

  /** Empties the cache, so that each page is read from the file again. No earlier page may be used afterwards. */
  forgetAll(): void {
    for (const { page } of this.#cache.values()) this.#spare.push(page.bytes);
    this.#cache.clear();
  }

  /**
   * Frees a quarter of the cache if it is full. Pages in frequent use, such as branches, get a second chance. No page
   * that was read earlier may be used afterwards.
   */
  trim(): void {
    const cache = this.#cache;
    const capacity = this.#mode.cacheBytes / this.version.meta.pageSize;
    if (cache.size < capacity) return;
    for (const [number, entry] of cache) {
      cache.delete(number);
      if (entry.isUsed) cache.set(number, entry);
      else this.#spare.push(entry.page.bytes);
      entry.isUsed = false;
      if (cache.size <= 0.75 * capacity) return;
    }
  }

  #load(tree: NamedTree, number: number): Entry {
    this.#checkInUse(tree, number, 1);
    const { pageSize } = this.version.meta;
    const { cacheBytes, isForWriting } = this.#mode;
    const bytes = readBytes(this.#descriptor, number * pageSize, pageSize, this.#spare.pop());
    const page = Page.parse(bytes, pageSize, number);
    if (typeof page === "string") throw broken(tree, number, page);
    if (isForWriting && !page.isLeaf) this.checkOrder(tree, page);
    // One long scan must not grow the cache without bounds. Its pages may be in use, so their memory is not reused.
    if (this.#cache.size * pageSize > 2 * cacheBytes) this.#cache.clear();
    const entry = { page, tree: tree.name, isUsed: false, branch: undefined, node: 0 };
    this.#cache.set(number, entry);
    return entry;
  }

  #checkInUse(tree: NamedTree, first: number, count: number): void {
    const { meta, free } = this.version;
    const { lastPage } = meta;
    if (first < 2 || first + count - 1 > lastPage) {
      throw damaged(`${tree.name} refers to ${count} pages from ${first} on, of ${lastPage + 1}`);
    }
    for (let number = first; number < first + count; number++) {
      if (free[number] === 1) throw broken(tree, number, "it is listed as free");
    }
  }
}

function broken({ name }: NamedTree, number: number, problem: string): RaftError {
  return damaged(`page ${number} of ${name} is broken: ${problem}`);
}
