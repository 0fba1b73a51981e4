import { existsSync } from "node:fs";
import { codeOf } from "../files/system-calls.ts";
import { dataFile } from "../lmdb/lmdb-file.ts";
import { HungDisk, reach } from "./hung-disk.ts";
import { readStore, type StoreReader } from "./read-store.ts";
import type { ReadingOptions, ReadingTask } from "./reading-task.ts";
import type { StoreReport } from "./store-report.ts";

/** How much of the store to read (by default everything), and what to return in addition to the report. */
export type StoreInspection = Partial<
  Pick<ReadingTask, "depth" | "isNew" | "entries" | "backup" | "answerer" | "hung">
> &
  ReadingOptions & {
    /** Shares the process with other inspections. Only for one that needs nothing but the report. */
    readonly reader?: StoreReader | undefined;
  };

/**
 * Reads a store in a child process, without modifying it. The store may be in use by this process or another. A damaged
 * store is read as far as possible.
 * @param path the store's folder.
 * @throws RaftError `ERR_STORAGE_FAILED` if its files cannot be read, also as a `HungDisk`; `ERR_ABORTED` if the signal
 * is aborted.
 */
export async function inspectStore(path: string, inspection: StoreInspection = {}): Promise<StoreReport> {
  const { depth = "all", isNew, entries, backup, answerer, reader, hung = new Set(), ...options } = inspection;
  if (!reach(path, hung)) throw new HungDisk(path);
  const task = { path, depth, isNew, entries, backup, answerer, hung };
  return (reader ? reader.read(task, options) : readStore(task, options)).catch((error: Error) => {
    if (codeOf(error.cause) !== "SAME_PID") throw error;
    return inspectStore(path, inspection);
  });
}

/** Whether the folder contains a store that this user can see. */
export function isStore(path: string): boolean {
  return reach(path) && existsSync(dataFile(path));
}

/**
 * Whether a store has been deleted, as when its peer is replaced. A failure to read it then says nothing about the
 * cluster.
 */
export async function hasGone(path: string, reader: StoreReader): Promise<boolean> {
  return !(await reader.call("storage/inspection/inspect-store", { isStore }, path)) && reach(path, reader.hung);
}
