import { type Batch, EntryKind, EntryReader, sliceBatch } from "../../raft/entry.ts";
import { readMeta } from "../tables/layout.ts";
import { batchAt, type LogBounds, readBatches } from "../tables/log-records.ts";
import { openLog } from "../tables/opening.ts";
import type { ReadableRecords } from "../tables/records.ts";
import { chunkAt } from "../tables/snapshot-records.ts";
import { BackupEncoder, type BackupHeader, INITIAL_STATE } from "./backup-format.ts";

/** The fields of a backup's header that the caller must supply, since the store does not have them. */
export type BackupOrigin = Omit<BackupHeader, "state" | "lastIndex">;

/** About how many bytes of the log are read at a time. */
const LOG_BYTES = 256 << 10;

/**
 * Encodes a backup of a store: the current snapshot and the log after it. This also covers a durable state machine,
 * since the entries that it has applied beyond the snapshot are in the log.
 * @param records a consistent view of the store.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if a record is missing or damaged.
 */
export function* backupOf(records: ReadableRecords, origin: BackupOrigin): Generator<readonly Uint8Array[], void> {
  const pointer = readMeta(records, "snapshot");
  const { log } = openLog(records, pointer?.info);
  const { lastIndex } = log;
  const { currentTerm } = readMeta(records, "hardState");
  const state = pointer === null ? stateBefore(batchAt(records, log, 1)) : stateOf(pointer.info);
  const encoder = new BackupEncoder();
  yield encoder.begin({
    ...origin,
    currentTerm: Math.max(currentTerm, origin.currentTerm),
    state,
    lastIndex,
  });
  for (let chunk = 0; chunk < (pointer?.info.chunks ?? 0); chunk++) {
    if (pointer !== null) yield* encoder.content("state", chunkAt(records, pointer, chunk));
  }
  const first = (state?.index ?? 1) + 1;
  for (const batches of batchesFrom(records, log, first)) {
    yield* encoder.content("log", Buffer.concat(batches.map(({ bytes }) => bytes)));
  }
  yield encoder.end();
}

/** A backup leaves out entry 1 if that is the configuration, since a restored cluster has its own. */
function stateBefore(first: Batch): BackupHeader["state"] {
  const entries = new EntryReader(first, 1);
  return entries.next() && entries.kind === EntryKind.configuration ? null : INITIAL_STATE;
}

function stateOf({ index, term, time, version, bytes }: NonNullable<BackupHeader["state"]>): BackupHeader["state"] {
  return { index, term, time, version, bytes };
}

/** Reads the log starting at entry `first`, a few batches at a time. */
function* batchesFrom(records: ReadableRecords, log: LogBounds, first: number): Generator<Batch[]> {
  for (let next = first; next <= log.lastIndex; ) {
    const batches = readBatches(records, log, next, LOG_BYTES);
    const [head, ...others] = batches;
    // The first batch may begin before that entry.
    if (head !== undefined) yield [sliceBatch(head, next, head.lastIndex), ...others];
    next = (batches.at(-1)?.lastIndex ?? log.lastIndex) + 1;
  }
}
