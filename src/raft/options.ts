import type { Random } from "../base/random.ts";
import type { Batch } from "./entry.ts";
import type { PeerId } from "./message.ts";

/** All times are in milliseconds of the clock that the caller reads for `now`. */
export interface RaftOptions {
  readonly id: PeerId;
  /** The time between heartbeats of an idle leader. Several should fit into the shortest election timeout. */
  readonly heartbeatMs: number;
  /**
   * The bounds of the random election timeout (§5.2). The lower bound is also how long a peer refuses to vote against a
   * leader that it has heard from.
   */
  readonly electionMs: readonly [number, number];
  /** The most bytes of entries in one AppendEntries. A single larger entry is sent alone. */
  readonly maxMessageBytes: number;
  /**
   * The most AppendEntries that a follower may have without a reply. Together with `maxInflightBytes` it bounds the queue to
   * a slow follower, and the time for which one that catches up keeps the leader from the others.
   */
  readonly maxInflightMessages: number;
  /** The most bytes of entries that a follower may have without a reply. */
  readonly maxInflightBytes: number;
  /** How long the leader waits for another message to carry the news of a commit, before it sends one for that alone. */
  readonly commitNewsMs: number;
  /**
   * How long entries may wait for the followers that are not needed for a majority. These get fewer and larger messages, and write less
   * often while a commit waits for the others' writes. Default 0: all followers get entries at once.
   */
  readonly majorityFirstMs?: number | undefined;
  /** The number of entries before a snapshot's index that stay in the log, for followers that are slightly behind. */
  readonly snapshotTail: number;
  /** The most entries before a snapshot's index that a leader keeps for a live follower that still needs them. */
  readonly snapshotTailMax: number;
  /**
   * Limits both tails to about this many bytes, or to the size of the snapshot if that is larger: a longer tail costs more to
   * send than the snapshot. Default: no limit.
   */
  readonly snapshotTailBytes?: number | undefined;
  /** How much of the log's end is kept in memory. Older entries are read from the store when they are needed. */
  readonly cacheBytes: number;
  /**
   * How long a leader may serve reads without asking the others, counted from the beginning of a round that a majority has
   * acknowledged (dissertation 6.4.1). At most the shortest election timeout, less the possible drift between two clocks
   * during it. Default 0: no leases.
   */
  readonly leaseMs?: number | undefined;
  /**
   * Whether no process of any peer has run before this one since the machine or the app started. There is then no leader to
   * wait for and no promise to keep: the peer votes from the beginning, and campaigns at once. Default false.
   */
  readonly coldStart?: boolean | undefined;
  /** A number that rises with each process of this peer, so that replies to an earlier process are ignored. Default 0. */
  readonly incarnation?: number | undefined;
  readonly random: Random;
  /**
   * Called with each batch that the log drops from memory, so that its buffer can be reused. Effects that the caller has not
   * carried out yet may still refer to it.
   */
  readonly onEvicted?: ((batch: Batch) => void) | undefined;
}

/** Limits that suit threads of one machine. There is rarely a reason to change them. */
export const DEFAULT_LIMITS = {
  maxMessageBytes: 1 << 20,
  maxInflightMessages: 64,
  maxInflightBytes: 2 << 20,
  cacheBytes: 16 << 20,
} as const;
