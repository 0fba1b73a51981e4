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

/**
 * Removes the data file in the folder `path` if the power failed while it was created. LMDB could not open such a file.
 * Call this only for a peer that has never had a store. Any other file is kept, even a damaged one.
 */
export function removeUnfinished(path: string): void {
  if (!hasDataFile(path) || statSync(dataFile(path)).size > MAX_BYTES) return;
  const bytes = readFileSync(dataFile(path));
  if (SYSTEM_PAGE_SIZES.some((pageBytes) => isUnfinished(bytes, pageBytes))) rmSync(dataFile(path));
}

function isUnfinished(bytes: Buffer, pageBytes: number): boolean {
  if (bytes.byteLength > 3 * pageBytes) return false;
  const metas = [0, pageBytes].map((at) => bytes.subarray(at, at + pageBytes));
  return metas.every((page) => parseMeta(page)?.transaction === 0 || page.every((byte) => byte === 0));
}
