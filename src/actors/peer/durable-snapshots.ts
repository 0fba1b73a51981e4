import type { Replica } from "../../cluster/replica/replica.ts";
import type { Raft } from "../../raft/raft.ts";
import type { AppliedState } from "../../storage/store.ts";
import type { OutgoingState } from "./outgoing-state.ts";
import type { DurableFacts, ReasonToSnapshot } from "./snapshot-reasons.ts";

interface DurableSnapshotsOptions {
  readonly raft: Raft;
  readonly replica: Replica;
  readonly outgoing: OutgoingState;
  readonly writeBack: () => void;
  /** Gives Raft a snapshot without chunks, of a state that is in the store. */
  readonly complete: (state: AppliedState, now: number) => void;
}

/** The snapshots of a durable state machine. Its on-disk state is its snapshot, so the log is compacted behind that. */
export class DurableSnapshots implements DurableFacts {
  readonly #options: DurableSnapshotsOptions;

  constructor(options: DurableSnapshotsOptions) {
    this.#options = options;
  }

  get isLogUnneeded(): boolean {
    const { raft, replica } = this.#options;
    return raft.replicatedIndex >= replica.lastWrittenBack.index;
  }

  /** Takes a snapshot at once. @param last the index of the previous snapshot or attempt. */
  take(reason: ReasonToSnapshot, last: number, now: number): void {
    const { raft, replica, outgoing, writeBack, complete } = this.#options;
    // The on-disk state suffices if it has at least half of the new entries. That avoids a write-back.
    const isRecent = 2 * replica.lastWrittenBack.index >= last + replica.lastApplied;
    if (reason === "awaited" || reason === "requested" || !isRecent) writeBack();
    const state = replica.lastWrittenBack;
    outgoing.end();
    if (state.index > (raft.snapshot?.index ?? 0)) complete(state, now);
    if (reason === "awaited") outgoing.pin(state.index, now);
  }

  /**
   * Whether a new peer would replay commands of earlier code that the on-disk state already includes. It begins with
   * the snapshot, or else with the first entry, and the state machine may have dropped their rules.
   */
  get hasOutdatedBase(): boolean {
    const { raft, replica } = this.#options;
    const { index, commandVersion } = replica.lastWrittenBack;
    if (!replica.tracksVersions || (raft.configuration.learners?.length ?? 0) === 0) return false;
    const isAtCode = commandVersion === replica.declaration.version && commandVersion === raft.snapshot?.commandVersion;
    const base = raft.snapshot?.index ?? 0;
    // Code of the same version may have changed before any start, and changed back since.
    return index > base && (!isAtCode || replica.restoredAt > base);
  }
}
