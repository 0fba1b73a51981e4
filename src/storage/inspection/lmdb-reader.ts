import { accessSync, closeSync, existsSync } from "node:fs";
import { basename } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { ChangeBuffer } from "../buffer/change-buffer.ts";
import { MachineChanges } from "../buffer/machine-changes.ts";
import { readBookmark } from "../files/bookmark.ts";
import { inheritOwner } from "../files/owner.ts";
import { OverlaidRecords } from "../journal/overlaid.ts";
import { journalPointer, type Pending, readPending } from "../journal/recovery.ts";
import { checkPlaces, openValueFile, readPlace, valueFile } from "../journal/value-files.ts";
import { ValueLocations } from "../journal/value-locations.ts";
import type { CheckedReader } from "../lmdb/checked-reader.ts";
import { CheckedTables } from "../lmdb/checked-tables.ts";
import { withoutCommits } from "../lmdb/commit-lock.ts";
import { Environment } from "../lmdb/environment.ts";
import { dataFile, foreignLibc, lockFile } from "../lmdb/lmdb-file.ts";
import { brokenFile, withBrokenFile } from "../lmdb/lmdb-records.ts";
import { loadLmdb } from "../lmdb/load-lmdb.ts";
import { waitForLocks, withReaderLock } from "../lmdb/lock-limit.ts";
import { checkCount } from "../lmdb/record-count.ts";
import type { MachineReads, NumberedTable, ReadableRecords, Table } from "../tables/records.ts";

/** How many value files a reader keeps open: half of a common limit. It opens the others for each value. */
const MAX_OPEN_FILES = 512;

/** The records of a store, as they were when it was opened. */
export interface RecordReader extends ReadableRecords {
  /** Like `keysFrom`, but goes on past a damaged value. The caller must read and check each record. */
  uncheckedKeysFrom(table: NumberedTable, key: number, limit: number): number[];
  /** The approximate number of records in the table. */
  count(table: Table): number;
  /** Counts the records of `machine`. @returns the problem, if some are missing. */
  checkCount(): string | undefined;
  /** The name of the file that holds the value of this record, once it has left the journal. */
  fileOf(table: Table, key: string | number): string;
  /** Why the journal's records could not be read, if some were expected, or which value file is incomplete. */
  readonly journalProblem: string | undefined;
  /**
   * Call it before you use what you have read, or report damage.
   * @throws RaftError `ERR_STORAGE_FAILED` if the writer may have reused the pages meanwhile.
   */
  checkPinned(): void;
  close(): Promise<void>;
}

/**
 * Opens a store read-only, with the same checked reads as its peer. LMDB only keeps the pages from being reused, but it
 * trusts the meta pages, so a damaged store can crash the process here.
 * @param path the store's folder, which must contain a data file. If it has no lock file, LMDB creates one.
 * @param isShared whether a writer, in this process or another, may have the store open. Its commits then wait until
 * this call has opened the store.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the file is damaged; `ERR_STORAGE_FAILED` if another process does
 * not finish its commit; an error with the {@link libcObstacle}; LMDB and file system errors.
 */
export async function openForReading(path: string, isShared = true): Promise<RecordReader> {
  const lmdb = await loadLmdb();
  const open = () => {
    accessSync(dataFile(path));
    const obstacle = libcObstacle(path);
    if (obstacle !== undefined) throw new Error(obstacle);
    return withBrokenFile(() => Environment.open(lmdb, { path, readOnly: true }));
  };
  const environment = isShared ? await withoutCommits(path, open) : open();
  let release: (() => void) | undefined;
  /** Value files stay open like the data file, so the reader outlasts the deletion of the store. */
  const descriptors = new Map<number, number>();
  const close = async () => {
    for (const descriptor of descriptors.values()) closeSync(descriptor);
    descriptors.clear();
    release?.();
    release = undefined;
    // Closing may destroy the mutexes, so the writer should hold none. The store is closed even if a commit hangs.
    if (isShared) await withoutCommits(path, () => environment.close()).catch(() => {});
    environment.close();
  };
  try {
    if (existsSync(lockFile(path))) inheritOwner(lockFile(path));
    // The transaction also protects the pages of all later versions. The tables are read after it has begun.
    const transaction = waitForLocks(() => withReaderLock(() => environment.root.useReadTransaction()));
    const tables = new CheckedTables(dataFile(path));
    release = () => {
      tables.close();
      transaction.done();
    };
    const { writes, places, journalProblem } = readConsistently(tables, path);
    const problem = journalProblem ?? problemWith(path, places);
    const files = new Set(problem === undefined ? Array.from(places, ([, { file }]) => file) : []);
    for (const file of [...files].slice(0, MAX_OPEN_FILES)) descriptors.set(file, openValueFile(path, file));
    const { reader } = tables;
    const state = stateOf(reader, writes);
    const records = overlaid(reader, state, writes, "keysFrom");
    const unchecked = overlaid(reader, state, writes, "uncheckedKeysFrom");
    return {
      ...state,
      get: (table, key) => {
        const place = places.find(table, key);
        return place === undefined ? records.get(table, key) : readPlace(path, place, descriptors.get(place.file));
      },
      floor: (table, key) => records.floor(table, key),
      keysFrom: (table, key, limit) => records.keysFrom(table, key, limit),
      uncheckedKeysFrom: (table, key, limit) => unchecked.keysFrom(table, key, limit),
      count: (table) => reader.size(table),
      checkCount: () => checkCount(reader),
      fileOf(table, key) {
        const place = places.find(table, key);
        return basename(place === undefined ? dataFile(path) : valueFile(path, place.file));
      },
      journalProblem: problem,
      checkPinned: () => environment.checkPinned(tables.version),
      close,
    };
  } catch (error) {
    await close();
    throw brokenFile(error) ?? error;
  }
}

/** Why this process cannot share LMDB's lock file with the store's writer, if so. */
export function libcObstacle(path: string): string | undefined {
  const libc = foreignLibc(path);
  return libc && `its readers must use the same C library as its writer, ${libc}. Run this in the app's container`;
}

/** How many times to read the journal if the writer keeps moving its records into the tables. */
const MAX_ATTEMPTS = 10;

/** Reads the journal's records. It advances the tables until both fit together. */
function readConsistently(tables: CheckedTables, path: string): Pending & { journalProblem?: string } {
  for (let attempt = 1; ; attempt++) {
    const bookmark = readBookmark(path);
    tables.advance();
    const { reader } = tables;
    try {
      return readPending(path, journalPointer(reader), reader.places(), bookmark, true);
    } catch (error) {
      // A system error says nothing about the state of the store.
      if (!(error instanceof RaftError)) throw error;
      if (attempt === MAX_ATTEMPTS)
        return { writes: [], places: readablePlaces(reader), journalProblem: error.message };
    }
  }
}

/**
 * Reads `machine` with its buffered changes, and with the pending ones that only the journal of an earlier version has.
 * The runs are read on first use, so damage there hides no other table.
 */
function stateOf(reader: CheckedReader, writes: Pending["writes"]): MachineReads & { uncounted(): number } {
  let buffer: ChangeBuffer | undefined;
  let view: ReturnType<ChangeBuffer["freezeOver"]> | undefined;
  const bufferOf = () => (buffer ??= new ChangeBuffer(reader));
  const viewOf = () => (view ??= bufferOf().freezeOver(reader));
  const pending = new MachineChanges();
  for (const { table, key, value } of writes) if (table === "machine") pending.set(String(key), value);
  const reads = pending.over({
    get(table, key) {
      // The stored count does not include pending changes.
      if (key === "machineRecords" && pending.size > 0) return undefined;
      return (table === "machine" ? bufferOf().reads : reader).get(table, key);
    },
    page: (range) => viewOf().page(range),
    machineKeys: (range) => bufferOf().reads.machineKeys(range),
  });
  return { ...reads, uncounted: () => viewOf().uncounted() };
}

function overlaid(
  reader: CheckedReader,
  { get }: MachineReads,
  writes: Pending["writes"],
  keysFrom: "keysFrom" | "uncheckedKeysFrom",
): OverlaidRecords {
  const records = new OverlaidRecords({
    get,
    floor: (table, key) => reader.floor(table, key),
    keysFrom: (table, key, limit) => reader[keysFrom](table, key, limit),
  });
  records.add(writes.filter(({ table }) => table !== "machine"));
  return records;
}

function problemWith(path: string, places: ValueLocations): string | undefined {
  try {
    checkPlaces(path, places);
    return undefined;
  } catch (error) {
    if (error instanceof RaftError) return error.message;
    throw error;
  }
}

/** The content of the table `places`, or nothing if it cannot be read. */
function readablePlaces(reader: CheckedReader): ValueLocations {
  return unlessThrown(() => new ValueLocations(reader.places())) ?? new ValueLocations([]);
}
