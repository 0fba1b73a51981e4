import { type Batch, EntryKind, isConfiguration, packEntries, stampBatch } from "../../raft/entry.ts";

/**
 * Turns a membership change into a no-op, and returns any other batch unchanged. A cluster restored from a backup has
 * its own peers, which the old cluster's configurations would override.
 */
export function withoutMembers(batch: Batch): Batch {
  return isConfiguration(batch.bytes) ? stampBatch(fillerNoop(), batch) : batch;
}

/** Packs a no-op that stands in for another entry. It has data, since an empty one has a meaning; see machine/release/versions.ts. */
export function fillerNoop(): Uint8Array {
  return packEntries(EntryKind.noop, [Buffer.from("filler")]);
}
