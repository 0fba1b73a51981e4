import { constants, existsSync } from "node:fs";
import { copyFile, mkdir, open } from "node:fs/promises";
import { bookmarkFile } from "../files/bookmark.ts";
import { folderMode, inheritOwner } from "../files/owner.ts";
import { canFlush, syncFile, syncNewFolder } from "../files/sync.ts";
import { noGate } from "../gate.ts";
import { journalFile } from "../journal/journal-file.ts";
import { openJournaled } from "../journal/journaled.ts";
import { valueFile, valueFilesIn } from "../journal/value-files.ts";
import { dataFile, prepareFolder } from "../lmdb/lmdb-file.ts";
import { type Meta, metaWrite } from "../tables/layout.ts";

/** The files of the store in the folder `path`. Each is a function that returns the path of that file in any folder. */
export function filesOf(path: string): ((path: string) => string)[] {
  const values = valueFilesIn(path).map((number) => (folder: string) => valueFile(folder, number));
  return [bookmarkFile, dataFile, journalFile, ...values].filter((file) => existsSync(file(path)));
}

/** Copies the files of a store into an existing folder. The store must not be open. */
export async function copyFiles(from: string, to: string): Promise<void> {
  for (const file of filesOf(from)) await copyFile(file(from), file(to), constants.COPYFILE_FICLONE);
}

/** Flushes a store's files on the thread pool, so that the synchronous flushes that follow do not block for long. */
async function flushCopies(path: string): Promise<void> {
  if (!canFlush()) return;
  for (const file of filesOf(path)) {
    const handle = await open(file(path), "r+");
    await handle.sync().finally(() => handle.close());
  }
}

/**
 * Creates a store for one peer by copying another's. The log and the snapshot are the same; the identity, the vote and
 * the incarnation are those given here. The new store is durable on return.
 * @param from the folder of the store to copy, which must be intact and not open.
 * @param to the folder of the new store, which must not exist yet.
 */
export async function copyStore(
  from: string,
  to: string,
  { identity, hardState, incarnation }: Pick<Meta, "identity" | "hardState" | "incarnation">,
): Promise<void> {
  await mkdir(to, folderMode(to));
  inheritOwner(to);
  await copyFiles(from, to);
  for (const file of filesOf(to)) inheritOwner(file(to));
  await flushCopies(to);
  prepareFolder(to, { mustExist: true });
  const records = await openJournaled({ path: to, durability: "disk", gate: noGate });
  try {
    records.commit([
      metaWrite("identity", identity),
      metaWrite("hardState", hardState),
      metaWrite("incarnation", incarnation),
    ]);
  } finally {
    await records.close();
  }
  for (const file of [dataFile(to), ...valueFilesIn(to).map((number) => valueFile(to, number))]) syncFile(file);
  syncNewFolder(to);
}
