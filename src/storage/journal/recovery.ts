import { RaftError } from "../../base/errors/errors.ts";
import type { Bookmark } from "../files/bookmark.ts";
import { corrupt, decodeRecord } from "../tables/codec.ts";
import type { JournalPointer } from "../tables/layout.ts";
import type { ReadableRecords, RecordWrite } from "../tables/records.ts";
import { journalBytes, journalFile } from "./journal-file.ts";
import { JOURNAL_FORMAT, type RecordInFile, readJournal, recordsIn } from "./journal-format.ts";
import { checkValueFile, valueFileBytes } from "./value-files.ts";
import { type ValueLocation, ValueLocations } from "./value-locations.ts";

/**
 * Reads the pointer to the tables' journal. Null if the store was closed or never had a journal, in which case any
 * journal file is ignored.
 */
export function journalPointer(tables: Pick<ReadableRecords, "get">): JournalPointer | null {
  const record = tables.get("meta", "journal");
  return record === undefined ? null : (decodeRecord("meta", "journal", record) as JournalPointer | null);
}

/** What a store contains in addition to its tables. */
export interface Pending {
  /** The writes in the journal and the value files that the tables do not have yet. */
  readonly writes: readonly RecordWrite[];
  /** Where the long values are after these writes. */
  readonly places: ValueLocations;
}

/**
 * Reads what the store in the folder `path` contains in addition to its tables.
 * @param stored the content of the table `places`.
 * @param bookmark as it was before `pointer` was read.
 * @param hasWriter whether the store may be written to at the same time.
 * @throws RaftError `ERR_STORAGE_CORRUPT`; `ERR_STORAGE_LOST` when another version of flotilla wrote the journal.
 */
export function readPending(
  path: string,
  pointer: JournalPointer | null,
  stored: Iterable<readonly [key: number, place: ValueLocation]>,
  bookmark: Bookmark,
  hasWriter: boolean,
): Pending {
  const places = new ValueLocations(stored);
  const records = pointer === null ? [] : pendingRecords(path, pointer, bookmark, hasWriter);
  for (const { writes, long, file } of records) places.update(writes, long, { file, at: 0 });
  return { writes: records.flatMap(({ writes }) => writes), places };
}

function pendingRecords(path: string, pointer: JournalPointer, bookmark: Bookmark, hasWriter: boolean): RecordInFile[] {
  if (pointer.format !== JOURNAL_FORMAT) {
    const text = `its journal was written by another version, in format ${pointer.format}; this version supports ${JOURNAL_FORMAT}`;
    throw new RaftError("ERR_STORAGE_LOST", `the store was not closed, and ${text}`);
  }
  const isAhead = bookmark.journal === pointer.id && bookmark.record > pointer.taken;
  // The files of a row are created when they are first written to. These two are known to have been.
  if (pointer.values.at > 0) checkValueFile(path, pointer.values.files[0] ?? 0, 1);
  if (isAhead && bookmark.valueFile !== 0) checkValueFile(path, bookmark.valueFile, 1);
  const read = () => {
    const journal = journalBytes(path);
    if (journal === undefined)
      throw corrupt(`the store was not closed, and its journal is missing or truncated: ${journalFile(path)}`);
    return { journal, values: pointer.values.files.map((file) => valueFileBytes(path, file)) };
  };
  let { journal, values } = read();
  let upTo: number | undefined;
  if (hasWriter) {
    // The files were read one by one, so a later file may hold a record whose predecessor was written to an earlier
    // file after we read it. Rereading all files finds every record up to this number.
    upTo = recordsIn(journal, values, Buffer.from(pointer.id, "hex"));
    ({ journal, values } = read());
  }
  return readJournal(journal, values, pointer, isAhead ? bookmark.record : 0, upTo);
}
