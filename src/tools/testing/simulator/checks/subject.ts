import type { SnapshotPolicy } from "../../../../actors/peer/snapshot-policy.ts";
import type { PeerId } from "../../../../raft/message.ts";
import type { Raft } from "../../../../raft/raft.ts";
import type { DiskImage } from "./disk-image.ts";

/** The parts of a peer's process that the checks need. */
export interface Subject {
  readonly id: PeerId;
  readonly incarnation: number;
  readonly raft: Pick<
    Raft,
    | "role"
    | "isQuiescent"
    | "wakeAt"
    | "currentTerm"
    | "votedFor"
    | "leader"
    | "commitIndex"
    | "log"
    | "snapshot"
    | "configuration"
    | "committedConfiguration"
    | "transferTarget"
    | "electionMs"
  >;
  readonly lastApplied: number;
  readonly driver?: { readonly keepsLog: boolean };
  readonly snapshots?: Pick<SnapshotPolicy, "isSpaced">;
  /** The current or last loop iteration. `since` is when its first input arrived, by the process's clock. */
  readonly current: { readonly since: number };
  /** The time on the process's clock. */
  now(): number;
  /** The image of the peer's disk, which all processes of the peer share. */
  readonly image: DiskImage;
}

/** The name of a process in messages. */
export function nameOf({ id, incarnation }: Pick<Subject, "id" | "incarnation">): string {
  return `${id} (incarnation ${incarnation})`;
}
