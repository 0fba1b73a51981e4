import { readFileSync, rmSync, statSync } from "node:fs";
import { dataFile, hasDataFile } from "./lmdb-file.ts";
import { parseMeta } from "./page-format.ts";

/*
 * LMDB's data file begins with two meta pages. Its first transaction writes a third page, and then waits for the disk.
 * If the power fails before that, the file can have any length up to three pages, and any of these pages can contain
 * zeros instead. The store's other files are still empty then.
 */

/** All page sizes that a system can have. */
const SYSTEM_PAGE_SIZES = [12, 13, 14, 15, 16].map((bits) => 1 << bits);
const MAX_BYTES = 3 * Math.max(...SYSTEM_PAGE_SIZES);

/** Whether the power failed while the data file in the folder `path` was created. LMDB could not open such a file. */
export function isUnfinished(path: string): boolean {
  if (!hasDataFile(path) || statSync(dataFile(path)).size > MAX_BYTES) return false;
  const bytes = readFileSync(dataFile(path));
  return SYSTEM_PAGE_SIZES.some((pageBytes) => hasNoCommit(bytes, pageBytes));
}

/** Removes an unfinished data file, and keeps any other, even a damaged one. Only for a peer that has never had a store. */
export function removeUnfinished(path: string): void {
  if (isUnfinished(path)) rmSync(dataFile(path));
}

function hasNoCommit(bytes: Buffer, pageBytes: number): boolean {
  if (bytes.byteLength > 3 * pageBytes) return false;
  const metas = [0, pageBytes].map((at) => bytes.subarray(at, at + pageBytes));
  return metas.every((page) => parseMeta(page)?.transaction === 0 || page.every((byte) => byte === 0));
}
