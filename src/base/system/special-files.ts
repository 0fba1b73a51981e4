import { statSync } from "node:fs";
import { lstat, readdir, unlink } from "node:fs/promises";
import { join } from "node:path";

/*
 * Node.js keeps the result of a thread's last `stat` in an array that its module loader reads by mistake. While that is
 * the result for a socket or a FIFO, imports do not follow symbolic links, so a package that pnpm has installed does not
 * find its dependencies (https://github.com/nodejs/node/issues/51142). flotilla must never leave such a result behind.
 *
 * The synchronous and callback forms of `stat` write the array, and so does every form of `rm`. `stat` with `bigint`,
 * and that of `node:fs/promises`, do not.
 */

/** The options of `statSync` and `lstatSync` for a path that may be a socket or a FIFO, or may not exist. */
export const ANY_FILE = { bigint: true, throwIfNoEntry: false } as const;

/** Replaces the last result by that of a folder. Call this right after a synchronous call that may have left a socket's. */
export function replaceLastStat(folder: string): void {
  try {
    statSync(folder);
  } catch {
    // Then nothing in the folder could be examined either.
  }
}

/** Deletes the sockets and FIFOs at or below a path, so that an asynchronous `rm` finds none. Never rejects. */
export async function unlinkSpecialFiles(path: string): Promise<void> {
  try {
    const stats = await lstat(path);
    if (stats.isSocket() || stats.isFIFO()) await unlink(path);
    if (!stats.isDirectory()) return;
    const entries = (await readdir(path, { withFileTypes: true })).filter((entry) => !entry.isFile());
    for (const { name } of entries) await unlinkSpecialFiles(join(path, name));
  } catch {
    // `rm` reports what cannot be deleted.
  }
}
