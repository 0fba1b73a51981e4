import { writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { removeFile } from "../../base/system/busy-files.ts";
import { inheritOwner } from "./owner.ts";

/** The error codes for a full disk and an exhausted quota. LMDB gives their numbers, and Windows has none for the latter. */
const FULL = new Set<unknown>(["ENOSPC", "EDQUOT", constants.errno.ENOSPC, constants.errno.EDQUOT].filter(Boolean));

/** Whether `error` is a file system error that means there is no space left. */
export function isFull(error: unknown): boolean {
  return FULL.has((error as { code?: unknown } | undefined)?.code);
}

/**
 * The free space required to open a store. A new store needs less, and so do most saves; the margin ensures that a peer
 * that stopped on a full disk restarts only when it can keep running for a while.
 */
const MIN_FREE_BYTES = 1 << 20;

/**
 * Checks that there is free space for the folder `path`, by writing a file and removing it. The free space that the
 * system reports may not be available to this user.
 * @throws a file system error if there is no space or the folder is not writable.
 */
export function checkFreeSpace(path: string): void {
  const probe = join(path, "probe");
  writeZeros(probe, MIN_FREE_BYTES);
  removeFile(probe);
}

/** Creates a file of zeros. If that fails, no part of the file remains. */
export function writeZeros(file: string, byteLength: number): void {
  try {
    writeFileSync(file, new Uint8Array(byteLength));
    inheritOwner(file);
  } catch (error) {
    try {
      removeFile(file);
    } catch {
      // The path is a folder, as the first error says, or the file cannot be removed either.
    }
    throw error;
  }
}

/**
 * The error from {@link checkFreeSpace} if the disk is full. Undefined if it is not, or the check fails for another
 * reason.
 */
export function diskFullError(path: string): unknown {
  try {
    checkFreeSpace(path);
    return undefined;
  } catch (error) {
    return isFull(error) ? error : undefined;
  }
}
