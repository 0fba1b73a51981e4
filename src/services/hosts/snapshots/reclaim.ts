import { is } from "../connection/etcd.ts";
import { decodeJson, type Guard, type Manifest } from "../layout.ts";
import type { PrefixClient } from "../log/stored-log.ts";

/*
 * Reclaims the space in etcd that the log no longer needs. All these requests work on a full etcd. They throw
 * EtcdError.
 */

/** The timeout for a compaction, in milliseconds. etcd still completes one that takes longer. */
const COMPACT_MS = 15_000;

/**
 * Deletes what the last snapshot has replaced, and the chunks of abandoned snapshots.
 * @param writing the generation of the snapshot that this host, holding the lock, is about to write.
 * @returns etcd's revision afterwards.
 */
export async function sweep({ requests: { etcd }, layout }: PrefixClient, writing?: number): Promise<number> {
  const read = async (key: string) => (await etcd.call("Range", { key })).kvs[0];
  // The order matters: if there is no lock, every snapshot up to that guard is complete or fenced off, and the manifest
  // read afterwards is final for them.
  const guard = await read(layout.guard);
  const lock = await read(layout.lock);
  const manifest = await read(layout.manifest);
  const last = manifest === undefined ? 0 : decodeJson<Manifest>(manifest.key, manifest.value).generation;
  const { isClosing = true, isFilling = false } = guard === undefined ? {} : decodeJson<Guard>(guard.key, guard.value);
  // A closing log's snapshot is written under the existing guard.
  const ended = lock === undefined && !isFilling ? (guard?.mod_revision ?? 0) + (isClosing ? 0 : 1) : 0;
  const abandoned = layout.chunks(last + 1, writing === guard?.mod_revision ? (writing ?? 0) : ended);
  const ranges = [layout.batches(0, last), layout.chunks(0, last), abandoned];
  let revision = 0;
  for (const range of ranges.filter(({ key, range_end }) => key < range_end)) {
    revision = (await etcd.call("DeleteRange", range)).header?.revision ?? 0;
  }
  return revision || ((await etcd.call("Range", { key: layout.guard, count_only: true })).header?.revision ?? 0);
}

/** Compacts etcd's history. @param physical whether to wait until the space is freed. */
export async function compact({ requests }: PrefixClient, revision: number, physical: boolean): Promise<void> {
  try {
    await requests.etcd.call("Compact", { revision, physical }, COMPACT_MS);
  } catch (error) {
    if (!is(error, "compacted")) throw error;
  }
}

/**
 * Compacts the history between two revisions in equal steps. etcd copies each page from which it removes a revision,
 * and can reuse the old page only after the commit. Obsolete revisions of the head and the lock lie next to every batch
 * and chunk, so a single step would grow the file by the size of all live data.
 */
export async function compactInSteps(place: PrefixClient, from: number, to: number, steps: number): Promise<void> {
  for (let left = Math.max(0, Math.min(steps, to - from) - 1); left >= 0; left--) {
    await compact(place, to - Math.floor(((to - from) * left) / steps), true);
  }
}

/** Defragments the members and clears the NOSPACE alarm, so that etcd accepts writes again. */
export async function disarm({ requests: { etcd } }: PrefixClient): Promise<void> {
  // Disarm the other members even if one is down.
  const failure = await etcd.defragment().catch((error: unknown) => error);
  const { alarms } = await etcd.call("Alarm", { action: "GET" });
  for (const alarm of alarms)
    if (alarm.alarm === "NOSPACE") await etcd.call("Alarm", { action: "DEACTIVATE", ...alarm });
  if (failure !== undefined) throw failure;
}

/** The warning for the operator when etcd does not allow this host to compact. */
export function compactionRefused({ message }: Error): string {
  return (
    `etcd.compact has no effect, because etcd refuses it (${message}). Since 3.5.28 and 3.6.9 it needs the role root: ` +
    "grant that, or run etcd with --auto-compaction-retention"
  );
}
