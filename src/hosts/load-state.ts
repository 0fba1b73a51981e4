import { EntryReader } from "../raft/entry.ts";
import type { SnapshotInfo } from "../raft/snapshot-info.ts";
import type { Replica } from "../replica/replica.ts";
import { INITIAL_STATE } from "../storage/backup/backup-format.ts";
import type { Manifest } from "./layout.ts";
import { type Outline, type PrefixReader, readChunks, readLog, type StartPoint, stampLog } from "./stored-log.ts";

/** Loads the outline's snapshot into a replica. @throws as `readChunks` and `Replica.restore` do. */
export async function loadSnapshot(
  place: PrefixReader,
  outline: Outline,
  manifest: Manifest,
  replica: Replica,
): Promise<void> {
  const { generation, batches, ...described } = manifest;
  const info: SnapshotInfo = { ...described, configuration: { voters: [] } };
  const chunks: Uint8Array[] = [];
  for await (const data of readChunks(place, outline, manifest)) {
    replica.prepare({ number: chunks.push(data) - 1, data, of: info });
  }
  replica.restore(info, chunks);
}

/** Does to a spare replica what a start would do. @throws what that start would throw. */
export async function rehearse(
  place: PrefixReader,
  { outline, manifest }: StartPoint,
  withLog: boolean,
  replica: Replica,
): Promise<void> {
  if (manifest !== undefined) await loadSnapshot(place, outline, manifest, replica);
  if (!withLog) return;
  const { batches } = await readLog(place, outline, manifest);
  for (const batch of stampLog(batches, manifest ?? INITIAL_STATE, place.layout)) {
    replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex);
  }
}
