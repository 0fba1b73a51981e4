import { existsSync, lchownSync, lstatSync, mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { modeInside } from "../../base/system/private-modes.ts";
import { ANY_FILE } from "../../base/system/special-files.ts";

/** Creates a folder if it is missing, but not its parent, which may be on a disk that has gone. */
export function ensureFolder(path: string): void {
  if (existsSync(path)) return;
  mkdirSync(path, folderMode(path));
  inheritOwner(path);
}

/** The mode of a new folder in a cluster's directory; see {@link modeInside}. */
export function folderMode(path: string): number {
  return modeInside(statSync(dirname(path)).mode);
}

/**
 * Gives a new file, folder or socket to the owner of the folder that holds it. Otherwise a script of root would leave
 * files that the app cannot write. It does nothing for other users, who may not give files away.
 */
export function inheritOwner(path: string): void {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = statSync(dirname(path));
  if (uid === 0 || lstatSync(path, ANY_FILE)?.uid === BigInt(uid)) return;
  try {
    lchownSync(path, uid, gid);
  } catch {
    // Some file systems have no owners, and root in a container may lack the capability.
  }
}
