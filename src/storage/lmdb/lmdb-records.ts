import { invariant, RaftError } from "../../base/errors.ts";
import { platform } from "../../base/platform.ts";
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
import { CommitLock } from "./commit-lock.ts";
import { dataFile } from "./lmdb-file.ts";
import { encodePlace, MAX_TABLES, openTables, type Tables } from "./lmdb-tables.ts";
import { loadLmdb } from "./load-lmdb.ts";
import { openForWriting, type Root, waitForLocks, withReaderLock } from "./lock-limit.ts";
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
  const { path, durability, gate, bookmark, isSoleWriter = false } = options;
  const { open, ABORT } = await loadLmdb();
  /** Makes a native call inside the gate. Errors that mean a damaged file become `ERR_STORAGE_CORRUPT`. */
  const native = <T>(call: () => T): T => {
    try {
      return waitForLocks(() => gate.run(call));
    } catch (error) {
      throw brokenFile(error) ?? error;
    }
  };
  const openRoot = native(() =>
    openForWriting(open, {
      path,
      // Otherwise lmdb mistakes a folder with a dot in its name for a file.
      noSubdir: false,
      encoding: "binary",
      // A commit becomes visible only when it is durable. This also keeps lmdb from adding an exit listener.
      overlappingSync: false,
      noSync: durability === "process",
      maxDbs: MAX_TABLES,
      ...FREE_LIST_LIMITS,
      ...(durability === "disk" && { pageSize: PAGE_BYTES }),
    }),
  );
  const root = native(openRoot);
  let commitLock: CommitLock | undefined;
  let checked: CheckedTables | undefined;
  try {
    inheritOwner(dataFile(path));
    const lock = new CommitLock(path);
    commitLock = lock;
    const transact: Transact = (action) =>
      native(() => {
        // A reader that was killed stays in LMDB's list, and would keep all pages that were freed since from being reused.
        withReaderLock(() => root.readerCheck());
        const result = lock.run(() => root.transactionSync(action));
        // LMDB flushes a transaction's pages, but only writes its meta page with O_DSYNC.
        if (durability === "disk" && !platform.hasDurableDsync) syncFile(dataFile(path));
        return result;
      });
    // This comes first, since LMDB would create an empty table in place of one whose name is damaged.
    checked = new CheckedTables(dataFile(path));
    checked.checkFreeList();
    const tables = transact(() => openTables(root));
    checked.advance();
    return lmdbRecords({ root, tables, checked, native, transact, ABORT, path, commitLock, bookmark, isSoleWriter });
  } catch (error) {
    checked?.close();
    commitLock?.close();
    await native(() => root.close());
    throw error;
  }
}

/** Runs `action` in a write transaction. With durability `disk`, that is on disk when this returns. */
type Transact = <T>(action: () => T) => T;

/** An open environment. LMDB writes the tables, and `checked` reads them. */
interface Environment {
  readonly root: Root;
  readonly tables: Tables;
  readonly checked: CheckedTables;
  readonly native: <T>(call: () => T) => T;
  readonly transact: Transact;
  readonly ABORT: unknown;
  readonly path: string;
  readonly commitLock: CommitLock;
  readonly bookmark: BookmarkWriter | undefined;
  readonly isSoleWriter: boolean;
}

function lmdbRecords(environment: Environment): TableRecords {
  const { root, tables, checked, native, transact, ABORT, path, commitLock, bookmark, isSoleWriter } = environment;
  /**
   * Makes a native call on a read transaction, and then resets lmdb's own. lmdb would otherwise do that from a timer,
   * which would be a native call outside the gate.
   */
  const reading = <T>(call: () => T): T =>
    native(() => {
      try {
        return call();
      } finally {
        root.resetReadTxn();
      }
    });
  /** The frozen tables, with their read transactions. Several may share one. */
  const views = new Map<FrozenTable, unknown>();
  const apply = ({ table, key, value, append }: RecordWrite): unknown => {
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
      // The transaction keeps LMDB from reusing the pages of this version.
      const transaction = reading(() => withReaderLock(() => root.useReadTransaction()));
      const reader = checked.freeze();
      const frozen: FrozenTable = {
        page(range) {
          invariant(views.has(frozen), () => "a frozen table is read after its release");
          return reader.page(range);
        },
        release() {
          if (views.delete(frozen)) reading(() => transaction.done());
        },
      };
      views.set(frozen, transaction);
      return frozen;
    },
    places: () => checked.reader.places(),
    hasReaders: () =>
      native(() => {
        // Removes the readers of dead processes from the list.
        withReaderLock(() => root.readerCheck());
        return (root.readerList().match(OPEN_READER)?.length ?? 0) > new Set(views.values()).size;
      }),
    isSuperseded: () => !isSoleWriter && checked.isSuperseded(),
    prepare: (writes) => checked.checkAhead(writes),
    commit(writes, places = []) {
      let number = 0;
      const transaction = () => {
        number = root.getWriteTxnId();
        checked.checkBefore(number, writes, places);
        const recount = keepCount(tables, writes);
        for (const write of writes) if (apply(write) !== true) return ABORT;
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
      for (const frozen of views.keys()) frozen.release();
      // All writes are synchronous, so lmdb closes the environment before this call returns, inside the gate.
      try {
        await native(() => root.close());
      } finally {
        checked.close();
        commitLock.close();
      }
    },
  };
}

const APPEND = { append: true };

/**
 * An open read transaction in LMDB's list of readers. A line has the process, the thread, and the transaction or a
 * dash.
 */
const OPEN_READER = /^ *\d+ +[\da-f]+ +\d+$/gm;
