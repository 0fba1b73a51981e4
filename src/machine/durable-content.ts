import { type KeyedRecord, type PagedTable, readRange } from "../base/sorted-records.ts";
import { pack, packTransient } from "./codec/codec.ts";
import { joinRows } from "./codec/rows.ts";
import { joinContent } from "./snapshot-content.ts";

/*
 * The on-disk state of a durable state machine as the content of a snapshot; see snapshot-content.ts.
 *
 * The store keeps the state and the client sessions in one table, under different key prefixes.
 */
export const STATE = "k";
export const SESSION = "s";

/**
 * The first row of a snapshot, which distinguishes it from that of an in-memory state machine. One row per record
 * follows, and then a row with their count.
 */
export const MARK = "flotilla/durable-state/1";

/** The number of records that are read at a time. */
const RECORDS_PER_PIECE = 256;

/** A view of that table, which does not change while its content is read. */
export interface OnDiskState extends PagedTable {
  /** Throws if the table should have another number of records, sessions included. */
  checkCount?(found: number): void;
}

/** Where a piece of the content begins: at the first key from `from` on. */
export interface ContentCursor {
  readonly from: string;
  /** The number of records of the state in the earlier pieces. */
  readonly count: number;
  /** The number of sessions in the earlier pieces. */
  readonly sessions: number;
}

/** A part of the content, and the cursor of the next one, which is undefined after the last. */
export interface Piece {
  readonly bytes: Uint8Array;
  readonly next: ContentCursor | undefined;
}

/** The cursor of the first piece, which holds the sessions. */
export const START: ContentCursor = { from: "", count: 0, sessions: 0 };

/**
 * Encodes the piece at a cursor. The same cursor always gives the same bytes. The last piece, without which no reader
 * accepts the content, is encoded only if all records were found.
 * @throws what `onDisk` throws.
 */
export function pieceAt(onDisk: OnDiskState, { from, count, sessions }: ContentCursor): Piece {
  if (from === START.from) {
    const records = Array.from(recordsUnder(onDisk, SESSION), ({ value }) => value);
    const head = joinContent({ count: records.length, records }, joinRows([pack(MARK)]));
    return { bytes: Buffer.concat([...head]), next: { from: STATE, count, sessions: records.length } };
  }
  const records = onDisk.page({ from, to: after(STATE), limit: RECORDS_PER_PIECE });
  if (records.length === 0) onDisk.checkCount?.(count + sessions);
  function* rows(): Generator<Uint8Array> {
    for (const { key, value } of records) yield packTransient([key.slice(STATE.length), value]);
    if (records.length === 0) yield packTransient(count);
  }
  const last = records.at(-1);
  const next = last && { from: `${last.key}\0`, count: count + records.length, sessions };
  return { bytes: Buffer.concat([...joinRows(rows())]), next };
}

/** Encodes the whole content lazily. @throws what `onDisk` throws. */
export function* contentOf(onDisk: OnDiskState): Generator<Uint8Array> {
  for (let place: ContentCursor | undefined = START; place !== undefined;) {
    const { bytes, next }: Piece = pieceAt(onDisk, place);
    yield bytes;
    place = next;
  }
}

/**
 * Reads all records of the state lazily, with their keys as the state machine sees them.
 * @throws what `onDisk` throws: after the last record, if some were not found.
 */
export function* stateRecords(onDisk: OnDiskState): Generator<KeyedRecord> {
  let found = 0;
  for (const { key, value } of recordsUnder(onDisk, STATE)) {
    found++;
    yield { key: key.slice(STATE.length), value };
  }
  for (const _ of recordsUnder(onDisk, SESSION)) found++;
  onDisk.checkCount?.(found);
}

/** Reads the records whose keys begin with a letter, a page at a time. */
export function recordsUnder(onDisk: OnDiskState, letter: typeof STATE | typeof SESSION): Generator<KeyedRecord> {
  return readRange(onDisk, { from: letter, to: after(letter), limit: RECORDS_PER_PIECE });
}

/** The smallest key after all that begin with this letter. */
function after(letter: string): string {
  return String.fromCharCode(letter.charCodeAt(0) + 1);
}
