import type { TermRun } from "../../raft/log.ts";
import type { PeerId } from "../../raft/message.ts";

/** What the live page shows of a peer beyond its status. A peer reports it only while its steps are watched. */
export interface PeerDebugState {
  /** The last runs of equal terms in the log, oldest first. The last one ends at `lastIndex`. */
  readonly terms: readonly TermRun[];
  readonly lastIndex: number;
  /** The terms up to this index are final. A later entry may have been replaced since. */
  readonly commitIndex: number;
  /** A leader's view of each follower (Figure 2). Empty for other peers. */
  readonly followers: readonly { readonly id: PeerId; readonly nextIndex: number; readonly matchIndex: number }[];
  /** The election timer, and its longest timeout, in milliseconds. Undefined for a leader and for a learner. */
  readonly timer: { readonly leftMs: number; readonly maxMs: number } | undefined;
  /** The peer to which this leader is transferring its leadership. */
  readonly transferTarget: PeerId | undefined;
}
