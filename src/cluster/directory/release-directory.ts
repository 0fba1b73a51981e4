import { existsSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../base/system/busy-files.ts";
import { canFlush } from "../../storage/files/sync.ts";
import { ignoring } from "../../storage/files/system-calls.ts";
import type { DirectoryLock } from "../../storage/lock/directory-lock.ts";
import { readBootMarker, syncStore, writeBootMarker } from "./boot-marker.ts";
import { IDENTITY_FILE, readIdentity } from "./identity-file.ts";
import { doomedName, keptName } from "./peer-folders.ts";
import { discardUnfinished } from "./unfinished-restore.ts";

/** Flushes the stores if they were written without flushes, and releases the lock. */
export async function closeDirectory(path: string, lock: DirectoryLock): Promise<void> {
  try {
    // Without a flush the marker stays, as after a crash.
    if (readBootMarker(path) === undefined || !canFlush()) return;
    for (const peer of Object.keys(readIdentity(path).peers)) await syncStore(join(path, peer));
    writeBootMarker(path, undefined);
  } finally {
    await lock.release();
  }
}

/**
 * Removes everything that belongs to a cluster from its directory, and the directory itself if nothing else is in it.
 * The caller has locked it.
 * @param peers those known to the caller, in case `cluster.json` is gone.
 */
export async function removeAll(path: string, lock: DirectoryLock, peers: readonly string[]): Promise<void> {
  try {
    discardUnfinished(path);
    for (const name of [...peers, ...recordedFolders(path)]) await removeTree(join(path, name));
    for (const name of [IDENTITY_FILE, `.${IDENTITY_FILE}.new`]) await removeTree(join(path, name));
    if (existsSync(path)) writeBootMarker(path, undefined);
  } finally {
    await lock.release();
  }
  // The directory contains other files, another process has opened it since, or it is the root of a volume.
  await ignoring(["ENOTEMPTY", "EEXIST", "ENOENT", "EBUSY", "EACCES", "EPERM", "EROFS"], rmdir(path));
}

/** The names of the folders of all present and former peers. None if `cluster.json` cannot be read. */
function recordedFolders(path: string): string[] {
  try {
    const { peers, retired = [] } = readIdentity(path);
    return [...Object.keys(peers), ...retired].flatMap((id) => [id, keptName(id), doomedName(id)]);
  } catch {
    return [];
  }
}
