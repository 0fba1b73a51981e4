import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { readBookmark } from "../files/bookmark.ts";
import { dataFile } from "../lmdb/lmdb-file.ts";
import {
  type Meta,
  NO_PAGE,
  PAGE_HEADER_BYTES,
  type Page,
  PageFlag,
  parseMeta,
  parsePage,
  type Tree,
  u64,
} from "../lmdb/page-format.ts";
import { OLDER_COPY_ADVICE } from "../watermark.ts";

/*
 * Validates the pages of an LMDB file. LMDB trusts its pages: a wrong number in one can make it read or write out of
 * bounds and crash the process. This code reads the pages as plain bytes, so a damaged page is harmless here. It
 * detects everything that could mislead LMDB: a page that does not match its position, a page that is used twice, a
 * page that is both in use and on the free list, and meta pages that are not consecutive. It also detects a file that
 * is older than the store's bookmark. It does not check the content of the records.
 */

/** No file can have this many pages. */
const MAX_PAGES = 2 ** 36;
/** No process can map this many bytes. */
const MAX_MAP_BYTES = 2 ** 47;
/** The maximum depth of a tree, which is also LMDB's limit. */
const MAX_DEPTH = 32;
const MAX_PROBLEMS = 20;

/** The file's last transaction, and the problems found in its pages. The list is empty if they are intact. */
export interface PagesReport {
  readonly transaction: number;
  readonly problems: readonly string[];
}

/**
 * Validates the pages of the store in the folder `path`. If the store may be written to concurrently, the result is
 * valid only if `transaction` is the same before and after; see {@link PagesReport}.
 * @param depth with `metas`, only the two meta pages are checked. With `ends`, the others are too if the file ends before
 * its last page: it was truncated, unless the missing pages are free ones, which LMDB need not write.
 * @yields the fraction of the work done, from 0 to 1, giving the caller a chance to pause.
 */
export function* checkPages(path: string, depth: "all" | "ends" | "metas"): Generator<number, PagesReport> {
  const bookmark = readBookmark(path);
  const descriptor = openSync(dataFile(path), "r");
  try {
    const problems: string[] = [];
    const meta = checkMetas(descriptor, problems);
    if (meta !== undefined && problems.length === 0) {
      const isShort = fstatSync(descriptor).size < (meta.lastPage + 1) * meta.pageSize;
      if (meta.transaction < bookmark.transaction) {
        problems.push(
          `the last transaction is ${meta.transaction}, but the store had reached ${bookmark.transaction}. ${OLDER_COPY_ADVICE}`,
        );
      } else if (depth === "all" || (depth === "ends" && isShort))
        yield* new PageWalk(descriptor, meta, problems).run();
    }
    return { transaction: meta?.transaction ?? 0, problems: problems.map((problem) => `data.mdb: ${problem}`) };
  } finally {
    closeSync(descriptor);
  }
}

/** Runs {@link checkPages} without a pause. */
export function checkPagesNow(path: string, depth: "ends" | "metas"): PagesReport {
  const walk = checkPages(path, depth);
  for (;;) {
    const step = walk.next();
    if (step.done) return step.value;
  }
}

/** Checks both meta pages. @returns the one with the later transaction, which is current. */
function checkMetas(descriptor: number, problems: string[]): Meta | undefined {
  const bytes = fstatSync(descriptor).size;
  const [first, second] = readMetas(descriptor);
  if (first === undefined || second === undefined) {
    problems.push("the meta pages are not those of an LMDB database");
    return undefined;
  }
  const meta = first.transaction > second.transaction ? first : second;
  // Transactions write the two pages alternately, so their numbers differ by one. In a new file both are 0.
  const [even, odd] = [first.transaction, second.transaction];
  const areConsecutive = (even === 0 && odd === 0) || (Math.abs(even - odd) === 1 && even % 2 === 0);
  if (!areConsecutive)
    problems.push(`the meta pages are of transactions ${even} and ${odd}, which are not consecutive`);
  const differing = (["number", "flags", "version", "pageSize", "freeFlags", "mainFlags"] as const).filter(
    (field) => field !== "number" && first[field] !== second[field],
  );
  if (differing.length > 0) problems.push(`the meta pages differ in ${differing.join(", ")}`);
  if (first.number !== 0 || second.number !== 1) problems.push("the meta pages have the wrong numbers");
  for (const { lastPage, mapBytes } of [first, second]) {
    if (lastPage >= MAX_PAGES || mapBytes > MAX_MAP_BYTES) {
      problems.push(`a meta page claims ${lastPage} pages and ${mapBytes} bytes, in a file of ${bytes}`);
    }
  }
  return meta;
}

const META_BYTES = 168;
/**
 * How many times to try reading both meta pages. A busy store commits a few thousand times a second, and reading them
 * takes microseconds.
 */
const MAX_ATTEMPTS = 1_000;

/** Reads both meta pages consistently, retrying if a writer changes the first one in between. */
function readMetas(descriptor: number): readonly [Meta | undefined, Meta | undefined] {
  let first = parseMeta(read(descriptor, 0, META_BYTES));
  let second: Meta | undefined;
  for (let attempt = 0; first !== undefined && attempt < MAX_ATTEMPTS; attempt++) {
    second = parseMeta(read(descriptor, first.pageSize, META_BYTES));
    const again = parseMeta(read(descriptor, 0, META_BYTES));
    if (again?.transaction === first.transaction) break;
    first = again;
  }
  return [first, second];
}

function read(descriptor: number, position: number, length: number): Buffer {
  const buffer = Buffer.alloc(length);
  const count = readSync(descriptor, buffer, 0, length, position);
  return buffer.subarray(0, count);
}

class PageWalk {
  readonly #descriptor: number;
  readonly #meta: Meta;
  readonly #problems: string[];
  /** Has a 1 for each page that is in use. */
  readonly #used: Uint8Array;
  readonly #expected: number;
  #done = 0;

  constructor(descriptor: number, meta: Meta, problems: string[]) {
    this.#descriptor = descriptor;
    this.#meta = meta;
    this.#problems = problems;
    const filePages = Math.floor(fstatSync(descriptor).size / meta.pageSize);
    this.#used = new Uint8Array(Math.min(filePages, meta.lastPage + 1));
    this.#used.fill(1, 0, 2);
    this.#expected = this.#used.length;
  }

  *run(): Generator<number, void> {
    const { free, main } = this.#meta;
    const lists: FreeList[] = [];
    yield* this.#tree("the list of free pages", free, (page, node) => {
      const value = this.#value(page, node);
      if (value !== undefined) lists.push({ key: u64(page.bytes, node.keyAt), value });
    });
    const tables: { name: string; tree: Tree }[] = [];
    yield* this.#tree("the table of tables", main, (page, node) => {
      if (node.tree !== undefined) {
        const name = page.bytes.toString("latin1", node.keyAt, node.keyAt + node.keyBytes).replace(/\W+/g, "");
        tables.push({ name: `the table "${name}"`, tree: node.tree });
      } else this.#value(page, node);
    });
    for (const { name, tree } of tables) yield* this.#tree(name, tree, (page, node) => this.#overflow(page, node));
    this.#checkFree(lists);
  }

  #problem(text: string): void {
    if (this.#problems.length < MAX_PROBLEMS) this.#problems.push(text);
  }

  /** Walks through a tree, and calls `visit` with each of its records. */
  *#tree(name: string, tree: Tree, visit: (page: Page, node: Page["nodes"][number]) => void): Generator<number, void> {
    if (tree.root === NO_PAGE) {
      if (tree.depth !== 0) this.#problem(`${name} is empty, but has a depth of ${tree.depth}`);
      return;
    }
    if (tree.depth < 1 || tree.depth > MAX_DEPTH) {
      this.#problem(`${name} has an impossible depth of ${tree.depth}`);
      return;
    }
    const waiting = [{ number: tree.root, level: 1 }];
    for (let at = waiting.pop(); at !== undefined; at = waiting.pop()) {
      const { number, level } = at;
      const page = this.#page(name, number, level === tree.depth ? PageFlag.leaf : PageFlag.branch);
      if (page === undefined) continue;
      if (level === tree.depth) for (const node of page.nodes) visit(page, node);
      else for (const { child } of [...page.nodes].reverse()) waiting.push({ number: child, level: level + 1 });
      if (++this.#done % 64 === 0) yield Math.min(1, this.#done / this.#expected);
    }
  }

  /** Reads a page of a tree, and marks it as used. */
  #page(name: string, number: number, kind: number): Page | undefined {
    if (!this.#use(name, number, 1)) return undefined;
    const { pageSize, transaction } = this.#meta;
    const bytes = read(this.#descriptor, number * pageSize, pageSize);
    const page = parsePage(bytes, kind);
    const isValid =
      typeof page !== "string" && page.number === number && page.flags === kind && page.transaction <= transaction;
    if (isValid) return page;
    const why = typeof page === "string" ? page : "its header is wrong";
    this.#problem(`page ${number} of ${name} is broken: ${why}`);
    return undefined;
  }

  #use(name: string, number: number, count: number): boolean {
    if (!(number >= 2 && count >= 1 && number + count <= this.#used.length)) {
      this.#problem(`${name} refers to ${count} pages from ${number} on, of ${this.#used.length}`);
      return false;
    }
    for (let page = number; page < number + count; page++) {
      if (this.#used[page] === 1) {
        this.#problem(`page ${page} of ${name} is used twice`);
        return false;
      }
      this.#used[page] = 1;
    }
    return true;
  }

  /**
   * Checks the overflow pages of a long value.
   * @returns the value's offset in the file, if it has overflow pages.
   */
  #overflow({ bytes }: Page, { overflow, valueBytes }: Page["nodes"][number]): number | undefined {
    if (overflow === undefined) return undefined;
    const { number, transaction, pages } = overflow;
    const { pageSize } = this.#meta;
    const name = `a record on page ${u64(bytes, 0)}`;
    if (!this.#use(name, number, pages)) return undefined;
    const header = read(this.#descriptor, number * pageSize, PAGE_HEADER_BYTES);
    const isValid =
      u64(header, 0) === number &&
      u64(header, 8) <= this.#meta.transaction &&
      transaction <= this.#meta.transaction &&
      header.readUInt16LE(18) === PageFlag.overflow &&
      header.readUInt32LE(20) === pages &&
      PAGE_HEADER_BYTES + valueBytes <= pages * pageSize;
    if (!isValid) {
      this.#problem(`page ${number}, with the value of ${name}, is broken: its header is wrong`);
      return undefined;
    }
    return number * pageSize + PAGE_HEADER_BYTES;
  }

  #value(page: Page, node: Page["nodes"][number]): Buffer | undefined {
    if (node.overflow === undefined) return page.bytes.subarray(node.valueAt, node.valueAt + node.valueBytes);
    const at = this.#overflow(page, node);
    return at === undefined ? undefined : read(this.#descriptor, at, node.valueBytes);
  }

  /**
   * Checks the free lists. A list is a count followed by that many words. A positive word is the number of a free page;
   * a negative word is the length of a run of free pages, and is followed by the first of them; 0 is padding.
   */
  #checkFree(lists: readonly FreeList[]): void {
    let before = 0;
    for (const { key, value } of lists) {
      if (!(key > before)) this.#problem(`the lists of free pages are out of order: ${key} after ${before}`);
      before = key;
      const words = Math.floor(value.byteLength / 8);
      const count = words === 0 ? 0 : u64(value, 0);
      if (count > words - 1) {
        this.#problem(`list ${key} of free pages is too short for its ${count} words: ${value.byteLength} bytes`);
        continue;
      }
      for (let at = 1; at <= count; at++) {
        const word = i64(value, at * 8);
        const first = word >= 0 ? word : ++at < words ? i64(value, at * 8) : 0;
        if (first !== 0) this.#checkFreePages(key, first, word >= 0 ? 1 : -word);
      }
    }
  }

  #checkFreePages(key: number, first: number, count: number): void {
    if (!(first >= 2 && first + count - 1 <= this.#meta.lastPage)) {
      this.#problem(`list ${key} of free pages has ${count} from ${first} on, of ${this.#meta.lastPage + 1}`);
      return;
    }
    for (let page = first; page < Math.min(first + count, this.#used.length); page++) {
      if (this.#used[page] !== 1) continue;
      this.#problem(`page ${page} is in use, and listed as free`);
      return;
    }
  }
}

interface FreeList {
  /** The transaction that freed the pages. */
  readonly key: number;
  readonly value: Buffer;
}

function i64(bytes: Buffer, at: number): number {
  return Number(bytes.readBigInt64LE(at));
}
