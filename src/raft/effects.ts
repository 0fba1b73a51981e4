import type { Batch } from "./entry.ts";
import type { Message, PeerId } from "./message.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/*
 * Figure 2 requires a peer to update its stable storage before it responds to an RPC. A message is a promise, and a
 * crash must not make the peer forget a promise:
 *
 * 1. p1 grants its vote in term 5 to p2, and replies before the vote is on disk.
 * 2. p1 crashes, restarts without the vote, and grants it to p3.
 * 3. p2 and p3 both lead term 5.
 *
 * The obvious solution is to write inside each handler and then send. That costs a flush for every message, makes a
 * leader finish its own write before its followers can begin theirs, and ties the algorithm to a disk.
 *
 * So the algorithm does no I/O. Its steps only change memory and collect what must follow, and the caller takes all of
 * that as `Effects`: one atomic write, the messages that may precede the write, and the messages that must wait for it.
 *
 * Invariant: no message leaves before the state that it vouches for is durable.
 */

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
