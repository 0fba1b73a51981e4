import { existsSync, statSync } from "node:fs";
import { findIdentity } from "../directory/identity-file.ts";

/** Whether an argument names an existing directory. */
export function isDirectory(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}

/** Whether an argument names something that can be read as a stream: a regular file, a pipe or a device. */
export function isFile(path: string): boolean {
  return existsSync(path) && !isDirectory(path);
}

/**
 * Removes the directories of unmounted disks from the arguments. A missing path counts as one only if another argument
 * belongs to a cluster with several directories. Otherwise it is kept, for the caller to report as a mistake.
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
