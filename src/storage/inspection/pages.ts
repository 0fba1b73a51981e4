import { closeSync, fstatSync, openSync } from "node:fs";
import { readBookmark } from "../files/bookmark.ts";
import { dataFile } from "../lmdb/lmdb-file.ts";
import {
  byBytes,
  byNumber,
  type KeyOrder,
  MAX_PAGES,
  META_BYTES,
  type Meta,
  NO_PAGE,
  PAGE_HEADER_BYTES,
  Page,
  type Position,
  parseFreeRuns,
  parseMeta,
  readBytes,
  type Tree,
  u64,
} from "../lmdb/page-format.ts";
import { OLDER_COPY_ADVICE } from "../watermark.ts";

/*
 * Validates the pages of an LMDB file. LMDB trusts its pages: a wrong number in one can make it read or write out of
 * bounds and crash the process. This code reads the pages as plain bytes, so a damaged page is harmless here. It
 * detects everything that could mislead LMDB: a page that does not match its position, keys that are out of order or
 * not between the separators above them, a page that is used twice, a page that is both in use and on the free list,
 * and meta pages that are not consecutive. It also detects a file that is older than the store's bookmark. It does not
 * check the content of the records.
 */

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
  const differing = (["flags", "version", "pageSize", "freeFlags", "mainFlags"] as const).filter(
    (field) => first[field] !== second[field],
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

/**
 * How many times to try reading both meta pages. A busy store commits a few thousand times a second, and reading them
 * takes microseconds.
 */
const MAX_ATTEMPTS = 1_000;

/** Reads both meta pages consistently, retrying if a writer changes the first one in between. */
function readMetas(descriptor: number): readonly [Meta | undefined, Meta | undefined] {
  let first = parseMeta(readBytes(descriptor, 0, META_BYTES));
  let second: Meta | undefined;
  for (let attempt = 0; first !== undefined && attempt < MAX_ATTEMPTS; attempt++) {
    second = parseMeta(readBytes(descriptor, first.pageSize, META_BYTES));
    const again = parseMeta(readBytes(descriptor, 0, META_BYTES));
    if (again?.transaction === first.transaction) break;
    first = again;
  }
  return [first, second];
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
    yield* this.#tree("the list of free pages", free, byNumber, (page, index) => {
      const value = this.#value(page, index);
      if (value !== undefined) lists.push({ key: u64(page.bytes, page.keyAt(index)), value });
    });
    const tables: { name: string; tree: Tree }[] = [];
    yield* this.#tree("the table of tables", main, byBytes, (page, index) => {
      const tree = page.tree(index);
      if (tree === undefined) this.#overflow(page, index);
      else tables.push({ name: `the table "${page.key(index).toString("latin1").replace(/\W+/g, "")}"`, tree });
    });
    for (const { name, tree } of tables) {
      if (tree.flags !== 0) this.#problem(`${name} has the flags ${tree.flags}`);
      yield* this.#tree(name, tree, byBytes, (page, index) => this.#overflow(page, index));
    }
    this.#checkFree(lists);
  }

  #problem(text: string): void {
    if (this.#problems.length < MAX_PROBLEMS) this.#problems.push(text);
  }

  /** Walks through a tree, and calls `visit` with each of its records. */
  *#tree(
    name: string,
    tree: Tree,
    order: KeyOrder,
    visit: (page: Page, index: number) => void,
  ): Generator<number, void> {
    if (tree.root === NO_PAGE) {
      if (tree.depth !== 0) this.#problem(`${name} is empty, but has a depth of ${tree.depth}`);
      return;
    }
    if (tree.depth < 1 || tree.depth > MAX_DEPTH) {
      this.#problem(`${name} has an impossible depth of ${tree.depth}`);
      return;
    }
    const waiting: (Position | undefined)[] = [undefined];
    while (waiting.length > 0) {
      const parent = waiting.pop();
      const page = this.#page(name, tree, parent, order);
      if (page === undefined) continue;
      if (page.isLeaf) for (let index = 0; index < page.count; index++) visit(page, index);
      else for (let index = page.count - 1; index >= 0; index--) waiting.push({ page, index, parent });
      if (++this.#done % 64 === 0) yield Math.min(1, this.#done / this.#expected);
    }
  }

  /** Reads the page below `parent`, or the root, and marks it as used. */
  #page(name: string, tree: Tree, parent: Position | undefined, order: KeyOrder): Page | undefined {
    const number = parent === undefined ? tree.root : parent.page.child(parent.index);
    if (!this.#use(name, number, 1)) return undefined;
    const { pageSize, transaction } = this.#meta;
    const page = Page.parse(readBytes(this.#descriptor, number * pageSize, pageSize), pageSize, number);
    const result =
      typeof page === "string"
        ? page
        : (page.problemWithOrder(order) ?? page.problemBelow(parent, tree, transaction, order) ?? page);
    if (typeof result !== "string") return result;
    this.#problem(`page ${number} of ${name} is broken: ${result}`);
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
  #overflow(page: Page, index: number): number | undefined {
    const overflow = page.overflow(index);
    if (overflow === undefined) return undefined;
    const { number, pages } = overflow;
    const name = `a record on page ${page.number}`;
    if (!this.#use(name, number, pages)) return undefined;
    const at = number * this.#meta.pageSize;
    if (page.fitsOverflow(index, overflow, readBytes(this.#descriptor, at, PAGE_HEADER_BYTES))) {
      return at + PAGE_HEADER_BYTES;
    }
    this.#problem(`page ${number}, with the value of ${name}, is broken: its header is wrong`);
    return undefined;
  }

  #value(page: Page, index: number): Buffer | undefined {
    const [from, length] = [page.valueAt(index), page.valueBytes(index)];
    if (page.overflow(index) === undefined) return page.bytes.subarray(from, from + length);
    const at = this.#overflow(page, index);
    return at === undefined ? undefined : readBytes(this.#descriptor, at, length);
  }

  #checkFree(lists: readonly FreeList[]): void {
    for (const { key, value } of lists) {
      if (key === 0) this.#problem("a list of free pages is of no transaction");
      const runs = parseFreeRuns(value, this.#meta.lastPage);
      if (typeof runs === "string") this.#problem(`list ${key} of free pages ${runs}`);
      else for (let at = 0; at < runs.length; at += 2) this.#checkFreePages(runs[at] ?? 0, runs[at + 1] ?? 0);
    }
  }

  #checkFreePages(first: number, count: number): void {
    const used = this.#used.subarray(first, first + count).indexOf(1);
    if (used !== -1) this.#problem(`page ${first + used} is in use, and listed as free`);
  }
}

interface FreeList {
  /** The transaction that freed the pages. */
  readonly key: number;
  readonly value: Buffer;
}
