import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { removeTree } from "../../../base/system/busy-files.ts";
import { fileSystemOf } from "../../../base/system/platform.ts";
import { UsageError } from "../../text/usage-error.ts";

/** A temporary folder. Disposing of it removes the folder. */
export interface TemporaryFolder extends AsyncDisposable {
  readonly path: string;
}

/**
 * Creates a temporary folder on a disk: in `parent`, or by default in the first temporary directory that is not in
 * memory.
 * @throws UsageError if the location is not on a disk, or the folder cannot be created.
 */
export async function temporaryFolder(parent: string | undefined): Promise<TemporaryFolder> {
  const base = parent ?? [tmpdir(), "/var/tmp", process.cwd()].find(isOnDisk);
  if (base === undefined)
    throw new UsageError("temporary files are in memory on this machine: name a folder on a disk with --directory");
  if (parent !== undefined && !isOnDisk(parent)) {
    throw new UsageError(`--directory: "${parent}" does not exist, or is in memory, where an fsync costs nothing`);
  }
  return subfolder({ folder: base }, "flotilla-bench-").catch((error: Error) => {
    throw new UsageError(`cannot create a folder in "${base}": ${error.message}; name another with --directory`);
  });
}

/** Creates a temporary folder within another one. */
export async function subfolder({ folder }: { readonly folder: string }, prefix = "run_"): Promise<TemporaryFolder> {
  const path = await mkdtemp(join(folder, prefix));
  return { path, [Symbol.asyncDispose]: () => removeTree(path) };
}

function isOnDisk(folder: string): boolean {
  return unlessThrown(() => !["tmpfs", "ramfs"].includes(fileSystemOf(folder))) ?? false;
}
