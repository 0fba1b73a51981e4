import { type Batch, sliceBatch, stampPosition } from "../../raft/entry.ts";
import { openJournaled } from "../journal/journaled.ts";
import { LmdbStore, type LmdbStoreOptions } from "../lmdb.ts";
import { corrupt } from "../tables/codec.ts";
import { batchWrite, termWrite } from "../tables/layout.ts";
import type { BackupPart, OpenBackup } from "./read-backup.ts";

/**
 * Creates a store that has entry 1 of a backup in the place of the configuration, so that all entries keep their indexes.
 * Raft only needs entry 1 to be the same in all stores of a cluster, and these are copies of one. The voters are in a record
 * of their own.
 * @param backup one whose log begins with entry 1.
 * @returns the rest of the backup, which begins with entry 2.
 */
export async function storeFirstEntry({ header, parts }: OpenBackup, options: LmdbStoreOptions): Promise<OpenBackup> {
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

async function createStore(entry: Batch, options: LmdbStoreOptions): Promise<void> {
  await (await LmdbStore.open(options)).close();
  stampPosition(entry, 0);
  const records = await openJournaled(options);
  try {
    const writes = [batchWrite(entry, 0), termWrite(entry, 0)];
    // These tables are only appended to, so the old records go first, as in a truncation.
    records.commit([...writes.map((write) => ({ ...write, value: undefined })), ...writes]);
  } finally {
    await records.close();
  }
}
