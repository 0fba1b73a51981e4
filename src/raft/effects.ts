import type { Batch } from "./entry.ts";
import type { Message, PeerId } from "./message.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/** The persistent state of Figure 2 apart from the log. Term and vote are always written together. */
export interface HardState {
  readonly currentTerm: number;
  readonly votedFor: PeerId | undefined;
}

/** One chunk of a snapshot that is still being staged. */
export interface SnapshotChunk {
  /** Chunk 0 begins a new snapshot and discards the staged chunks of any other. */
  readonly number: number;
  readonly data: Uint8Array;
  /** The leader's snapshot that this chunk belongs to. Undefined for the peer's own snapshot. */
  readonly of?: SnapshotInfo;
}

/**
 * One atomic write: either all of it becomes durable, or none of it. The store applies the fields in the order below.
 */
export interface Save {
  /** The new term and vote, if they changed. */
  readonly hardState: HardState | undefined;
  /** Chunks to add to those already staged. */
  readonly chunks: readonly SnapshotChunk[];
  /**
   * Makes the staged chunks the current snapshot, replacing the previous one. A snapshot with 0 chunks discards them
   * instead. Only a caller that completes such snapshots needs a store that accepts them.
   */
  readonly snapshot: SnapshotInfo | undefined;
  /** Discards the whole log. The next entry follows the last one that this snapshot includes (§7). */
  readonly resetTo: SnapshotInfo | undefined;
  /** Deletes the entries from this index on, before `batches` are appended. */
  readonly truncateFrom: number | undefined;
  /** Entries to append. The batches are consecutive and begin where the log ends. */
  readonly batches: readonly Batch[];
  /** Deletes the entries up to this index, which the snapshot covers. It is the last index of a batch. */
  readonly compactTo: number | undefined;
}

/** A save that changes nothing. Spread it to build other saves. */
export const EMPTY_SAVE: Save = {
  hardState: undefined,
  chunks: [],
  snapshot: undefined,
  resetTo: undefined,
  truncateFrom: undefined,
  batches: [],
  compactTo: undefined,
};

/** A message and its recipient. */
export interface Outgoing {
  readonly to: PeerId;
  readonly message: Message;
}

/** A linearizable read that may be served once `index` is applied. */
export interface ReleasedRead {
  readonly id: number;
  readonly index: number;
}

/**
 * What the caller must do, in this order: send `before`, write `save` and report it with `saved`, send `after`.
 *
 * A message may be sent before the save only if it reveals nothing that the save makes durable. Two kinds qualify: a
 * leader's replication messages, since its term and its own vote were durable before it was elected (dissertation
 * 10.2.1), and a follower's acknowledgement of a snapshot chunk, since an incomplete snapshot does not survive a
 * restart anyway.
 */
export interface Effects {
  readonly before: readonly Outgoing[];
  readonly save: Save | undefined;
  readonly after: readonly Outgoing[];
  /** The snapshot to restore the state machine from, once `save` is durable. */
  readonly restore: SnapshotInfo | undefined;
  readonly reads: readonly ReleasedRead[];
  /** The ids of reads that this peer cannot serve, because it lost its leadership or its leader. */
  readonly refusedReads: readonly number[];
}
