import { accessSync, constants, existsSync, statSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../../base/busy-files.ts";
import { RaftError } from "../../base/errors.ts";
import { copyFiles, filesOf } from "../backup/copy-store.ts";
import { codeOf } from "../files/sync.ts";
import { dataFile, FOREIGN_LOCK, lockFile } from "../lmdb/lmdb-file.ts";
import { readStore, type StoreReader } from "./read-store.ts";
import type { ReadingOptions, ReadingTask } from "./reading-task.ts";
import type { StoreReport } from "./store-report.ts";

/** How much of the store to read (by default everything), and what to return in addition to the report. */
export type StoreInspection = Partial<Pick<ReadingTask, "depth" | "isNew" | "entries" | "backup" | "answerer">> &
  ReadingOptions & {
    /** Shares the process with other inspections. Only for one that needs nothing but the report. */
    readonly reader?: StoreReader | undefined;
  };

/**
 * Reads a store in a child process, without modifying it. The store may be in use by this process or another. A damaged
 * store is read as far as possible.
 * @param path the store's folder.
 * @throws RaftError `ERR_STORAGE_FAILED` if its files cannot be read; `ERR_ABORTED` if the signal is aborted.
 */
export async function inspectStore(
  path: string,
  { depth = "all", isNew, entries, backup, answerer, reader, ...options }: StoreInspection = {},
): Promise<StoreReport> {
  const task = { depth, isNew, entries, backup, answerer };
  const read = (path: string) =>
    reader ? reader.read({ path, depth, isNew }, options) : readStore({ ...task, path }, options);
  let obstacle = `its readers need write access to ${lockFile(path)}`;
  if (!isStore(path) || canLock(path)) {
    try {
      return await read(path);
    } catch (error) {
      // Only the child can look into the lock file, since this process may have the store open.
      const { cause } = error as Error;
      if (codeOf(cause) !== FOREIGN_LOCK) throw error;
      obstacle = (cause as Error).message;
    }
  }
  // LMDB's lock file cannot be used. Unless the store is being written to, a copy of it can be read instead.
  const copy = await mkdtemp(join(tmpdir(), "flotilla-inspect-"));
  try {
    await copyUnchanged(path, copy, obstacle);
    return await read(copy);
  } finally {
    await removeTree(copy);
  }
}

/** Whether the folder contains a store that this user can see. */
export function isStore(path: string): boolean {
  return existsSync(dataFile(path));
}

/**
 * Copies the files one by one.
 * @param obstacle why the store cannot be read in place.
 * @throws RaftError `ERR_STORAGE_FAILED` if the store is written to during the copy.
 */
async function copyUnchanged(path: string, copy: string, obstacle: string): Promise<void> {
  const before = fileStamps(path);
  await copyFiles(path, copy);
  if (fileStamps(path) === before) return;
  throw new RaftError("ERR_STORAGE_FAILED", `${path} is being written to, and ${obstacle}`);
}

/** A fingerprint that changes with every write to the store. */
function fileStamps(path: string): string {
  return filesOf(path)
    .map((file) => {
      const { size, mtimeNs } = statSync(file(path), { bigint: true });
      return `${size}/${mtimeNs}`;
    })
    .join();
}

/** Whether LMDB's lock file exists, and this user may write to it. */
function canLock(path: string): boolean {
  try {
    accessSync(lockFile(path), constants.R_OK | constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
