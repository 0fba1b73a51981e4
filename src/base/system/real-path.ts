import { realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { platform } from "./platform.ts";

/**
 * Resolves symbolic links, with the same result before and after the directory is created. Where case is ignored, the
 * result has the case that the existing folders have on disk.
 */
export function realPathOf(path: string): string {
  try {
    return platform.ignoresCase ? realpathSync.native(path) : realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
  }
}

/** Whether two absolute paths lead to the same place. Equal paths need no access to the disk. */
export function isSamePath(one: string, other: string): boolean {
  return one === other || realPathOf(one) === realPathOf(other);
}
