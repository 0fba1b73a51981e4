import { decodeJson, type Layout, type Manifest } from "../layout.ts";
import type { KeyValue, LogPut } from "./stored-log.ts";

/** Every put of the log rewrites one of these keys. A batch rewrites the head. */
export const LOG_KEYS = ["head", "guard", "manifest"] as const;
export type LogKey = (typeof LOG_KEYS)[number];

/** A put of one of those keys. That of a head or a guard identifies a history, since its value names a host. */
export interface Seen {
  readonly revision: number;
  /** etcd's count of the key's puts. Compaction does not change it. */
  readonly version: number;
  readonly value: string;
}

/** How far a log was read. Invariant: every batch up to the head, and up to the guard, was read. */
export type LogPosition = Readonly<Record<LogKey, Seen>>;

export function logKeyOf({ key }: KeyValue, layout: Layout): LogKey {
  if (key === layout.guard) return "guard";
  return key === layout.manifest ? "manifest" : "head";
}

/**
 * The position after a put, or undefined if there is a gap before it.
 * @param isCurrent whether it was read from the current keys. Those have only the last guard and manifest, which
 * supersede the earlier ones.
 */
export function advance(from: LogPosition, put: LogPut, layout: Layout, isCurrent: boolean): LogPosition | undefined {
  const { kv, batchesBefore } = put;
  const key = logKeyOf(kv, layout);
  // A manifest describes the start of its generation, so its order among the batches does not matter.
  if (key !== "manifest" && batchesBefore !== from.head.version) return undefined;
  if (!isCurrent) {
    if (key !== "head" && kv.version !== from[key].version + 1) return undefined;
    if (key !== "guard" && generationOf(kv, layout) > from.guard.revision) return undefined;
  }
  if (key !== "head") return { ...from, [key]: seenOf(kv) };
  return { ...from, head: { revision: kv.mod_revision, version: from.head.version + 1, value: kv.key } };
}

function generationOf({ key, value }: KeyValue, layout: Layout): number {
  return key === layout.manifest ? decodeJson<Manifest>(key, value).generation : layout.generationOf(key);
}

export function seenOf(kv: KeyValue | undefined): Seen {
  if (kv === undefined) return { revision: 0, version: 0, value: "" };
  return { revision: kv.mod_revision, version: kv.version, value: Buffer.from(kv.value).toString("latin1") };
}

export function isSame(seen: Seen, kv: KeyValue | undefined): boolean {
  const { revision, version, value } = seenOf(kv);
  return seen.revision === revision && seen.version === version && seen.value === value;
}

/** Whether a key is neither as it was seen nor newer, which means that etcd was restored from a backup. */
export function hasDiverged(seen: Seen, kv: KeyValue | undefined): boolean {
  const isNewer = kv !== undefined && kv.mod_revision > seen.revision && kv.version > seen.version;
  return !isNewer && !isSame(seen, kv);
}
