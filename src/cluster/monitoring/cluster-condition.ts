import type { PeerId } from "../../raft/message.ts";
import type { Incidents } from "./incidents.ts";
import type { ReplayProgress } from "./replay-tracker.ts";

/** The space on the disk of one peer. Peers with the same `device` share `freeBytes`. */
export interface DiskSpace {
  readonly directory: string;
  readonly device: number;
  readonly freeBytes: number;
  readonly storeBytes: number;
}

export interface ArchiveCondition {
  readonly lagMs: number;
  /** The option of that name. A lag of this length is normal. */
  readonly everyMs: number;
  /** Why the latest attempt to use the archive has failed; undefined if it has succeeded. */
  readonly failure: string | undefined;
  /** Why its old files are not deleted, or its missing ones not searched for. */
  readonly upkeepFailure?: string | undefined;
}

/** A replacement that was interrupted, and that no call is working on. */
export interface UnfinishedReplacement {
  readonly peer: PeerId;
  readonly successor: PeerId;
  /** Whether an earlier version has recorded it, and the record does not tell if it is still wanted. */
  readonly isAmbiguous: boolean;
}

/** What a process knows of its cluster, as the input of a health check. Only a supervisor has the optional parts. */
export interface ClusterCondition extends Incidents {
  readonly peers?: readonly { readonly id: PeerId; readonly state: string; readonly isLearner: boolean }[];
  readonly lagging?: readonly PeerId[];
  /** The long replays. An attached process knows them too. */
  readonly replays?: readonly ReplayProgress[];
  readonly voters?: readonly { readonly id: PeerId; readonly directory: string }[];
  /** The option of that name. A peer that was added later may be in another directory. */
  readonly directories?: readonly string[] | undefined;
  readonly unfinished?: readonly UnfinishedReplacement[];
  readonly disks?: readonly DiskSpace[];
  readonly archive?: ArchiveCondition | undefined;
  /** Whether the only peer is the replica of a host on etcd. */
  readonly isHost?: boolean;
  /** A sentence for each part that this process cannot see. */
  readonly unseen: readonly string[];
}
