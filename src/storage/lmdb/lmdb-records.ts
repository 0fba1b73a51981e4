import { invariant, RaftError } from "../../base/errors/errors.ts";
import { platform } from "../../base/system/platform.ts";
import type { BookmarkWriter } from "../files/bookmark.ts";
import { markDivergedSync } from "../files/divergence.ts";
import { diskFullError } from "../files/free-space.ts";
import { inheritOwner } from "../files/owner.ts";
import { syncFile } from "../files/sync.ts";
import type { Gate } from "../gate.ts";
import type { PlaceWrite, ValueLocation } from "../journal/value-locations.ts";
import type { Durability } from "../store.ts";
import { corrupt } from "../tables/codec.ts";
import type { FrozenTable, Records, RecordWrite } from "../tables/records.ts";
import { CheckedTables } from "./checked-tables.ts";
import { dataFile } from "./lmdb-file.ts";
import { encodePlace, type Tables } from "./lmdb-tables.ts";
import { LmdbWriter } from "./lmdb-writer.ts";
import { loadLmdb } from "./load-lmdb.ts";
import { transientKeyBytes } from "./machine-keys.ts";
import { PAGE_BYTES } from "./page-format.ts";
import { keepCount } from "./record-count.ts";

/**
 * How much of the free list LMDB has in memory, in entries, each of which is a page or a run of pages. Each commit goes
 * through all of them, in worse than linear time: with lmdb's defaults, 50,000 and 75,000, that can take 300 ms. The
 * others stay in the file, and are loaded as these are used up.
 */
const FREE_LIST_LIMITS = {
  /** The search for a run of pages gives up at this length. With much less, files with long values keep growing. */
  maxFreeSpaceToLoad: 4_000,
  /** A longer list is dropped after its commit. The next one begins with the pages that were freed last. */
  maxFreeSpaceToRetain: 300,
};

/** The LMDB errors that mean its file is damaged: page not found, corrupted, version mismatch, invalid. */
const BROKEN_FILE = new Set<unknown>([-30797, -30796, -30794, -30793]);
/** LMDB reports an inconsistent free list as a bad transaction, and names the list in the message. */
const BAD_TRANSACTION = -30782;

/**
 * Turns an error of LMDB into `ERR_STORAGE_CORRUPT` if it means that the file is damaged. Undefined for other errors.
 */
export function brokenFile(error: unknown): RaftError | undefined {
  if (!(error instanceof Error && "code" in error)) return undefined;
  const isFreeList = error.code === BAD_TRANSACTION && error.message.includes("freelist");
  if (!isFreeList && !BROKEN_FILE.has(error.code)) return undefined;
  return corrupt(`the database is damaged in data.mdb: ${error.message}`, error);
}

/** Makes a native call. Errors that mean a damaged file become `ERR_STORAGE_CORRUPT`. */
export function withBrokenFile<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw brokenFile(error) ?? error;
  }
}

/** Which LMDB environment to open, and how; see `LmdbStoreOptions`. */
export interface EnvironmentOptions {
  readonly path: string;
  readonly durability: Durability;
  readonly gate: Gate;
  /** Advanced after each commit. The caller closes it. */
  readonly bookmark?: BookmarkWriter;
  readonly isSoleWriter?: boolean | undefined;
}

/** The tables in LMDB, without the journal. Values that are in value files are empty here. */
export interface TableRecords extends Records {
  /** @param places changes of the table `places`, made in the same transaction. */
  commit(writes: readonly RecordWrite[], places?: readonly PlaceWrite[]): void;
  prepare(writes: readonly RecordWrite[]): void;
  /** Every incarnation commits to the tables when it opens them. Always false with `isSoleWriter`. */
  isSuperseded(): boolean;
  /** Reads the whole table `places`. */
  places(): [key: number, place: ValueLocation][];
  /**
   * Whether any read transaction is open, in this process or another. It may see an older version of the tables. Frozen
   * tables do not count, since they read nothing from value files.
   */
  hasReaders(): boolean;
  /** See `Tree.leafEnd` in buffer/change-buffer.ts. */
  leafEnd(key: string): string | undefined;
}

/**
 * Opens the tables in LMDB, or creates them. They may lack writes that are still in the journal; see `openJournaled`.
 */
export async function openEnvironment(options: EnvironmentOptions): Promise<TableRecords> {
  const { path, durability, gate } = options;
  const lmdb = await loadLmdb();
  const settings = {
    path,
    // A commit becomes visible only when it is durable. This also keeps lmdb from adding an exit listener.
    overlappingSync: false,
    noSync: durability === "process",
    ...FREE_LIST_LIMITS,
    ...(durability === "disk" && { pageSize: PAGE_BYTES }),
  };
  const writer = withBrokenFile(() => new LmdbWriter(lmdb, settings, gate));
  const transact: LmdbWriter["transact"] = (action) => {
    const result = withBrokenFile(() => writer.transact(action));
    // LMDB flushes a transaction's pages, but only writes its meta page with O_DSYNC.
    if (durability === "disk" && !platform.hasDurableDsync) gate.run(() => syncFile(dataFile(path)));
    return result;
  };
  let checked: CheckedTables | undefined;
  try {
    inheritOwner(dataFile(path));
    // This precedes the first transaction, which would create an empty table in place of one whose name is damaged.
    checked = new CheckedTables(dataFile(path));
    checked.checkFreeList();
    transact(() => {});
    checked.advance();
    return lmdbRecords({ ...options, writer, checked, transact, ABORT: lmdb.ABORT });
  } catch (error) {
    checked?.close();
    writer.close();
    throw error;
  }
}

/** Open tables. `writer` writes them, and `checked` reads them. */
interface OpenTables extends EnvironmentOptions {
  readonly writer: LmdbWriter;
  readonly checked: CheckedTables;
  /** With durability `disk`, the transaction is on disk when this returns. */
  readonly transact: LmdbWriter["transact"];
  readonly ABORT: unknown;
}

function lmdbRecords({ writer, checked, transact, ABORT, path, bookmark, isSoleWriter }: OpenTables): TableRecords {
  const views = new Set<FrozenTable>();
  const apply = (tables: Tables, { table, key, value, append }: RecordWrite): unknown => {
    if (table === "machine") {
      if (value !== undefined) return tables.machine.putSync(transientKeyBytes(String(key)), value);
      // The key may be missing, since a key that was set and removed between two write-backs was never written.
      tables.machine.removeSync(transientKeyBytes(String(key)));
      return true;
    }
    if (value === undefined) return tables[table].removeSync(key);
    return append === true ? tables[table].putSync(key, value, APPEND) : tables[table].putSync(key, value);
  };
  return {
    get: (table, key) => checked.reader.get(table, key),
    floor: (table, key) => checked.reader.floor(table, key),
    keysFrom: (table, key, limit) => checked.reader.keysFrom(table, key, limit),
    page: (range) => checked.reader.page(range),
    machineKeys: (range) => checked.reader.machineKeys(range),
    leafEnd: (key) => checked.reader.leafEnd(key),
    freeze(): FrozenTable {
      const pin = writer.pin(checked.version);
      const reader = checked.freeze();
      const frozen: FrozenTable = {
        page(range) {
          invariant(views.has(frozen), () => "a frozen table is read after its release");
          try {
            return reader.page(range);
          } finally {
            // This also replaces an error, since a page that was reused looks like damage.
            pin.check();
          }
        },
        release() {
          if (views.delete(frozen)) pin.release();
        },
      };
      views.add(frozen);
      return frozen;
    },
    places: () => checked.reader.places(),
    hasReaders: () => writer.hasReaders(),
    isSuperseded: () => !isSoleWriter && checked.isSuperseded(),
    prepare: (writes) => checked.checkAhead(writes),
    commit(writes, places = []) {
      let number = 0;
      const transaction = (tables: Tables, id: number) => {
        number = id;
        checked.checkBefore(number, writes, places);
        const recount = keepCount(tables, checked.reader, writes);
        for (const write of writes) if (apply(tables, write) !== true) return ABORT;
        recount();
        for (const { key, place } of places) {
          if (place === undefined) tables.places.removeSync(key);
          else tables.places.putSync(key, encodePlace(key, place));
        }
        return undefined;
      };
      let result: unknown;
      try {
        result = transact(transaction);
      } catch (error) {
        // LMDB reports a short write on a full disk as an I/O error.
        throw error instanceof RaftError ? error : (diskFullError(path) ?? error);
      }
      if (result === ABORT) throw corrupt("the tables on disk have changed since the store was opened");
      // A transaction that only removes keys may change nothing, and then LMDB does not count it.
      const isCounted = writes.some(({ value }) => value !== undefined);
      try {
        checked.advance(isCounted ? number : undefined);
      } catch (error) {
        // The commit has relied on damaged pages. What it left may pass every check at the next start.
        if (error instanceof RaftError)
          markDivergedSync(path, `a commit may have overwritten records: ${error.message}`);
        throw error;
      }
      if (isCounted) bookmark?.afterTransaction(number);
    },
    async close() {
      for (const frozen of views) frozen.release();
      try {
        writer.close();
      } finally {
        checked.close();
      }
    },
  };
}

const APPEND = { append: true };
