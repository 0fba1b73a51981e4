import type { RaftOptions } from "../../raft/options.ts";
import type { Settings } from "../shared/settings.ts";

/** The part of a heartbeat interval for which news may wait for another message: short, and such messages are rare beside the others. */
const NEWS_PART = 0.1;

/** The part of the entries between two snapshots that stays in the log, for followers that missed a few rounds. */
const SNAPSHOT_TAIL_PART = 0.1;

/** The most bytes of those entries, unless the snapshot is larger. */
const SNAPSHOT_TAIL_BYTES = 16 << 20;

/** The settings that decide the timing of the algorithm. */
type Timing = Pick<Settings, "heartbeatMs" | "electionMs" | "maxClockDrift" | "snapshotEvery">;

/** The options of the algorithm that follow from a cluster's timing. */
export function timingOf({ heartbeatMs, electionMs, maxClockDrift, snapshotEvery }: Timing) {
  return {
    heartbeatMs,
    electionMs,
    // Followers vote for nobody else for the shortest election timeout, which may be shorter by the leader's clock.
    leaseMs: (electionMs[0] * (1 - maxClockDrift)) / (1 + maxClockDrift),
    commitNewsMs: heartbeatMs * NEWS_PART,
    majorityFirstMs: heartbeatMs * NEWS_PART,
    snapshotTail: Math.floor(snapshotEvery * SNAPSHOT_TAIL_PART),
    snapshotTailMax: snapshotEvery,
    snapshotTailBytes: SNAPSHOT_TAIL_BYTES,
  } satisfies Partial<RaftOptions>;
}
