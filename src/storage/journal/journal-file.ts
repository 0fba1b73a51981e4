import { closeSync, constants, fdatasyncSync, openSync, readFileSync, readSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import { invariant } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { platform } from "../../base/system/platform.ts";
import { writeZeros } from "../files/free-space.ts";
import { syncFile, syncFolder } from "../files/sync.ts";
import { codeOf } from "../files/system-calls.ts";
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
  const size = statSync(file, { throwIfNoEntry: false })?.size;
  if (size === undefined) return undefined;
  const bytes = (size === JOURNAL_BYTES && readDirect(file)) || readFileSync(file);
  return bytes.byteLength === JOURNAL_BYTES ? bytes : undefined;
}

/**
 * A journal file. It is preallocated, so that a write never has to allocate disk blocks. Where the file system allows
 * it, writes bypass the page cache with `O_DIRECT`, which shortens each by a quarter. They still need their flush.
 */
export class JournalFile {
  readonly #file: string;
  #descriptor: number;
  /** The source of direct writes. Undefined if the file is written through the page cache. */
  #aligned: Uint8Array | undefined;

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
    const direct = openDirect(file, constants.O_RDWR);
    this.#file = file;
    this.#descriptor = direct?.descriptor ?? openSync(file, "r+");
    this.#aligned = direct?.aligned;
  }

  /** Writes the range [`from`, `to`) of `journal` to the same offsets in the file. It is durable on return. */
  write(journal: Uint8Array, from: number, to: number): void {
    // A torn write then damages no earlier record, and the file never grows.
    invariant(
      from % BLOCK_BYTES === 0 && to % BLOCK_BYTES === 0 && from < to && to <= JOURNAL_BYTES,
      () => `the bytes ${from}..${to} are not whole blocks of the journal`,
    );
    if (!this.#writeDirect(journal.subarray(from, to), from))
      for (let at = from; at < to;) at += writeSync(this.#descriptor, journal, at, to - at, at);
    fdatasyncSync(this.#descriptor);
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  /** @returns whether all bytes were written. If not, the file uses the page cache from now on. */
  #writeDirect(bytes: Uint8Array, position: number): boolean {
    if (this.#aligned === undefined) return false;
    this.#aligned.set(bytes);
    try {
      if (writeSync(this.#descriptor, this.#aligned, 0, bytes.length, position) === bytes.length) return true;
    } catch (error) {
      // A file system may accept the flag, and then demand a larger alignment.
      if (codeOf(error) !== "EINVAL") throw error;
    }
    const direct = this.#descriptor;
    this.#descriptor = openSync(this.#file, "r+");
    this.#aligned = undefined;
    closeSync(direct);
    return false;
  }
}

/**
 * Opens a file for direct I/O, if that is possible, with the aligned memory that it needs. V8 maps a resizable buffer in
 * whole pages, which take no memory until they are used.
 */
function openDirect(file: string, access: number): { aligned: Uint8Array; descriptor: number } | undefined {
  if (!platform.isLinux) return undefined;
  return unlessThrown(() => ({
    aligned: new Uint8Array(new ArrayBuffer(JOURNAL_BYTES, { maxByteLength: JOURNAL_BYTES })),
    descriptor: openSync(file, access | constants.O_DIRECT),
  }));
}

/**
 * Reads the file without the page cache, if that is possible. Linux does not guarantee that a direct write invalidates a
 * page that another process is reading.
 */
function readDirect(file: string): Uint8Array | undefined {
  const direct = openDirect(file, constants.O_RDONLY);
  if (direct === undefined) return undefined;
  const length = unlessThrown(() => readSync(direct.descriptor, direct.aligned, 0, JOURNAL_BYTES, 0));
  closeSync(direct.descriptor);
  return length === JOURNAL_BYTES ? Buffer.from(direct.aligned) : undefined;
}

function hasFullSize(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.size === JOURNAL_BYTES;
}
