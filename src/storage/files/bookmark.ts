import { closeSync, constants, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { getFloat64, getUint32, setFloat64, setUint32 } from "../../base/bytes/bytes.ts";
import { crc32 } from "../../base/bytes/crc32.ts";
import { inheritOwner } from "./owner.ts";
import { readIfExists } from "./system-calls.ts";

/*
 * A file that has lost its latest writes, or was restored from an older copy, passes every checksum. So after each
 * commit a store records its progress in another file, the bookmark.
 *
 * The bookmark is written after the commit is durable, and is never flushed. It can thus be behind the store, but never
 * ahead of it: a store that is behind its bookmark is damaged. A bookmark that is missing, damaged or old proves
 * nothing and does no harm, so versions that do not write it can use the store in between.
 *
 *      0 u32 checksum     CRC-32 of the bytes after it
 *      4 f64 transaction
 *     12     journal      8 bytes
 *     20 f64 record
 *     28 f64 valueFile
 */
const TRANSACTION_AT = 4;
const JOURNAL_AT = 12;
const RECORD_AT = 20;
const VALUE_FILE_AT = 28;
const BOOKMARK_BYTES = 36;

/** A lower bound on a store's progress. */
export interface Bookmark {
  /** The number of LMDB's last transaction. */
  readonly transaction: number;
  /** The id of the journal that `record` belongs to, in hexadecimal. */
  readonly journal: string;
  /** The number of the last journal record after that transaction, or 0. */
  readonly record: number;
  /** The number of the last value file that was written to after that transaction, or 0. */
  readonly valueFile: number;
}

const NO_BOOKMARK: Bookmark = { transaction: 0, journal: "", record: 0, valueFile: 0 };

export function bookmarkFile(path: string): string {
  return join(path, "bookmark");
}

/**
 * Reads the bookmark of the store in the folder `path`. One that is missing or damaged reads as no progress. If the
 * store is in use, call this before reading anything that is compared with the result.
 * @throws file system errors.
 */
export function readBookmark(path: string): Bookmark {
  const bytes = readIfExists(bookmarkFile(path))?.subarray(0, BOOKMARK_BYTES);
  if (bytes === undefined) return NO_BOOKMARK;
  if (bytes.byteLength < BOOKMARK_BYTES || getUint32(bytes, 0) !== crc32(bytes.subarray(TRANSACTION_AT))) {
    return NO_BOOKMARK;
  }
  return {
    transaction: getFloat64(bytes, TRANSACTION_AT),
    journal: bytes.toString("hex", JOURNAL_AT, RECORD_AT),
    record: getFloat64(bytes, RECORD_AT),
    valueFile: getFloat64(bytes, VALUE_FILE_AT),
  };
}

/** Advances the bookmark of an open store. */
export class BookmarkWriter {
  readonly #descriptor: number;
  readonly #bytes = new Uint8Array(BOOKMARK_BYTES);
  readonly #content = this.#bytes.subarray(TRANSACTION_AT);

  /** Opens or creates the file, and leaves its content as it is. @throws file system errors. */
  constructor(path: string) {
    const file = bookmarkFile(path);
    this.#descriptor = openSync(file, constants.O_RDWR | constants.O_CREAT);
    inheritOwner(file);
  }

  /** Records that LMDB has committed this transaction, which includes all journal records so far. */
  afterTransaction(transaction: number): void {
    this.#bytes.fill(0);
    setFloat64(this.#bytes, TRANSACTION_AT, transaction);
    this.#write();
  }

  /** Records that a journal record is durable. @param valueFile the value file that it is in, if any. */
  afterRecord(journal: Uint8Array, record: number, valueFile: number | undefined): void {
    this.#bytes.set(journal, JOURNAL_AT);
    setFloat64(this.#bytes, RECORD_AT, record);
    if (valueFile !== undefined) setFloat64(this.#bytes, VALUE_FILE_AT, valueFile);
    this.#write();
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #write(): void {
    setUint32(this.#bytes, 0, crc32(this.#content));
    try {
      writeSync(this.#descriptor, this.#bytes, 0, BOOKMARK_BYTES, 0);
    } catch {
      // The commit has succeeded, and the bookmark is allowed to lag.
    }
  }
}
