import { randomBytes } from "node:crypto";
import { invariant } from "../../base/errors/errors.ts";
import { fitted } from "../../base/system/memory-limit.ts";
import { buffered } from "../buffer/buffered-records.ts";
import { type BookmarkWriter, readBookmark } from "../files/bookmark.ts";
import type { HeldFiles } from "../files/held-files.ts";
import { checkFlushes } from "../files/sync.ts";
import type { Gate } from "../gate.ts";
import { type EnvironmentOptions, openEnvironment, type TableRecords } from "../lmdb/lmdb-records.ts";
import { type JournalPointer, metaWrite, type ValueRow } from "../tables/layout.ts";
import type { NumberedTable, Records, RecordWrite, Table } from "../tables/records.ts";
import { JOURNAL_BYTES, JournalFile } from "./journal-file.ts";
import {
  BLOCK_BYTES,
  encodeJournalRecord,
  ID_BYTES,
  isLong,
  JOURNAL_FORMAT,
  type JournalRecord,
  recordBytes,
  roundUpToBlock,
} from "./journal-format.ts";
import { OverlaidRecords } from "./overlaid.ts";
import { journalPointer, readPending } from "./recovery.ts";
import { checkPlaces, ValueFiles } from "./value-files.ts";
import { type PlaceWrite, placedValue, type ValueLocations } from "./value-locations.ts";

/*
 * Every save must be on disk before the peer replies, so the latency of a command is mostly that of a flush. The
 * obvious solution is one LMDB transaction for each save, but LMDB flushes twice: first its pages, and then the meta
 * page that refers to them.
 *
 * So a commit is one record in a journal, and one flush. The record's writes are then pending: reads find them in
 * memory. When the journal is full, a checkpoint moves all pending writes into the tables in one transaction, and the
 * journal is reused from its beginning. Old records thus remain in the file, and recovery must not replay them:
 *
 * 1. Records 1 to 3 fill the journal.
 * 2. A checkpoint takes the number 4, and stores that number in the tables with the pending writes.
 * 3. Record 5 overwrites record 1, and the process is killed.
 * 4. The next start finds 4 in the tables, and replays record 5. Record 2 does not continue the sequence, and is
 *    ignored.
 *
 * Each start also draws a new id for its journal, so that no record of an earlier start can continue the sequence.
 *
 * Invariant: the tables, followed by the records that continue their id and number, hold every commit that has
 * returned.
 */

/**
 * A commit whose long values total at least this many bytes is written to a value file. Its long values are then
 * written only once, rather than to the journal and again to the tables.
 */
const MIN_BYTES_FOR_VALUE_FILE = 8 << 10;
/**
 * A commit whose other values total at least this many bytes goes directly into the tables. With that much data, LMDB's
 * second flush makes little difference.
 */
const MIN_BYTES_FOR_TABLES = 128 << 10;
/** The maximum number of pending removals. Each slows down range reads a little. */
const MAX_PENDING_REMOVALS = 1_024;
/** About how many bytes one transaction moves from the value files into the tables. */
const MOVE_BYTES = fitted(16 << 20);

/**
 * Opens the tables of the store in the folder `path`, and recovers any further writes from the journal and the value
 * files. With durability `disk`, the returned records use a journal.
 * @param held tracks the value files.
 * @throws RaftError `ERR_STORAGE_CORRUPT`; `ERR_STORAGE_LOST` if another version of flotilla left a journal that is
 * still needed; LMDB and file system errors.
 */
export async function openJournaled(
  options: EnvironmentOptions,
  held?: HeldFiles,
  admit?: (tables: Pick<Records, "get">) => void,
): Promise<Records> {
  const { path, durability, gate, bookmark } = options;
  checkFlushes(durability);
  const tables = await openEnvironment(options);
  try {
    const base = buffered(tables);
    const before = journalPointer(base);
    const progress = readBookmark(path);
    if (!options.isSoleWriter) {
      // The previous incarnation may still be running. A commit fences it off, after which its journal is final. Damage
      // is looked for first, since the commit also resets the bookmark. An opening that is refused must fence nothing.
      const pending = before === null ? [] : readPending(path, before, base.places(), progress, true).writes;
      admit?.({
        get: (table, key) =>
          pending.findLast((one) => one.table === table && one.key === key)?.value ?? base.get(table, key),
      });
      if (before !== null) base.commit([metaWrite("journal", before)]);
    }
    const { writes, places } = readPending(path, before, base.places(), progress, false);
    checkPlaces(path, places);
    if (durability === "process") {
      if (before !== null) base.commit([...writes, metaWrite("journal", null)], places.takeChanges());
      moveLongValues(base, new ValueFiles(path, gate), places);
      return base;
    }
    const values = new ValueFiles(path, gate, held);
    const files = { journal: gate.run(() => new JournalFile(path)), values, bookmark };
    try {
      const id = randomBytes(ID_BYTES);
      const row = files.values.choose(places.files, () => base.hasReaders());
      // This commit moves all records of the old journal into the tables, and points to a new journal.
      base.commit([...writes, metaWrite("journal", pointerOf(id, 0, row))], places.takeChanges());
      files.values.removeUnused(places.files, () => base.hasReaders(), Number.POSITIVE_INFINITY);
      return new JournaledRecords(base, files, places, id, gate);
    } catch (error) {
      gate.run(() => files.journal.close());
      throw error;
    }
  } catch (error) {
    await tables.close().catch(() => {});
    throw error;
  }
}

/**
 * Moves all long values into the tables, and removes the value files. For durability `process`, which does not use
 * them.
 */
function moveLongValues(base: TableRecords, files: ValueFiles, places: ValueLocations): void {
  let moved: { readonly write: RecordWrite; readonly place: PlaceWrite }[] = [];
  let bytes = 0;
  const commit = () => {
    if (moved.length === 0) return;
    base.commit(
      moved.map(({ write }) => write),
      moved.map(({ place }) => place),
    );
    [moved, bytes] = [[], 0];
  };
  for (const [placeKey, place] of places) {
    const { table, key } = placedValue(placeKey);
    moved.push({ write: { table, key, value: files.read(place) }, place: { key: placeKey, place: undefined } });
    bytes += place.byteLength;
    if (bytes >= MOVE_BYTES) commit();
  }
  commit();
  files.clear(() => base.hasReaders());
}

interface Files {
  readonly journal: JournalFile;
  readonly values: ValueFiles;
  readonly bookmark: BookmarkWriter | undefined;
}

/**
 * Tables behind a write-ahead journal.
 *
 * A commit that changes the table `machine` is a checkpoint too. Such commits are rare and large, and the log has
 * already made their content durable.
 *
 * Long values are written to a value file and stay there; the table `places` records where they are.
 */
class JournaledRecords implements Records {
  readonly isSuperseded: TableRecords["isSuperseded"];
  // The table `machine` bypasses the journal, so these are the tables' own functions.
  readonly page: Records["page"];
  readonly machineKeys: Records["machineKeys"];
  readonly freeze: Records["freeze"];
  readonly prepare: TableRecords["prepare"];
  readonly #base: TableRecords;
  readonly #files: Files;
  readonly #places: ValueLocations;
  readonly #id: Buffer;
  readonly #gate: Gate;
  /** The content of the journal file. The values of pending writes are views of it. */
  readonly #journal = new Uint8Array(JOURNAL_BYTES);
  /** A buffer reused for the headers of records in value files. */
  readonly #block = new Uint8Array(BLOCK_BYTES);
  /** The pending writes. Each checkpoint replaces it. */
  #overlaid: OverlaidRecords;
  /** The number of the last journal record, or of the last commit that bypassed the journal. */
  #number = 0;
  /** Where the next record begins in the journal. */
  #at = 0;
  #hasFailed = false;
  readonly #hasReaders = () => this.#base.hasReaders();

  constructor(base: TableRecords, files: Files, places: ValueLocations, id: Buffer, gate: Gate) {
    this.isSuperseded = base.isSuperseded;
    this.page = base.page;
    this.machineKeys = base.machineKeys;
    this.freeze = base.freeze;
    this.prepare = base.prepare;
    this.#base = base;
    this.#files = files;
    this.#places = places;
    this.#id = id;
    this.#gate = gate;
    this.#overlaid = new OverlaidRecords(base);
  }

  commit(writes: readonly RecordWrite[]): void {
    invariant(!this.#hasFailed, () => `a commit follows a failed one, after record ${this.#number}`);
    try {
      let long = 0;
      let short = 0;
      let hasState = false;
      for (const write of writes) {
        const bytes = write.value?.length ?? 0;
        if (isLong(write)) long += bytes;
        else short += bytes;
        hasState ||= write.table === "machine";
      }
      if (hasState || short >= MIN_BYTES_FOR_TABLES) this.#checkpoint(writes);
      else if (long >= MIN_BYTES_FOR_VALUE_FILE) this.#appendLong(writes, long, short);
      else this.#append(writes);
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }

  get(table: Table, key: string | number): Uint8Array | undefined {
    if (table === "machine") return this.#base.get(table, key);
    const place = this.#places.find(table, key);
    return place === undefined ? this.#overlaid.get(table, key) : this.#files.values.read(place);
  }

  floor(table: NumberedTable, key: number): number | undefined {
    return this.#overlaid.floor(table, key);
  }

  keysFrom(table: NumberedTable, key: number, limit?: number): number[] {
    return this.#overlaid.keysFrom(table, key, limit);
  }

  /**
   * Checkpoints the pending writes, so that the next start needs no journal. After a failed commit they are left in the
   * journal: they are durable, and the next start recovers them. A later incarnation has already done so.
   */
  async close(): Promise<void> {
    try {
      if (!this.#hasFailed && !this.isSuperseded()) {
        this.#base.commit([...this.#overlaid.writes(), metaWrite("journal", null)], this.#places.takeChanges());
      }
    } catch {
      // The next start recovers the pending writes.
    } finally {
      try {
        this.#gate.run(() => this.#files.journal.close());
        this.#files.values.close();
      } finally {
        await this.#base.close();
      }
    }
  }

  #append(writes: readonly RecordWrite[]): void {
    const hasCapacity = this.#overlaid.removals < MAX_PENDING_REMOVALS;
    const record = hasCapacity
      ? encodeJournalRecord(this.#journal, this.#at, this.#id, this.#number + 1, writes)
      : undefined;
    if (record === undefined) {
      this.#checkpoint(writes);
      return;
    }
    this.#gate.run(() => this.#files.journal.write(this.#journal, this.#at, record.end));
    this.#at = record.end;
    this.#afterWrite(record);
  }

  /** Writes a commit to a value file. `long` and `short` are the sizes of all its values of each kind. */
  #appendLong(writes: readonly RecordWrite[], long: number, short: number): void {
    const { values } = this.#files;
    const bytes = roundUpToBlock(recordBytes(writes));
    // Short values stay in the header while they are pending.
    const header = short === 0 && bytes === BLOCK_BYTES ? this.#block.fill(0) : new Uint8Array(bytes);
    if (this.#overlaid.removals >= MAX_PENDING_REMOVALS) this.#checkpoint([]);
    while (!values.findSpace(header.byteLength + long, this.#hasReaders, () => this.#places.files))
      this.#checkpoint([]);
    const record = encodeJournalRecord(header, 0, this.#id, this.#number + 1, writes, false);
    // Recovery computes from the record where its long values are, and where the next record begins.
    invariant(
      record?.end === roundUpToBlock(header.byteLength + long),
      () => `a record of ${header.byteLength} bytes, with ${long} bytes of long values, ends at ${record?.end}`,
    );
    const parts: Uint8Array[] = [header];
    for (const write of writes) if (write.value !== undefined && isLong(write)) parts.push(write.value);
    this.#afterWrite(record, values.write(parts));
  }

  /** Makes the writes of a journal record pending. @param from where the record begins, if it is in a value file. */
  #afterWrite({ number, writes, long }: JournalRecord, from?: Parameters<ValueLocations["update"]>[2]): void {
    invariant(number === this.#number + 1, () => `record ${number} of the journal follows record ${this.#number}`);
    this.#overlaid.add(writes);
    this.#places.update(writes, long, from);
    this.#number = number;
    this.#files.bookmark?.afterRecord(this.#id, number, from?.file);
  }

  /**
   * Moves the pending writes into the tables, followed by `writes`, and restarts the journal. `writes` counts as a
   * journal record and gets a number, so later records can only be replayed onto tables that contain it.
   */
  #checkpoint(writes: readonly RecordWrite[]): void {
    this.#number++;
    this.#places.update(writes);
    const { values } = this.#files;
    const row = values.choose(this.#places.files, this.#hasReaders);
    const pointer = pointerOf(this.#id, this.#number, row);
    this.#base.commit(
      [...this.#overlaid.writes(), ...writes, metaWrite("journal", pointer)],
      this.#places.takeChanges(),
    );
    this.#overlaid = new OverlaidRecords(this.#base);
    this.#at = 0;
    values.removeUnused(this.#places.files, this.#hasReaders);
  }
}

function pointerOf(id: Buffer, taken: number, values: ValueRow): JournalPointer {
  return { format: JOURNAL_FORMAT, id: id.toString("hex"), taken, values };
}
