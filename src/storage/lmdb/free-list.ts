import { equalBytes } from "../../base/bytes/bytes.ts";
import { invariant } from "../../base/errors/errors.ts";
import { damaged, type NamedTree, PageFile, type Version } from "./page-file.ts";
import {
  byNumber,
  type Meta,
  NO_PAGE,
  PAGE_HEADER_BYTES,
  type Page,
  type Position,
  parseFreeRuns,
  readBytes,
  u64,
} from "./page-format.ts";

const MODE = { cacheBytes: Number.POSITIVE_INFINITY, isForWriting: true };
const NONE = new Uint8Array();
/** The most pages that a list may take to be checked in full before each commit. */
const SHORT_PAGES = 32;

/** What a page of the free list's tree, or a value on overflow pages, contributes. */
interface Part {
  /** The first page and the length of each run of free pages, alternately. */
  readonly runs: readonly (readonly number[])[];
  /** The page numbers of the parts below it. */
  readonly below: readonly number[];
  /** Its bytes in the file. Comparing them, instead of a checksum, saves 3 % of a small commit. */
  readonly bytes: Buffer;
}

/**
 * Follows LMDB's list of free pages from one transaction to the next. Only the parts that have changed are read: a
 * page that is in use in two consecutive versions is the same in both.
 *
 * If the list came to name a live page unnoticed, LMDB could use that page twice in one transaction, and leave a valid
 * tree that lacks records. So a short list is compared with the file before each commit. After many deletions that would
 * cost more than the commit, and which parts LMDB will load cannot be foreseen. It replaces all that it loads, though,
 * and leaves their pages intact, so those of a long list are compared afterwards.
 */
export class FreeList {
  /** Holds the pages among the parts. */
  readonly #file: PageFile;
  readonly #descriptor: number;
  #scratch = Buffer.alloc(0);
  #parts = new Map<number, Part>();
  #free = new Uint8Array();
  /** Whether the commit in progress relies on parts that were not checked. */
  #isUnchecked = false;

  constructor(descriptor: number, meta: Meta) {
    this.#descriptor = descriptor;
    this.#file = new PageFile(descriptor, MODE, { meta, free: NONE });
  }

  /**
   * Reads the list as of `meta`, which must be the first version that is read, or follow the last one.
   * @param onFreed called with each run of pages that this transaction has freed.
   * @returns that version. The next call may change its `free`.
   * @throws RaftError `ERR_STORAGE_CORRUPT`.
   */
  update(meta: Meta, onFreed: (first: number, count: number) => void): Version {
    const file = this.#file;
    const last = file.version.meta;
    invariant(
      meta.transaction === last.transaction || meta.transaction === last.transaction + 1,
      () => `the free list of transaction ${meta.transaction} is read after that of ${last.transaction}`,
    );
    file.version = { meta, free: NONE };
    const { flags, depth, root } = meta.free;
    const tree: NamedTree = { flags, depth, root, name: "the list of free pages", order: byNumber };
    const before = this.#parts;
    const parts = new Map<number, Part>();

    const keep = (number: number): boolean => {
      const part = before.get(number);
      if (part === undefined) return false;
      parts.set(number, part);
      for (const below of part.below) keep(below);
      return true;
    };
    const runsOf = (page: Page, index: number): number[] => {
      const runs = parseFreeRuns(file.value(tree, page, index), meta.lastPage);
      if (typeof runs === "string") throw damaged(`a list of free pages ${runs}`);
      if (u64(page.bytes, page.keyAt(index)) === meta.transaction) forEachRun(runs, onFreed);
      return runs;
    };
    const overflowPart = (page: Page, index: number, number: number): Part => {
      const runs = [runsOf(page, index)];
      const byteLength = PAGE_HEADER_BYTES + page.valueBytes(index);
      return { runs, below: [], bytes: readBytes(this.#descriptor, number * meta.pageSize, byteLength) };
    };
    const read = (parent: Position | undefined): void => {
      const page = file.page(tree, parent);
      file.checkOrder(tree, page);
      // Every transaction adds to the list, so an older root is a stale copy.
      if (parent === undefined && page.transaction !== meta.transaction) throw damaged(`${tree.name} is outdated`);
      const runs: number[][] = [];
      const below: number[] = [];
      for (let index = 0; index < page.count; index++) {
        const number = page.isLeaf ? page.overflow(index)?.number : page.child(index);
        if (number === undefined) runs.push(runsOf(page, index));
        else below.push(number);
        if (number === undefined || keep(number)) continue;
        if (page.isLeaf) parts.set(number, overflowPart(page, index, number));
        else read({ page, index, parent });
      }
      parts.set(page.number, { runs, below, bytes: page.bytes });
    };
    if (tree.root !== NO_PAGE) read(undefined);

    if (this.#free.length <= meta.lastPage) {
      // It grows by a quarter more than it must, so that a growing file rarely causes a copy.
      const larger = new Uint8Array(Math.ceil(1.25 * (meta.lastPage + 1)));
      larger.set(this.#free);
      this.#free = larger;
    }
    for (const [number, part] of before) {
      if (parts.has(number)) continue;
      if (this.#isUnchecked) this.#compare(number, part);
      this.#mark(part, 0);
      file.forget(number, 1);
    }
    for (const [number, part] of parts) if (!before.has(number)) this.#mark(part, 1);
    this.#parts = parts;
    this.#isUnchecked = false;
    return { meta, free: this.#free };
  }

  /**
   * Checks that the list names no page twice, and none of its own. LMDB would hand out such a page twice, and abort the
   * process. Call this before the first commit; after it, `check` notices any damage.
   * @throws RaftError `ERR_STORAGE_CORRUPT`.
   */
  checkDistinct(): void {
    const { pageSize } = this.#file.version.meta;
    const seen = new Uint8Array(this.#free.length);
    const see = (first: number, count: number) => {
      for (let page = first; page < first + count; page++) {
        if (seen[page] === 1) throw damaged(`the list of free pages has page ${page} twice`);
        seen[page] = 1;
      }
    };
    for (const [number, { runs, bytes }] of this.#parts) {
      see(number, Math.ceil(bytes.length / pageSize));
      for (const list of runs) forEachRun(list, see);
    }
  }

  /**
   * Call this before a commit. It checks that a short list is still in the file as it was read, and leaves a long one
   * to the next `update`.
   * @throws RaftError `ERR_STORAGE_CORRUPT`.
   */
  check(): void {
    const { pageSize } = this.#file.version.meta;
    let pages = 0;
    for (const { bytes } of this.#parts.values()) pages += Math.ceil(bytes.length / pageSize);
    this.#isUnchecked = pages > SHORT_PAGES;
    if (!this.#isUnchecked) for (const [number, part] of this.#parts) this.#compare(number, part);
  }

  #compare(number: number, { bytes }: Part): void {
    if (this.#scratch.length < bytes.length) this.#scratch = Buffer.alloc(bytes.length);
    const buffer = this.#scratch.subarray(0, bytes.length);
    const at = number * this.#file.version.meta.pageSize;
    if (equalBytes(readBytes(this.#descriptor, at, bytes.length, buffer), bytes)) return;
    throw damaged(`page ${number} of the list of free pages has changed since it was read`);
  }

  #mark({ runs }: Part, value: 0 | 1): void {
    const free = this.#free;
    for (const list of runs) {
      forEachRun(list, (first, count) => {
        if (count === 1) free[first] = value;
        else free.fill(value, first, first + count);
      });
    }
  }
}

function forEachRun(runs: readonly number[], visit: (first: number, count: number) => void): void {
  for (let at = 0; at < runs.length; at += 2) visit(runs[at] as number, runs[at + 1] as number);
}
