import type { Raft } from "../../raft/raft.ts";

/** Makes a leader take the snapshot that a stale follower awaits; see raft/stale-state.ts. */
export class AwaitedSnapshots {
  #requested = 0;

  /** Whether to request a snapshot now. Each is requested once, so that one that fails is not repeated in every iteration. */
  isDue({ awaitedSnapshot }: Pick<Raft, "awaitedSnapshot">, lastApplied: number): boolean {
    if (awaitedSnapshot <= this.#requested || awaitedSnapshot > lastApplied) return false;
    this.#requested = awaitedSnapshot;
    return true;
  }
}
