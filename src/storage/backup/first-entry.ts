import { type Batch, sliceBatch, stampPosition } from "../../raft/entry.ts";
import { openJournaled } from "../journal/journaled.ts";
import { LmdbStore, type ResolvedStoreOptions } from "../lmdb.ts";
import { corrupt } from "../tables/codec.ts";
import { batchWrite, termWrite } from "../tables/layout.ts";
import type { BackupPart, OpenBackup } from "./read-backup.ts";

/**
 * Creates a store whose entry 1 is that of a backup instead of the configuration, so that all entries keep their
 * indexes. Raft only requires entry 1 to be identical in all stores of a cluster, and they are all copies of this one.
 * The voters are stored in a separate record.
 * @param backup a backup whose log begins with entry 1.
 * @returns the rest of the backup, starting at entry 2.
 */
export async function storeFirstEntry(
  { header, parts }: OpenBackup,
  options: ResolvedStoreOptions,
): Promise<OpenBackup> {
  const iterator = parts[Symbol.asyncIterator]();
  const next = await iterator.next();
  const [first, ...others] = !next.done && next.value.kind === "log" ? next.value.batches : [];
  if (first === undefined) throw corrupt("the backup has neither a state nor entry 1");
  await createStore(sliceBatch(first, 1, 1), options);
  const batches = first.lastIndex > 1 ? [sliceBatch(first, 2, first.lastIndex), ...others] : others;
  async function* rest(): AsyncGenerator<BackupPart> {
    yield { kind: "log", batches };
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return { header: { ...header, state: null }, parts: rest() };
}

async function createStore(entry: Batch, options: ResolvedStoreOptions): Promise<void> {
  await (await LmdbStore.open(options)).close();
  stampPosition(entry, 0);
  const records = await openJournaled(options);
  try {
    const writes = [batchWrite(entry, 0), termWrite(entry, 0)];
    // These tables are append-only, so the old records are deleted first, as in a truncation.
    records.commit([...writes.map((write) => ({ ...write, value: undefined })), ...writes]);
  } finally {
    await records.close();
  }
}
