import type { RaftError } from "../../base/errors/errors.ts";
import type { PeerId } from "../../raft/message.ts";

/** What scrubbing found out about one peer. */
export interface ScrubFinding {
  readonly peer: PeerId;
  /** `store`: its files were checked against their checksums. `state`: its state was compared with the others'. */
  readonly check: "store" | "state";
  /**
   * - `sound`: nothing is wrong.
   * - `damaged`: the store is corrupt (`ERR_STORAGE_CORRUPT`).
   * - `diverged`: the state differs from that of a majority (`ERR_DIVERGED`).
   * - `disputed`: the states differ, and no majority agrees (`ERR_DIVERGED`). No peer is stopped.
   * - `skipped`: the check could not be made, for example because the peer is down.
   */
  readonly outcome: "sound" | "damaged" | "diverged" | "disputed" | "skipped";
  /** Whether the peer was stopped and marked as failed. It is not if the cluster would lose its quorum. */
  readonly isStopped: boolean;
  /** What is wrong, or why the check was skipped. Undefined if the outcome is `sound`. */
  readonly error: RaftError | undefined;
}

/** The result of one pass; see `Supervisor.scrub`. */
export interface ScrubReport {
  /** Whether every finding is `sound` or `skipped`. */
  readonly isSound: boolean;
  /** The log index at which the states were compared. Undefined if they were not. */
  readonly index: number | undefined;
  /** Two for each peer: first those about the stores, then those about the states. */
  readonly findings: readonly ScrubFinding[];
}
