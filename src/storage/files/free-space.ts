import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The errors of a disk that is full, and of a user who has used up a quota. */
const FULL = new Set<unknown>(["ENOSPC", "EDQUOT"]);

/** Whether `error` is an error of the file system that means that there is no room. */
export function isFull(error: unknown): boolean {
  return FULL.has((error as { code?: unknown } | undefined)?.code);
}

/**
 * How much room a disk must have before a store is opened. A new store needs less, and so do most saves. So a peer that
 * has stopped because the disk was full starts again only when there is room to continue for a while.
 */
const MIN_FREE_BYTES = 1 << 20;

/**
 * Checks that the disk of the folder `path` has room, by writing a file and removing it. The free space that a system
 * reports may not be available to this user.
 * @throws the errors of the file system, when there is no room or the folder cannot be written to.
 */
export function checkRoom(path: string): void {
  const probe = join(path, "probe");
  writeZeros(probe, MIN_FREE_BYTES);
  rmSync(probe);
}

/** Creates a file of zeros. If that fails, no part of the file remains. */
export function writeZeros(file: string, byteLength: number): void {
  try {
    writeFileSync(file, new Uint8Array(byteLength));
  } catch (error) {
    try {
      rmSync(file, { force: true });
    } catch {
      // The path is a folder, as the first error says, or the file cannot be removed either.
    }
    throw error;
  }
}

/**
 * Returns the error of {@link checkRoom} if the disk has no room. Undefined if it has, or if there is another error.
 */
export function noRoomError(path: string): unknown {
  try {
    checkRoom(path);
    return undefined;
  } catch (error) {
    return isFull(error) ? error : undefined;
  }
}
