import { closeSync, fdatasyncSync, openSync, readFileSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import { invariant } from "../../base/errors.ts";
import { writeZeros } from "../files/free-space.ts";
import { syncFile, syncFolder } from "../files/sync.ts";
import { BLOCK_BYTES } from "./journal-format.ts";

/** The size of a journal file. A store with a journal keeps its content in memory too. */
export const JOURNAL_BYTES = 1 << 20;

export function journalFile(path: string): string {
  return join(path, "journal");
}

/**
 * Reads a whole journal file. Undefined if the file is missing or has the wrong size.
 * @throws file system errors.
 */
export function journalBytes(path: string): Uint8Array | undefined {
  const file = journalFile(path);
  if (statSync(file, { throwIfNoEntry: false }) === undefined) return undefined;
  const bytes = readFileSync(file);
  return bytes.byteLength === JOURNAL_BYTES ? bytes : undefined;
}

/** A journal file. It is preallocated, so that a write never has to allocate disk blocks. */
export class JournalFile {
  readonly #descriptor: number;

  /**
   * Opens the file, recreating it if it is missing or has the wrong size.
   * @throws file system errors, after which an old journal may be lost.
   */
  constructor(path: string) {
    const file = journalFile(path);
    if (!hasFullSize(file)) writeZeros(file, JOURNAL_BYTES);
    // An existing file is flushed too, since the process that created it may have died before it did so.
    syncFile(file);
    syncFolder(path);
    this.#descriptor = openSync(file, "r+");
  }

  /** Writes the range [`from`, `to`) of `journal` to the same offsets in the file. It is durable on return. */
  write(journal: Uint8Array, from: number, to: number): void {
    // A torn write then damages no earlier record, and the file never grows.
    invariant(
      from % BLOCK_BYTES === 0 && to % BLOCK_BYTES === 0 && from < to && to <= JOURNAL_BYTES,
      () => `the bytes ${from}..${to} are not whole blocks of the journal`,
    );
    for (let at = from; at < to; ) at += writeSync(this.#descriptor, journal, at, to - at, at);
    fdatasyncSync(this.#descriptor);
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

function hasFullSize(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.size === JOURNAL_BYTES;
}
