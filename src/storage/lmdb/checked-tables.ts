import { closeSync, openSync } from "node:fs";
import { equalBytes } from "../../base/bytes/bytes.ts";
import { fitted } from "../../base/system/memory-limit.ts";
import type { PlaceWrite } from "../journal/value-locations.ts";
import { corrupt, superseded } from "../tables/codec.ts";
import { areSameWrites, byKey, type RecordWrite } from "../tables/records.ts";
import { CheckedReader, type TableName } from "./checked-reader.ts";
import type { Change } from "./checked-tree.ts";
import { FreeList } from "./free-list.ts";
import { damaged, PageFile, type ReadingMode } from "./page-file.ts";
import { MAX_PAGES, META_BYTES, type Meta, parseMeta, readBytes } from "./page-format.ts";
import { COUNT_KEY } from "./record-count.ts";

const LOOKUPS: ReadingMode = { cacheBytes: fitted(8 << 20), isForWriting: false };
/** Scans and the checks of a commit go through the keys in order, so they need little more than one path of pages. */
const SCANS: ReadingMode = { cacheBytes: 256 << 10, isForWriting: false };
const COMMITS: ReadingMode = { cacheBytes: 256 << 10, isForWriting: true };

/** Stands for a value that is not encoded yet, and so may have any length. */
const ANY_VALUE = { length: Number.POSITIVE_INFINITY };

/**
 * Follows a store's data file from one version to the next, and checks the pages that each commit relies on. Every
 * method throws `ERR_STORAGE_CORRUPT` if it finds damage, and passes on file system errors.
 */
export class CheckedTables {
  readonly #descriptor: number;
  readonly #file: PageFile;
  /**
   * Reads the pages anew for each commit, since LMDB sees the file and not the cache. Its own small cache keeps a
   * write-back from evicting the pages that lookups need.
   */
  readonly #commitFile: PageFile;
  #freeList: FreeList;
  /** The content of the current meta page. */
  #metaBytes: Buffer;
  /** The writes to `machine` that {@link checkAhead} has checked, until that table changes. */
  #checked: readonly Change[] | undefined;
  /** Reads the current version, until the next call of `advance`. */
  reader: CheckedReader;

  /** Opens the data file, and reads its latest version. That takes time in proportion to the free list only. */
  constructor(file: string) {
    this.#descriptor = openSync(file, "r");
    try {
      const { meta, bytes } = latestMeta(this.#descriptor);
      this.#metaBytes = bytes;
      this.#freeList = new FreeList(this.#descriptor, meta);
      const version = this.#freeList.update(meta, () => {});
      this.#file = new PageFile(this.#descriptor, LOOKUPS, version);
      this.#commitFile = new PageFile(this.#descriptor, COMMITS, version);
      this.reader = new CheckedReader(this.#file);
      this.reader.checkTables();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** The number of the transaction that wrote the current version. */
  get version(): number {
    return this.#file.version.meta.transaction;
  }

  /** A writer calls this once; see `FreeList.checkDistinct`. A reader need not, so it can still rescue the records. */
  checkFreeList(): void {
    this.#freeList.checkDistinct();
  }

  /**
   * Moves on to the latest version. Call it after each write transaction.
   * @param committed the number of that transaction, if it is known to have changed something.
   */
  advance(committed?: number): void {
    const file = this.#file;
    const { pageSize, transaction } = file.version.meta;
    const { meta, bytes } =
      committed === undefined ? latestMeta(this.#descriptor) : metaPage(this.#descriptor, committed % 2, pageSize);
    if (committed !== undefined && meta.transaction !== committed) throw damaged(`it lacks transaction ${committed}`);
    if (meta.transaction === transaction) return;
    if (meta.transaction !== transaction + 1) {
      // Any page may have been reused.
      file.forgetAll();
      this.#freeList = new FreeList(this.#descriptor, meta);
    }
    file.version = this.#freeList.update(meta, (first, count) => file.forget(first, count));
    this.#metaBytes = bytes;
    this.reader = new CheckedReader(file);
  }

  /** Whether another writer has committed since the current version. Its first commit overwrites the other meta page. */
  isSuperseded(): boolean {
    const { number, pageSize, transaction } = this.#file.version.meta;
    return (parseMeta(metaBytes(this.#descriptor, 1 - number, pageSize))?.transaction ?? 0) > transaction;
  }

  /**
   * Checks the pages that these writes will change, as they are in the file now.
   * @param transaction the number of the write transaction, which has not changed anything yet.
   */
  checkBefore(transaction: number, writes: readonly RecordWrite[], places: readonly PlaceWrite[]): void {
    const { version } = this.#file;
    const { number, pageSize } = version.meta;
    if (transaction > version.meta.transaction + 1) throw superseded();
    const isCurrent =
      transaction === version.meta.transaction + 1 &&
      equalBytes(metaBytes(this.#descriptor, number, pageSize), this.#metaBytes);
    if (!isCurrent) throw corrupt("the tables on disk have changed since the store was opened");
    this.#freeList.check();
    const changes = new Map<TableName, Change[]>();
    const add = (table: TableName, change: Change) => changes.get(table)?.push(change) ?? changes.set(table, [change]);
    for (const write of writes) add(write.table, write);
    for (const { key, place } of places) add("places", { key, value: place && ANY_VALUE });
    if (changes.has("machine")) add("meta", { key: COUNT_KEY, value: ANY_VALUE });
    const machine = changes.get("machine");
    if (machine !== undefined) {
      if (areSameWrites(this.#checked, machine)) changes.delete("machine");
      this.#checked = undefined;
    }
    const reader = this.#freshReader();
    for (const [table, list] of changes) reader.checkChanges(table, list.sort(byKey));
  }

  /** Does the part of {@link checkBefore} that concerns the table `machine`, just before the transaction. */
  checkAhead(writes: readonly RecordWrite[]): void {
    const machine = writes.filter(({ table }) => table === "machine");
    this.#freshReader().checkChanges("machine", machine.toSorted(byKey));
    this.#checked = machine;
  }

  #freshReader(): CheckedReader {
    this.#commitFile.forgetAll();
    this.#commitFile.version = this.#file.version;
    return new CheckedReader(this.#commitFile);
  }

  /** Reads the current version, for as long as the caller keeps LMDB from reusing its pages. */
  freeze(): CheckedReader {
    const { meta, free } = this.#file.version;
    return new CheckedReader(new PageFile(this.#descriptor, SCANS, { meta, free: free.slice() }));
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

/** Reads the meta page of the later transaction. It tries again if another process was just writing that page. */
function latestMeta(descriptor: number): { meta: Meta; bytes: Buffer } {
  for (;;) {
    const first = metaPage(descriptor, 0, 0);
    const second = metaPage(descriptor, 1, first.meta.pageSize);
    const latest = second.meta.transaction > first.meta.transaction ? second : first;
    if (equalBytes(metaBytes(descriptor, latest.meta.number, first.meta.pageSize), latest.bytes)) return latest;
  }
}

function metaPage(descriptor: number, number: number, pageSize: number): { meta: Meta; bytes: Buffer } {
  const bytes = metaBytes(descriptor, number, pageSize);
  const meta = parseMeta(bytes);
  if (meta?.number !== number || meta.lastPage >= MAX_PAGES) throw damaged(`its meta page ${number} is broken`);
  return { meta, bytes };
}

function metaBytes(descriptor: number, number: number, pageSize: number): Buffer {
  return readBytes(descriptor, number * pageSize, META_BYTES, Buffer.allocUnsafe(META_BYTES));
}
