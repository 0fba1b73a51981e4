import { type Batch, EntryKind, isConfiguration, packEntries, stampBatch } from "../../raft/entry.ts";

/**
 * Turns a change of membership into a no-op, and returns any other batch as it is. A cluster that is made from a backup
 * has its own peers, which the old cluster's configurations would override.
 */
export function withoutMembers(batch: Batch): Batch {
  return isConfiguration(batch.bytes) ? stampBatch(packEntries(EntryKind.noop, [new Uint8Array()]), batch) : batch;
}
