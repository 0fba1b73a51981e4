import { getUint32, setUint32 } from "../../base/bytes/bytes.ts";
import { readRange } from "../../base/sorted-records.ts";
import { PAGE_BYTES, PAGE_HEADER_BYTES } from "../lmdb/page-format.ts";
import { CHECKSUM_BYTES, corrupt, sealMachineRecord, unsealMachineRecord } from "../tables/codec.ts";
import type { FrozenTable, RecordWrite } from "../tables/records.ts";

/*
 * A run records what one commit has done to the change buffer. Replaying the runs in order restores the buffer. They
 * are in the table `machine`, after both sides, and exist from format 3 on. The bytes of a run are:
 *
 *     0 u32 length of the header, little-endian
 *     4     header   JSON: [lap, cursor, merged, keys, lengths]. The length of a removal is -1
 *           values   one after the other
 *
 * They are cut into pieces, whose keys are `c`, the run's number and the piece's number, in hexadecimal.
 */

/** The keys of the runs begin here, and all others come before it. */
export const RUNS = "c";
export const AFTER_RUNS = "d";

/** A piece fills one page, so LMDB need not find adjacent free pages for it. */
const PIECE_BYTES = PAGE_BYTES - PAGE_HEADER_BYTES - CHECKSUM_BYTES;
const LENGTH_BYTES = 4;
const NUMBER_DIGITS = 12;
const PIECE_DIGITS = 6;

/** The keys from `from` up to, but not including, `to`. */
export type Span = readonly [from: string, to: string];

/** A place of the cursor that merges the buffer into the tree. It passes over all keys in each lap. */
export interface Progress {
  readonly lap: number;
  readonly cursor: string;
}

export interface ChangeRun extends Progress {
  readonly number: number;
  /** The spans whose earlier changes the commit has merged into the tree. */
  readonly merged: readonly Span[];
  /** The changes that it has then added to the buffer. */
  readonly keys: readonly string[];
  readonly values: readonly (Uint8Array | undefined)[];
}

/** A run whose values are views of its own bytes. */
export interface StoredRun extends ChangeRun {
  readonly pieces: number;
}

type Header = [lap: number, cursor: string, merged: readonly Span[], keys: readonly string[], lengths: number[]];

/** Adds the pieces of a run to `writes`. */
export function planRun(writes: RecordWrite[], run: ChangeRun): StoredRun {
  const { number, lap, cursor, merged, keys, values } = run;
  const lengths = values.map((value) => value?.length ?? -1);
  const header = Buffer.from(JSON.stringify([lap, cursor, merged, keys, lengths] satisfies Header));
  let at = LENGTH_BYTES + header.length;
  const bytes = new Uint8Array(values.reduce((sum, value) => sum + (value?.length ?? 0), at));
  setUint32(bytes, 0, header.length);
  bytes.set(header, LENGTH_BYTES);
  for (const value of values) {
    if (value !== undefined) bytes.set(value, at);
    at += value?.length ?? 0;
  }
  const pieces = Math.ceil(bytes.length / PIECE_BYTES);
  for (let piece = 0; piece < pieces; piece++) {
    const key = pieceKey(number, piece);
    const value = sealMachineRecord(key, bytes.subarray(piece * PIECE_BYTES, (piece + 1) * PIECE_BYTES));
    writes.push({ table: "machine", key, value });
  }
  return { ...run, values: valuesIn(bytes, lengths), pieces };
}

export function planRunRemoval(writes: RecordWrite[], { number, pieces }: Pick<StoredRun, "number" | "pieces">): void {
  for (let piece = 0; piece < pieces; piece++) {
    writes.push({ table: "machine", key: pieceKey(number, piece), value: undefined });
  }
}

/** Reads all runs, in order. @throws RaftError `ERR_STORAGE_CORRUPT` if a piece is damaged or missing. */
export function* readRuns(table: Pick<FrozenTable, "page">): Generator<StoredRun> {
  let number: number | undefined;
  let pieces: Uint8Array[] = [];
  for (const { key, value } of readRange(table, { from: RUNS, to: AFTER_RUNS, limit: Number.POSITIVE_INFINITY })) {
    number ??= Number.parseInt(key.slice(RUNS.length, RUNS.length + NUMBER_DIGITS), 16);
    if (pieces.length > 0 && key === pieceKey(number + 1, 0)) {
      yield parseRun(number++, pieces);
      pieces = [];
    }
    const piece = key === pieceKey(number, pieces.length) ? unsealMachineRecord(key, value) : undefined;
    if (piece === undefined) throw broken(number);
    pieces.push(piece);
  }
  if (number !== undefined) yield parseRun(number, pieces);
}

function parseRun(number: number, pieces: readonly Uint8Array[]): StoredRun {
  const bytes = Buffer.concat(pieces);
  const valuesAt = LENGTH_BYTES + getUint32(bytes, 0);
  if (valuesAt > bytes.length) throw broken(number);
  const [lap, cursor, merged, keys, lengths] = JSON.parse(bytes.toString("utf8", LENGTH_BYTES, valuesAt)) as Header;
  if (lengths.reduce((sum, length) => sum + Math.max(0, length), valuesAt) !== bytes.length) throw broken(number);
  return { number, lap, cursor, merged, keys, values: valuesIn(bytes, lengths), pieces: pieces.length };
}

function valuesIn(bytes: Uint8Array, lengths: readonly number[]): (Uint8Array | undefined)[] {
  const { buffer } = bytes;
  let at = bytes.byteOffset + LENGTH_BYTES + getUint32(bytes, 0);
  return lengths.map((length) => {
    if (length < 0) return undefined;
    at += length;
    return new Uint8Array(buffer, at - length, length);
  });
}

function pieceKey(number: number, piece: number): string {
  return RUNS + number.toString(16).padStart(NUMBER_DIGITS, "0") + piece.toString(16).padStart(PIECE_DIGITS, "0");
}

function broken(number: number): Error {
  return corrupt(
    `the database is damaged in data.mdb: run ${number} of the state is incomplete, or fails its checksum`,
  );
}
