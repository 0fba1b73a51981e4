import type { Replica } from "../../../cluster/replica/replica.ts";
import { type Batch, EntryReader, stampBatch } from "../../../raft/entry.ts";
import type { SnapshotInfo } from "../../../raft/snapshot-info.ts";
import { INITIAL_STATE } from "../../../storage/backup/backup-format.ts";
import type { Manifest } from "../layout.ts";
import { checkSnapshot } from "../log/log-versions.ts";
import { type Outline, type PrefixReader, readChunks, readLog, type StartPoint, stampLog } from "../log/stored-log.ts";
import type { MachineReplica } from "../machine-replica.ts";

/**
 * Loads the outline's snapshot into a replica.
 * @param check sees the chunks first, and may throw.
 * @throws as `readChunks` and `Replica.restore` do.
 */
export async function loadSnapshot(
  place: PrefixReader,
  outline: Outline,
  manifest: Manifest,
  replica: Replica,
  check?: (chunks: readonly Uint8Array[]) => void,
): Promise<void> {
  const { generation, batches, ...described } = manifest;
  const info: SnapshotInfo = { ...described, configuration: { voters: [] } };
  const chunks: Uint8Array[] = [];
  for await (const data of readChunks(place, outline, manifest)) {
    replica.prepare({ number: chunks.push(data) - 1, data, of: info });
  }
  check?.(chunks);
  replica.restore(info, chunks);
}

/**
 * Does to a spare replica what a start would do, including the migration at a version mark. Other code than the
 * guard's is rehearsed before it takes over, so its shape is judged here.
 * @param withLog whether to apply the log after the snapshot too.
 * @throws what that start would throw.
 */
export async function rehearse(
  place: PrefixReader,
  start: StartPoint,
  withLog: boolean,
  { replica, instance, versions }: MachineReplica,
): Promise<void> {
  const { outline, guard, manifest } = start;
  const log = withLog ? await readStampedLog(place, start) : [];
  versions?.begin(guard, manifest, log);
  if (manifest !== undefined) {
    await loadSnapshot(place, outline, manifest, replica, (chunks) => {
      if (versions !== undefined) checkSnapshot(versions.release, instance, { guard, manifest, log, chunks });
    });
  }
  const apply = (batch: Batch) => replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex);
  for (const batch of log) apply(batch);
  if (versions === undefined || replica.isMigrated) return;
  apply(
    stampBatch(versions.mark(), {
      firstIndex: replica.lastApplied + 1,
      term: start.generation,
      time: replica.lastTime,
    }),
  );
}

/** Reads the entries after the snapshot. @throws as `readLog` does. */
export async function readStampedLog(place: PrefixReader, { outline, manifest }: StartPoint): Promise<Batch[]> {
  return stampLog((await readLog(place, outline, manifest)).batches, manifest ?? INITIAL_STATE, place.layout);
}
