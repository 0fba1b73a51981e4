import { invariant } from "../../base/errors/errors.ts";
import { BATCH_HEADER_BYTES, batchHeader } from "../../raft/entry.ts";
import { placeKey, type ValueLocation } from "../journal/value-locations.ts";
import { isIntact, isIntactInPlace } from "../tables/codec.ts";
import {
  type KeyedRecord,
  type KeyRange,
  type NumberedTable,
  RANGE_READ_BYTES,
  type ReadableRecords,
  type Table,
} from "../tables/records.ts";
import { type Change, CheckedTree, type RecordCheck } from "./checked-tree.ts";
import { decodePlace } from "./lmdb-tables.ts";
import { keyBytes, keyText, transientKeyBytes } from "./machine-keys.ts";
import { orderedBytes, orderedNumber } from "./ordered-keys.ts";
import { damaged, type NamedTree, type PageFile, type Version } from "./page-file.ts";
import { byBytes, NO_PAGE, type Page, type Position, type TableTree } from "./page-format.ts";

export type TableName = Table | "places";

/** The key of each table in the table of tables, and its name in error messages. */
const TABLES = {
  log: named("log"),
  machine: named("machine"),
  meta: named("meta"),
  places: named("places"),
  snapshot: named("snapshot"),
  terms: named("terms"),
};

function named(table: TableName) {
  return { key: Buffer.from(`${table}\0`), name: `the table "${table}"` };
}

const outdated = () => "a reader is used after a commit, which may have freed its pages";

const NO_KEY = Buffer.alloc(0);
const EMPTY = { flags: 0, depth: 0, entries: 0, root: NO_PAGE };

/**
 * Reads one version of a store's tables. LMDB trusts its pages, so one flipped bit can make it miss a key or find an
 * outdated record: after one, lmdb reported 6 of 2,000 keys as absent, without an error. This class reads the file
 * itself, and checks each page on the way; see page-file.ts and checked-tree.ts. Every method throws
 * `ERR_STORAGE_CORRUPT` if it finds damage, and passes on file system errors.
 */
export class CheckedReader implements ReadableRecords {
  readonly #file: PageFile;
  readonly #version: Version;
  /** The tables that were used so far. A commit that no read follows thus reads the table of tables only once. */
  readonly #trees = new Map<TableName, CheckedTree>();

  /** @param file must stay at its version while this reader is in use. */
  constructor(file: PageFile) {
    this.#file = file;
    this.#version = file.version;
  }

  get(table: Table, key: string | number): Uint8Array | undefined {
    const tree = this.#tree(table);
    const record = tree.find(bytesOf(table, key));
    // Allocating memory for each value of the state would cost more than the read, so those come from Node's pool.
    return record && tree.value(record, table === "machine" ? Buffer.allocUnsafe : Buffer.allocUnsafeSlow);
  }

  floor(table: NumberedTable, key: number): number | undefined {
    const tree = this.#tree(table);
    let found: number | undefined;
    // The smallest key that is greater than `key` has one more byte.
    tree.descend(NO_KEY, Buffer.concat([bytesOf(table, key), Buffer.of(0)]), (record) => {
      tree.verify(record);
      found = numberAt(record);
      return false;
    });
    return found;
  }

  keysFrom(table: NumberedTable, key: number, limit = Number.POSITIVE_INFINITY): number[] {
    return this.#keys(table, bytesOf(table, key), undefined, limit, numberAt);
  }

  machineKeys({ from, to, limit }: KeyRange): string[] {
    return this.#keys("machine", keyBytes(from), keyBytes(to), limit, textAt);
  }

  page({ from, to, limit, reverse }: KeyRange): KeyedRecord[] {
    const tree = this.#tree("machine");
    const records: KeyedRecord[] = [];
    if (limit < 1) return records;
    let bytes = 0;
    const visit = (record: Position) => {
      const value = tree.value(record, Buffer.allocUnsafe);
      bytes += value.length;
      return records.push({ key: textAt(record), value }) < limit && bytes < RANGE_READ_BYTES;
    };
    if (reverse) tree.descend(keyBytes(from), keyBytes(to), visit);
    else tree.ascend(keyBytes(from), keyBytes(to), visit);
    return records;
  }

  /** See `CheckedTree.leafEnd`, for the table `machine`. */
  leafEnd(key: string): string | undefined {
    const end = this.#tree("machine").leafEnd(transientKeyBytes(key));
    return end && keyText(end);
  }

  /** Reads the whole table `places`. */
  places(): [key: number, place: ValueLocation][] {
    const tree = this.#tree("places");
    return this.#keys("places", NO_KEY, undefined, Number.POSITIVE_INFINITY, (record) => {
      const key = numberAt(record);
      return [key, decodePlace(key, tree.value(record, Buffer.allocUnsafe))];
    });
  }

  /** Like {@link keysFrom}, but goes on past a damaged value. The caller must read and check each record. */
  uncheckedKeysFrom(table: NumberedTable, key: number, limit = Number.POSITIVE_INFINITY): number[] {
    const keys: number[] = [];
    this.#tree(table).ascend(bytesOf(table, key), undefined, (record) => keys.push(numberAt(record)) < limit);
    return keys;
  }

  /** Counts the records of `machine` in a range, without checking their values. */
  count(from: string, to: string): number {
    let count = 0;
    this.#tree("machine").ascend(keyBytes(from), keyBytes(to), () => {
      count++;
      return true;
    });
    return count;
  }

  /** The approximate number of records in a table. */
  size(table: Table): number {
    return treeIn(this.#file, table).entries;
  }

  /** Checks that no table has a damaged name or root. */
  checkTables(): void {
    for (const table of Object.keys(TABLES)) this.#tree(table as TableName);
  }

  /** Checks the pages of a table that LMDB relies on when it makes these changes; see `CheckedTree.checkChanges`. */
  checkChanges(table: TableName, changes: readonly Change[]): void {
    this.#tree(table).checkChanges(changes, (key) => bytesOf(table, key));
  }

  #tree(table: TableName): CheckedTree {
    invariant(this.#file.version === this.#version, outdated);
    return this.#trees.getOrInsertComputed(table, () => {
      const check: RecordCheck = table === "log" ? (record, log) => this.#isBatch(record, log) : CHECKS[table];
      return new CheckedTree(this.#file, treeIn(this.#file, table), check);
    });
  }

  #keys<Key>(
    table: TableName,
    from: Buffer,
    to: Buffer | undefined,
    limit: number,
    read: (record: Position) => Key,
  ): Key[] {
    const tree = this.#tree(table);
    const keys: Key[] = [];
    if (limit < 1) return keys;
    tree.ascend(from, to, (record) => {
      tree.verify(record);
      return keys.push(read(record)) < limit;
    });
    return keys;
  }

  /** The reader of the log notices a missing batch, unless the only one gets a lower key, and then looks unused. */
  #isBatch(record: Position, log: CheckedTree): boolean {
    const key = orderedNumber(keyAt(record));
    if (key === undefined) return false;
    const valueBytes = record.page.valueBytes(record.index);
    if (valueBytes === 0) return this.#tree("places").has(bytesOf("places", placeKey("log", key)));
    const header = batchHeader(log.view(record, BATCH_HEADER_BYTES));
    return header?.byteLength === valueBytes && header.firstIndex <= key;
  }
}

const CHECKS: Readonly<Record<Exclude<TableName, "log">, RecordCheck>> = {
  meta: (record, tree) => isIntact("meta", keyAt(record).toString("latin1"), tree.view(record)),
  places: numberedCheck("places"),
  terms: numberedCheck("terms"),
  machine(record, tree) {
    const { page, index } = record;
    const isShort = page.overflow(index) === undefined;
    if (isShort && isIntactInPlace(page.bytes, page.keyAt(index), page.valueAt(index), page.valueBytes(index))) {
      return true;
    }
    // The value is on other pages, or the key has surrogates, which are not stored as UTF-8.
    const key = textAt(record);
    // Invalid bytes can decode to the key that they were before the damage.
    return page.compare(index, keyBytes(key)) === 0 && isIntact("machine", key, tree.view(record));
  },
  // The keys of a snapshot's chunks are consecutive, so their reader notices a missing one.
  snapshot: (record) => orderedNumber(keyAt(record)) !== undefined,
};

function numberedCheck(table: "places" | "terms"): RecordCheck {
  return (record, tree) => {
    const key = orderedNumber(keyAt(record));
    return key !== undefined && isIntact(table, key, tree.view(record));
  };
}

/** The bytes of a key. Those of `machine` are valid only until the next call. */
function bytesOf(table: TableName, key: string | number): Buffer {
  return table === "machine" ? transientKeyBytes(String(key)) : orderedBytes(key);
}

function keyAt({ page, index }: Position): Buffer {
  return page.key(index);
}

function numberAt(record: Position): number {
  const key = orderedNumber(keyAt(record));
  if (key === undefined) throw damaged(`key ${record.index} on page ${record.page.number} is not a number`);
  return key;
}

/** No key contains a lone surrogate, and a checksum cannot tell one from U+FFFD, which is one bit away. */
function textAt(record: Position): string {
  const key = keyText(keyAt(record));
  if (/\p{Surrogate}/u.test(key)) throw damaged(`the key ${JSON.stringify(key)} contains a lone surrogate`);
  return key;
}

/** Finds a table in the table of tables, which fits in one page. A table that was never created is empty. */
function treeIn(file: PageFile, table: TableName): NamedTree & TableTree {
  const { main, transaction } = file.version.meta;
  const { flags, depth, root } = main;
  const tables = { flags, depth, root, name: "the table of tables", order: byBytes };
  const page = root === NO_PAGE ? undefined : file.page(tables, undefined);
  // Every transaction rewrites this page, so an older one is a stale copy.
  if ((page?.transaction ?? 0) !== transaction || page?.isLeaf === false || flags !== 0) {
    throw damaged(`${tables.name} is not that of transaction ${transaction}`);
  }
  if (page !== undefined) file.checkOrder(tables, page);
  const { key, name } = TABLES[table];
  const tree = page === undefined ? EMPTY : entryOf(page, key);
  if (tree?.flags !== 0 || (tree.root === NO_PAGE) !== (tree.depth === 0)) throw damaged(`${name} is broken`);
  return { flags: 0, depth: tree.depth, entries: tree.entries, root: tree.root, name, order: byBytes };
}

function entryOf(page: Page, key: Buffer) {
  const index = indexIn(page, key);
  if (index !== undefined) return page.tree(index);
  // A later version may have more tables, but an unknown one in place of a missing one has a damaged name.
  const known = Object.values(TABLES).filter((table) => indexIn(page, table.key) !== undefined);
  return known.length === page.count ? EMPTY : undefined;
}

function indexIn(page: Page, key: Buffer): number | undefined {
  for (let index = 0; index < page.count; index++) if (page.compare(index, key) === 0) return index;
  return undefined;
}
