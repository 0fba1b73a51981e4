import type { PeerId } from "./message.ts";
import type { Progress } from "./progress.ts";

/** A linearizable read that waits at the leader until a majority has acknowledged its round. */
interface WaitingRead {
  /** The caller's id for a local read, or the token of a forwarded one. */
  readonly id: number;
  /** The follower that forwarded the read. Undefined for a local read. */
  readonly from: PeerId | undefined;
  /** The first round that began after the read arrived. */
  readonly round: number;
  /** The commit index when the read arrived. Undefined if the leader had not committed an entry of its term yet. */
  readonly index: number | undefined;
}

/**
 * What only a leader has (Figure 2, volatile state on leaders). `becomeLeader` creates it and `becomeFollower` drops it,
 * so nothing in it outlasts the term.
 */
export class Leadership {
  /** The replication progress of each follower. */
  progress = new Map<PeerId, Progress>();
  /** When the next heartbeat is due. */
  heartbeatAt = 0;
  /** When to send the entries and the commit index that were held back because no commit needs them. */
  deferredAt = Number.POSITIVE_INFINITY;

  /** The latest round: a numbered broadcast. Replies echo the number, which proves that they were sent after it began. */
  round = 0;
  /** Whether reads arrived that need a new round. */
  roundWanted = false;
  /** The start times of the most recent rounds, without gaps. Rounds too old for a lease are dropped. */
  readonly roundTimes: { readonly round: number; readonly at: number }[] = [];
  /** Reads in the order of their rounds. */
  waitingReads: WaitingRead[] = [];

  /** The leadership transfer in progress, when it is aborted, and whether its TimeoutNow is sent (dissertation 3.10). */
  leaderTransfer: { readonly to: PeerId; readonly deadline: number; isSent: boolean } | undefined;
  /** Whether any transfer, even an aborted one, has sent TimeoutNow. That ends the lease for the rest of the term. */
  hasSentTimeoutNow = false;

  /** Whether the heartbeat timer was postponed by `probeMs` because the cluster is idle, and has not fired since. */
  isAsleep = false;
  /** Followers consent to the next sleep by acknowledging this round or a later one. */
  consentRound = 0;
  /** How many more ordinary heartbeats must precede one that announces a sleep. */
  awakeBeats = 0;
}
