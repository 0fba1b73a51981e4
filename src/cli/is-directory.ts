import { existsSync, statSync } from "node:fs";
import { findIdentity } from "../actors/directory/identity-file.ts";

/** Whether an argument names an existing directory. */
export function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/**
 * The arguments without the directories of disks that are not mounted. A missing path counts as one only if another
 * argument belongs to a cluster with several directories. Otherwise it is a mistake, and stays for the caller to report.
 */
export function withoutUnmounted(paths: readonly string[]): readonly string[] {
  return paths.some(isOneOfSeveral) ? paths.filter((path) => existsSync(path)) : paths;
}

function isOneOfSeveral(path: string): boolean {
  try {
    return isDirectory(path) && Object.keys(findIdentity(path)?.directories ?? {}).length > 1;
  } catch {
    // The command reports a damaged file itself.
    return false;
  }
}
