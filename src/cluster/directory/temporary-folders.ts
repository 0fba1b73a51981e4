import { lstatSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lockDirectory } from "../../storage/lock/directory-lock.ts";
import { findHolder, silenceTimeoutOf } from "../../storage/lock/holder.ts";
import { findIdentity } from "./identity-file.ts";
import { removeAll } from "./release-directory.ts";

/** The prefix of temporary folder names. Six random characters follow. */
export const TEMPORARY_PREFIX = "flotilla-";
const NAME = new RegExp(`^${TEMPORARY_PREFIX}[A-Za-z0-9]{6}$`);

/**
 * Removes the temporary folders of clusters that were killed before they could clean up. A folder is removed only if it
 * belongs to this user, its lock marks it as temporary, and its holder is certainly dead. Errors are ignored.
 */
export async function removeAbandoned(): Promise<void> {
  for (const name of await readdir(tmpdir()).catch(() => [])) {
    if (!NAME.test(name)) continue;
    const path = join(tmpdir(), name);
    try {
      if (await isAbandoned(path)) await remove(path);
    } catch {
      // Another process has removed the folder, or this one lacks permission.
    }
  }
}

async function isAbandoned(path: string): Promise<boolean> {
  const holder = findHolder(path);
  if (holder?.isTemporary !== true) return false;
  const { uid } = lstatSync(path);
  return uid === (process.getuid?.() ?? 0) && (await silenceTimeoutOf(path, holder)) === 0;
}

async function remove(path: string): Promise<void> {
  const peers = Object.keys(findIdentity(path)?.peers ?? {});
  await removeAll(path, await lockDirectory(path, { isTemporary: true }), peers);
}
