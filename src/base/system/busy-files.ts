import { type RmOptions, renameSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname } from "node:path";
import { delay } from "../../timers.ts";
import { platform } from "./platform.ts";
import { replaceLastStat, unlinkSpecialFiles } from "./special-files.ts";

/*
 * Windows refuses to replace a file that any process has open, to rename a folder with an open file, and to delete a
 * file unless its openers allow that. Virus scanners and indexers open new files for a moment, and so do other processes
 * of flotilla. These functions retry there for about a second. Elsewhere they make one attempt.
 */

const WAITS_MS = [1, 4, 15, 30, 50, 100, 200, 300, 300];
const BUSY = new Set<unknown>(["EPERM", "EACCES", "EBUSY"]);
const RECURSIVE = { recursive: true, force: true };

/** Renames a file or a folder, replacing a file with the new name. @throws file system errors. */
export function renamePath(from: string, to: string): void {
  whileBusy(() => renameSync(from, to));
}

/** Deletes a file, if it exists. @throws file system errors. */
export function removeFile(file: string): void {
  remove(file, { force: true });
}

/** Deletes a folder with its content, or a file, if it exists. @throws file system errors. */
export function removeTreeSync(path: string): void {
  remove(path, RECURSIVE);
}

/** Like {@link removeTreeSync}, without blocking. */
export async function removeTree(path: string): Promise<void> {
  await unlinkSpecialFiles(path);
  for (let attempt = 0; ; attempt++) {
    try {
      return await rm(path, RECURSIVE);
    } catch (error) {
      await delay(waitAfter(error, attempt));
    }
  }
}

function remove(path: string, options: RmOptions): void {
  try {
    whileBusy(() => rmSync(path, options));
  } finally {
    replaceLastStat(dirname(path));
  }
}

function whileBusy(change: () => void): void {
  for (let attempt = 0; ; attempt++) {
    try {
      change();
      return;
    } catch (error) {
      const waitMs = waitAfter(error, attempt);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, waitMs);
    }
  }
}

/** The milliseconds until the next attempt. @throws the error if there is none. */
function waitAfter(error: unknown, attempt: number): number {
  const { code } = error as NodeJS.ErrnoException;
  const waitMs = WAITS_MS[attempt];
  // A file that was deleted while open stays in its folder until it is closed.
  if (platform.locksOpenFiles && waitMs !== undefined && (BUSY.has(code) || code === "ENOTEMPTY")) return waitMs;
  throw error;
}
