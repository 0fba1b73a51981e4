import type { Settings } from "../../cluster/options/settings.ts";
import { piggybackMs, type RaftOptions, snapshotTails } from "../../raft/options.ts";

/** How many bytes a spare follower may lack until the next heartbeat. It can save as many with one write to its journal. */
const MAX_DEFERRED_BYTES = 64 << 10;

/** The size limit of the entries that stay in the log after a snapshot, in bytes, unless the snapshot is larger. */
const SNAPSHOT_TAIL_BYTES = 16 << 20;

/**
 * Their age limit for a durable state machine, in maximum election timeouts. It compacts so often that the tail would
 * be most of its log. A follower that becomes leader can still serve the others if they lag by no more than this.
 */
const STREAMED_TAIL_ELECTIONS = 5;

/**
 * The interval between a sleeping leader's probes, in maximum election timeouts. By default that is 6 seconds, so a
 * leader that hangs is replaced within 10 even if nobody calls it.
 */
const PROBE_ELECTIONS = 20;

/** The settings that determine Raft's timing. */
type Timing = Pick<
  Settings,
  "heartbeatMs" | "electionMs" | "maxElectionBackoff" | "maxClockDrift" | "snapshotEvery" | "quiesce"
>;

/** Derives Raft's options from a cluster's timing. */
export function timingOf({
  heartbeatMs,
  electionMs,
  maxElectionBackoff = 0,
  maxClockDrift,
  snapshotEvery,
  quiesce,
}: Timing) {
  return {
    heartbeatMs,
    electionMs,
    ...(maxElectionBackoff > 0 && { maxElectionBackoff }),
    // Followers refuse other candidates for the minimum election timeout, which may be shorter by the leader's clock.
    leaseMs: (electionMs[0] * (1 - maxClockDrift)) / (1 + maxClockDrift),
    probeMs: quiesce ? PROBE_ELECTIONS * electionMs[1] : 0,
    commitNewsMs: piggybackMs(heartbeatMs),
    majorityFirstMs: piggybackMs(heartbeatMs),
    maxDeferredBytes: MAX_DEFERRED_BYTES,
    ...snapshotTails(snapshotEvery),
    snapshotTailBytes: SNAPSHOT_TAIL_BYTES,
    streamedTailMs: STREAMED_TAIL_ELECTIONS * electionMs[1],
  } satisfies Partial<RaftOptions>;
}
