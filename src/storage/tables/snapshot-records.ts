import { invariant } from "../../base/errors/errors.ts";
import type { SnapshotChunk } from "../../raft/effects.ts";
import { isStreamed, type SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { AppliedState } from "../store.ts";
import { corrupt, sealChunk, unsealChunk } from "./codec.ts";
import { metaWrite, type SnapshotPointer } from "./layout.ts";
import type { ReadableRecords, RecordWrite } from "./records.ts";

/**
 * The chunks in the table `snapshot`: first those of the current snapshot, then the staged ones. Each chunk gets a new
 * key, greater than all others, so no chunk ever replaces another.
 */
export interface SnapshotBounds {
  readonly pointer: SnapshotPointer | null;
  /** The keys from `stagedFrom` up to, but not including, `nextKey` are those of the staged chunks. */
  readonly stagedFrom: number;
  readonly stagedBytes: number;
  readonly nextKey: number;
}

/** Describes a snapshot in an error message. */
export function describeSnapshot(info: SnapshotInfo | undefined): string {
  return info === undefined ? "no snapshot" : `a snapshot of entry ${info.index} of term ${info.term}`;
}

/** Finds the chunks when a store is opened. Chunks that were staged before are useless, and become unused records. */
export function openSnapshots(records: ReadableRecords, pointer: SnapshotPointer | null): SnapshotBounds {
  const lastKey = records.floor("snapshot", Number.MAX_SAFE_INTEGER) ?? -1;
  const nextKey = Math.max(lastKey + 1, keyAfterSnapshot(pointer));
  return { pointer, stagedFrom: nextKey, stagedBytes: 0, nextKey };
}

/** The key after the last chunk of the current snapshot. */
export function keyAfterSnapshot(pointer: SnapshotPointer | null): number {
  return pointer === null ? 0 : pointer.firstKey + pointer.info.chunks;
}

/** Stages a chunk. @param scratch see `sealChunk`. */
export function planChunk(
  writes: RecordWrite[],
  bounds: SnapshotBounds,
  { number, data }: SnapshotChunk,
  scratch: Uint8Array,
): SnapshotBounds {
  const { nextKey } = bounds;
  const { stagedFrom, stagedBytes } = number === 0 ? { stagedFrom: nextKey, stagedBytes: 0 } : bounds;
  invariant(
    number === nextKey - stagedFrom,
    () => `cannot stage chunk ${number} of a snapshot when ${nextKey - stagedFrom} chunks are staged`,
  );
  writes.push({ table: "snapshot", key: nextKey, value: sealChunk(nextKey, data, scratch), append: true });
  return { pointer: bounds.pointer, stagedFrom, stagedBytes: stagedBytes + data.byteLength, nextKey: nextKey + 1 };
}

/** Whether the on-disk state serves as the snapshot, but lacks entries that the snapshot covers. */
export function lacksState(info: SnapshotInfo | undefined, applied: AppliedState | undefined): boolean {
  return info !== undefined && isStreamed(info) && (applied?.index ?? 0) < info.index;
}

/** Describes the problem that {@link lacksState} detects. */
export function describeLack(info: SnapshotInfo | undefined, applied: AppliedState | undefined): string {
  return `the machine's state must include entry ${info?.index}, but ends with entry ${applied?.index ?? 0}`;
}

/** Makes the staged chunks the current snapshot, or discards them for one that has no chunks. */
export function planSnapshot(writes: RecordWrite[], bounds: SnapshotBounds, info: SnapshotInfo): SnapshotBounds {
  const { pointer: before, nextKey } = bounds;
  const { stagedFrom, stagedBytes } = isStreamed(info) ? { stagedFrom: nextKey, stagedBytes: 0 } : bounds;
  const chunks = nextKey - stagedFrom;
  invariant(
    chunks === info.chunks && stagedBytes === info.bytes,
    () =>
      `a snapshot of ${info.chunks} chunks and ${info.bytes} bytes, but ${chunks} chunks and ${stagedBytes} bytes are staged`,
  );
  invariant(
    info.index > (before?.info.index ?? 0),
    () => `a snapshot up to entry ${info.index} cannot replace one up to entry ${before?.info.index}`,
  );
  const pointer = { info, firstKey: stagedFrom };
  writes.push(metaWrite("snapshot", pointer));
  return { pointer, stagedFrom: nextKey, stagedBytes: 0, nextKey };
}

/** Reads the chunks of the current snapshot, each when it is needed. */
export function* chunksOf(records: ReadableRecords, pointer: SnapshotPointer): Generator<Uint8Array> {
  for (let chunk = 0; chunk < pointer.info.chunks; chunk++) yield chunkAt(records, pointer, chunk);
}

/** Reads a chunk of the current snapshot. @param chunk its number, from 0. */
export function chunkAt(records: ReadableRecords, { info, firstKey }: SnapshotPointer, chunk: number): Uint8Array {
  invariant(
    chunk >= 0 && chunk < info.chunks,
    () => `cannot read chunk ${chunk} of ${info.chunks} of the snapshot of ${info.index}`,
  );
  const key = firstKey + chunk;
  const record = records.get("snapshot", key);
  const data = record === undefined ? undefined : unsealChunk(key, record);
  if (data === undefined) {
    const what = record === undefined ? "is missing" : "fails its checksum";
    throw corrupt(`chunk ${chunk} of the snapshot of ${info.index} ${what}`);
  }
  return data;
}
