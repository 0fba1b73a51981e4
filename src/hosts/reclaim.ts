import { is } from "./etcd.ts";
import { decodeJson, type Guard, type Manifest } from "./layout.ts";
import type { Place } from "./stored-log.ts";

/* Gives back the room in etcd that the log does not need. All requests here work in an etcd that is full. They throw EtcdError. */

/** How long the answer to a compaction is waited for, in milliseconds. etcd goes on with one that takes longer. */
const COMPACT_MS = 15_000;

/**
 * Deletes what the last state has replaced, and the parts of states that were given up.
 * @param writing the generation of a state that this host is about to write, with the lock.
 * @returns etcd's revision afterwards.
 */
export async function sweep({ requests: { etcd }, layout }: Place, writing?: number): Promise<number> {
  const read = async (key: string) => (await etcd.call("Range", { key })).kvs[0];
  // In this order: without a lock, all states up to that guard's are finished or fenced off, and the manifest has the last word on them.
  const guard = await read(layout.guard);
  const lock = await read(layout.lock);
  const manifest = await read(layout.manifest);
  const last = manifest === undefined ? 0 : decodeJson<Manifest>(manifest.key, manifest.value).generation;
  const { isClosing = true, isFilling = false } = guard === undefined ? {} : decodeJson<Guard>(guard.key, guard.value);
  // The state of a closing log is written under the guard that it has.
  const ended = lock === undefined && !isFilling ? (guard?.mod_revision ?? 0) + (isClosing ? 0 : 1) : 0;
  const givenUp = layout.chunks(last + 1, writing === guard?.mod_revision ? (writing ?? 0) : ended);
  const ranges = [layout.batches(0, last), layout.chunks(0, last), givenUp];
  let revision = 0;
  for (const range of ranges.filter(({ key, range_end }) => key < range_end)) {
    revision = (await etcd.call("DeleteRange", range)).header?.revision ?? 0;
  }
  return revision || ((await etcd.call("Range", { key: layout.guard, count_only: true })).header?.revision ?? 0);
}

/** Compacts etcd's history. @param physical whether to wait until the room is free. */
export async function compact({ requests }: Place, revision: number, physical: boolean): Promise<void> {
  try {
    await requests.etcd.call("Compact", { revision, physical }, COMPACT_MS);
  } catch (error) {
    if (!is(error, "compacted")) throw error;
  }
}

/**
 * Compacts the history between two revisions in equal steps. etcd copies each page from which it removes a revision, and can use the old
 * page only after the commit. Obsolete revisions of the head and the lock lie beside every batch and chunk, so a single step would grow
 * the file by all that it keeps.
 */
export async function compactInSteps(place: Place, from: number, to: number, steps: number): Promise<void> {
  for (let left = Math.max(0, Math.min(steps, to - from) - 1); left >= 0; left--) {
    await compact(place, to - Math.floor(((to - from) * left) / steps), true);
  }
}

/** Shrinks the members' files, and lets etcd take writes again after it has reached its quota. */
export async function disarm({ requests: { etcd } }: Place): Promise<void> {
  // The others need it even if one member is down.
  const failure = await etcd.defragment().catch((error: unknown) => error);
  const { alarms } = await etcd.call("Alarm", { action: "GET" });
  for (const alarm of alarms)
    if (alarm.alarm === "NOSPACE") await etcd.call("Alarm", { action: "DEACTIVATE", ...alarm });
  if (failure !== undefined) throw failure;
}

/** What the operator is told when etcd does not let this host compact. */
export function compactionRefused({ message }: Error): string {
  return (
    `etcd.compact has no effect, because etcd refuses it (${message}). Since 3.5.28 and 3.6.9 it needs the role root: ` +
    "grant that, or run etcd with --auto-compaction-retention"
  );
}
