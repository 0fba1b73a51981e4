import {
  closeSync,
  fdatasyncSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  statSync,
  writeSync,
  writevSync,
} from "node:fs";
import { join } from "node:path";
import { invariant } from "../../base/errors/errors.ts";
import { removeFile } from "../../base/system/busy-files.ts";
import type { HeldFiles } from "../files/held-files.ts";
import { inheritOwner } from "../files/owner.ts";
import { syncFolder } from "../files/sync.ts";
import { codeOf, ignoringSync, readIfExists } from "../files/system-calls.ts";
import type { Gate } from "../gate.ts";
import { corrupt } from "../tables/codec.ts";
import type { ValueRow } from "../tables/layout.ts";
import { BLOCK_BYTES, roundUpToBlock } from "./journal-format.ts";
import type { ValueLocation } from "./value-locations.ts";

/** The size at which a value file is full. A file is larger only if a single commit is. */
export const VALUE_FILE_BYTES = 4 << 20;
/**
 * The number of files in a row, the sequence of files that the store fills between checkpoints. Each row costs a table
 * transaction, which flushes twice; but recovery after a crash has to read the whole row.
 */
export const ROW_FILES = 16;
/**
 * A row ends before its first new file if this many others are unused: a transaction is cheaper than creating files.
 */
const ENOUGH_UNUSED = 3;

const NAME = /^values\.(\d+)$/;
/**
 * When a short record extends its file, this many zero bytes are preallocated after it. The following records then go
 * to existing blocks, and their flushes need not wait for file system metadata.
 */
const GROWTH_BYTES = 256 << 10;
const MAX_SHORT_BYTES = GROWTH_BYTES / 4;
const ZEROS = new Uint8Array(BLOCK_BYTES + GROWTH_BYTES);

export function valueFile(path: string, number: number): string {
  return join(path, `values.${number}`);
}

/** The numbers of the value files in a store's folder, in ascending order. */
export function valueFilesIn(path: string): number[] {
  const names = readdirSync(path).map((name) => NAME.exec(name)?.[1]);
  return names
    .filter((digits) => digits !== undefined)
    .map(Number)
    .sort((a, b) => a - b);
}

/**
 * Reads a whole value file. Returns no bytes if the file is missing, since files are created when they are first
 * written to. Whether it should exist is for the caller to decide; see recovery.ts.
 */
export function valueFileBytes(path: string, number: number): Uint8Array {
  return readIfExists(valueFile(path, number)) ?? new Uint8Array();
}

/** @throws RaftError `ERR_STORAGE_CORRUPT` if the value file is missing, or shorter than `byteLength`. */
export function checkValueFile(path: string, number: number, byteLength: number): void {
  const file = valueFile(path, number);
  const size = statSync(file, { throwIfNoEntry: false })?.size;
  if (size === undefined) throw corrupt(`the value file ${file} is missing`);
  if (size < byteLength) throw corrupt(`the value file ${file} is truncated to ${size} bytes`);
}

/** Checks, without reading them, that the files of all these values are long enough; see {@link checkValueFile}. */
export function checkPlaces(path: string, places: Iterable<readonly [key: number, place: ValueLocation]>): void {
  const ends = new Map<number, number>();
  for (const [, { file, at, byteLength }] of places) ends.set(file, Math.max(ends.get(file) ?? 0, at + byteLength));
  for (const [file, end] of ends) checkValueFile(path, file, end);
}

/** @returns a descriptor for reading. @throws RaftError `ERR_STORAGE_CORRUPT` when the file is missing. */
export function openValueFile(path: string, file: number): number {
  try {
    return openSync(valueFile(path, file), "r");
  } catch (error) {
    throw codeOf(error) === "ENOENT" ? corrupt(`the value file ${valueFile(path, file)} is missing`, error) : error;
  }
}

/**
 * Reads a long value.
 * @param opened the descriptor of its file, if the caller keeps that open.
 * @throws RaftError `ERR_STORAGE_CORRUPT` when the file is missing or too short.
 */
export function readPlace(path: string, { file, at, byteLength }: ValueLocation, opened?: number): Uint8Array {
  const bytes = new Uint8Array(byteLength);
  const descriptor = opened ?? openValueFile(path, file);
  try {
    for (let read = 0; read < byteLength;) {
      const more = readSync(descriptor, bytes, read, byteLength - read, at + read);
      if (more === 0) throw corrupt(`the value file ${valueFile(path, file)} is truncated`);
      read += more;
    }
    return bytes;
  } finally {
    if (opened === undefined) closeSync(descriptor);
  }
}

/**
 * The value files of a store. They are filled in the order of a row, which is recorded in the tables. When the row is
 * full, a new one is chosen; files with no live values come first, and are overwritten from the start.
 */
export class ValueFiles {
  readonly #path: string;
  readonly #gate: Gate;
  readonly #held: HeldFiles | undefined;
  readonly #existing: Set<number>;
  /** The files of the row that are not full. The first one is written to. */
  #row: readonly number[] = [];
  /** Where the next journal record begins in that file. */
  #at = 0;
  #descriptor: number | undefined;
  /** The size of the open file. */
  #size = 0;

  /** @param held tracks the value files. */
  constructor(path: string, gate: Gate, held?: HeldFiles) {
    this.#held = held;
    this.#path = path;
    this.#gate = gate;
    this.#existing = new Set(gate.run(() => valueFilesIn(path)));
    for (const number of this.#existing) held?.closed(valueFile(path, number));
  }

  /**
   * Chooses a new row, which the next commit to the tables must store. A file that is not yet full stays first.
   * @param used the files that are in use after that commit.
   * @param hasReaders whether a reader may still need values that were in use before.
   */
  choose(used: ReadonlySet<number>, hasReaders: () => boolean): ValueRow {
    const current = this.#row.slice(0, 1);
    const free = hasReaders() ? [] : this.#unused(used, current);
    const files = [...current, ...free].slice(0, ROW_FILES);
    const highest = Math.max(0, ...this.#existing, ...current);
    for (let number = highest + 1; files.length < ROW_FILES; number++) files.push(number);
    this.#row = files;
    return { files, at: this.#at };
  }

  /**
   * Removes files that are neither in use nor in the row. Call it after the commit that stores the row.
   * @param limit the maximum number of files to remove. The default is one, since a compacted log grows again and will
   * need the files: overwriting existing blocks is twice as fast as allocating new ones.
   */
  removeUnused(used: ReadonlySet<number>, hasReaders: () => boolean, limit = 1): void {
    const unused = this.#unused(used, this.#row).slice(0, limit);
    if (unused.length > 0 && !hasReaders()) this.#remove(unused);
  }

  #unused(used: ReadonlySet<number>, row: readonly number[]): number[] {
    return [...this.#existing].filter((number) => !used.has(number) && !row.includes(number));
  }

  /**
   * Finds space for a journal record and its long values, in the current file or the next one in the row.
   * @param hasReaders as for `choose`. A reader that began before the last commit to the tables may need the data that
   * would be overwritten.
   * @param used the files that are in use.
   * @returns false if there is no space, in which case the caller must call `choose`.
   */
  findSpace(byteLength: number, hasReaders: () => boolean, used: () => ReadonlySet<number>): boolean {
    if (this.#at > 0 && this.#at + byteLength > VALUE_FILE_BYTES) {
      this.close();
      this.#held?.closed(valueFile(this.#path, this.#row[0] ?? 0));
      this.#row = this.#row.slice(1);
      this.#at = 0;
      const isNew = !this.#existing.has(this.#row[0] ?? 0);
      if (isNew && this.#unused(used(), this.#row).length >= ENOUGH_UNUSED && !hasReaders()) this.#row = [];
    }
    const [file] = this.#row;
    if (file !== undefined && this.#at === 0 && this.#existing.has(file)) {
      invariant(!used().has(file), () => `value file ${file} is in use, and would be overwritten`);
      if (hasReaders()) this.#row = [];
    }
    return this.#row.length > 0;
  }

  /**
   * Writes a journal record and its long values to the space found by `findSpace`. They are durable on return.
   * @returns where the record begins.
   */
  write(parts: readonly Uint8Array[]): { readonly file: number; readonly at: number } {
    const at = this.#at;
    const [file] = this.#row;
    invariant(file !== undefined, () => "no value file was chosen");
    const byteLength = parts.reduce((sum, part) => sum + part.byteLength, 0);
    const end = roundUpToBlock(at + byteLength);
    invariant(at === 0 || end <= VALUE_FILE_BYTES, () => `value file ${file} has no space for the bytes ${at}..${end}`);
    this.#gate.run(() => {
      if (this.#descriptor === undefined) {
        this.#descriptor = this.#open(file);
        this.#held?.opened(valueFile(this.#path, file));
        this.#size = fstatSync(this.#descriptor).size;
      }
      // The next record begins with a new block.
      const grows = end > this.#size && byteLength <= MAX_SHORT_BYTES;
      const padded = grows ? Math.min(end + GROWTH_BYTES, VALUE_FILE_BYTES) : end;
      writeAll(this.#descriptor, [...parts, ZEROS.subarray(0, padded - at - byteLength)], at);
      this.#size = Math.max(this.#size, padded);
      fdatasyncSync(this.#descriptor);
    });
    this.#at = end;
    return { file, at };
  }

  /** Reads a long value. @throws RaftError `ERR_STORAGE_CORRUPT` when its file is missing or too short. */
  read(place: ValueLocation): Uint8Array {
    return this.#gate.run(() => readPlace(this.#path, place));
  }

  /** Removes all files. None may be in use. @param hasReaders as for `choose`. */
  clear(hasReaders: () => boolean): void {
    if (this.#existing.size > 0 && !hasReaders()) this.#remove([...this.#existing]);
  }

  close(): void {
    const descriptor = this.#descriptor;
    this.#descriptor = undefined;
    if (descriptor !== undefined) this.#gate.run(() => closeSync(descriptor));
  }

  #remove(numbers: readonly number[]): void {
    for (const number of numbers) {
      this.#gate.run(() => removeFile(valueFile(this.#path, number)));
      this.#existing.delete(number);
      this.#held?.removed(valueFile(this.#path, number));
    }
  }

  #open(number: number): number {
    const file = valueFile(this.#path, number);
    const existing = ignoringSync(["ENOENT"], () => openSync(file, "r+"));
    if (existing !== undefined) return existing;
    const descriptor = openSync(file, "w+");
    inheritOwner(file);
    this.#existing.add(number);
    syncFolder(this.#path);
    return descriptor;
  }
}

function writeAll(descriptor: number, parts: readonly Uint8Array[], position: number): void {
  // One call usually writes everything.
  let written = writevSync(descriptor, parts, position);
  let start = 0;
  for (const part of parts) {
    const end = start + part.length;
    while (written < end) written += writeSync(descriptor, part, written - start, end - written, position + written);
    start = end;
  }
}
