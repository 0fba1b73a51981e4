import { existsSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { findIdentity } from "../cluster/directory/identity-file.ts";
import { HungDisk, reach } from "../storage/inspection/hung-disk.ts";
import type { StoreReader } from "../storage/inspection/read-store.ts";
import { ReaderFailure } from "../storage/inspection/reading-child.ts";

/** Whether an argument names an existing directory. */
export function isDirectory(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}

/** Whether an argument names something that can be read as a stream: a regular file, a pipe or a device. */
export function isFile(path: string): boolean {
  return existsSync(path) && !isDirectory(path);
}

/**
 * Removes the directories of unmounted or hung disks from the arguments. A missing path counts as one only if another
 * argument belongs to a cluster with several directories. Otherwise it is kept, for the caller to report as a mistake.
 */
export function withoutUnmounted(paths: readonly string[]): readonly string[] {
  if (paths.filter(isOneOfSeveral).length > 0) return paths.filter((path) => reach(resolve(path)) && existsSync(path));
  for (const path of paths) if (!reach(resolve(path))) throw new HungDisk(path);
  return paths;
}

/** {@link withoutUnmounted} in the reader's process, if there can be one: a file or an archive needs none. */
export function presentOf(paths: readonly string[], reader: StoreReader): Promise<readonly string[]> {
  const here = (error: unknown) => (error instanceof ReaderFailure ? withoutUnmounted(paths) : Promise.reject(error));
  return reader.call("cli/is-directory", { withoutUnmounted }, paths).catch(here);
}

function isOneOfSeveral(path: string): boolean {
  try {
    return reach(resolve(path)) && isDirectory(path) && Object.keys(findIdentity(path)?.directories ?? {}).length > 1;
  } catch {
    // The command reports a damaged file itself.
    return false;
  }
}
