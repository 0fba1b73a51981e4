import { type Costs, isCheap, isReplayLong, isReplayOverdue, isTiny } from "./snapshot-spacing.ts";
import type { TurnFacts } from "./snapshot-turns.ts";

// When a peer takes a snapshot of its own state (§7). docs/internals/architecture.md has the whole path.

/** A snapshot is due when the log since the last one exceeds both this size and {@link EXPANSION_FACTOR}. */
export const LONG_LOG_BYTES = 64 << 20;
/** That limit of the log, as a multiple of the last snapshot (dissertation 5.1.2). */
export const EXPANSION_FACTOR = 4;
/** The snapshot of a durable state machine costs nothing, so it is due at this size unless a follower lags. */
export const DURABLE_LOG_BYTES = 4 << 20;
/** A snapshot waits for the transfer of the last one, until this multiple of `every` entries has been applied since. */
const MAX_POSTPONED = 10;
/** How much of the log is kept for a follower that catches up, as a multiple of the size at which a snapshot is due. */
const MAX_POSTPONED_SIZE = 3;

/** Why a snapshot is due. */
export type ReasonToSnapshot =
  /** A follower waits for the state of a durable machine, which is sent from the store. */
  | "awaited"
  /** The app, a stop or a purge has asked for it. */
  | "requested"
  /** Raft cannot bring a follower up to date without one. */
  | "needed"
  /** A snapshot that was installed or restored is a second copy of a durable state, which the next one removes. */
  | "second-copy"
  /** A new peer would replay commands of earlier code that the durable state already includes. */
  | "outdated-base"
  /** The log since the last one has enough entries, has taken enough steps to apply, or has enough bytes. */
  | "entries"
  | "steps"
  | "bytes"
  /** A restart would take too long to apply that log; see snapshot-spacing.ts. */
  | "replay"
  /** Every follower has the log that a durable state includes. */
  | "unneeded-log"
  /** No command has come for a while; see idle-snapshots.ts. */
  | "idle";

/** Why a snapshot that is due does not begin yet. */
export type ReasonToWait =
  /** The replay has yet to pass the evidence, and a snapshot would make a wrong state permanent. */
  | "unchecked-replay"
  | "in-progress"
  /** The leader's snapshot would supersede this one. */
  | "receiving"
  /** A follower is catching up from the log that the snapshot would remove. */
  | "catch-up"
  /** The last snapshot is being sent to a live follower, which would have to begin again. */
  | "sending"
  /** The other peers may have ended because this code replays wrongly. */
  | "no-leader"
  /** The cluster is stopping, and takes a later snapshot if it needs one. */
  | "stopping"
  /** The state is large, so calls would wait until this leader has encoded it; see snapshot-turns.ts. */
  | "handover"
  /** So would the commands that this peer has accepted before its handover. */
  | "own-calls"
  /** Another peer is encoding its large state. */
  | "turn";

/** What has happened since the latest snapshot or attempt. */
export interface LogFacts {
  /** The number of entries between snapshots. 0: only on request. */
  readonly every: number;
  /** Undefined unless the snapshots are spaced by their costs. */
  readonly costs: Costs | undefined;
  /**
   * Whether a long replay is a reason. It is none after an attempt that has failed, or until this run has accepted a
   * command, since a snapshot would bar the return to the previous release.
   */
  readonly mayComeEarly: boolean;
  /** The peer's position among the members, and their number. */
  readonly position: number;
  readonly members: number;
  /** The last entry of that snapshot or attempt, and the last applied one. */
  readonly last: number;
  readonly index: number;
  /** The steps that applying those entries has taken, which a restart would repeat. */
  readonly steps: number;
  /** The size of those entries, or 0 while the whole log is short. */
  readonly bytes: number;
  /** The size of the last snapshot. */
  readonly storedBytes: number;
  /** See `Raft.needsSnapshot`. */
  readonly isNeeded: boolean;
  /** Undefined for a machine in memory. */
  readonly durable: DurableFacts | undefined;
}

/** See the reasons `outdated-base` and `unneeded-log`. */
export interface DurableFacts {
  readonly hasOutdatedBase: boolean;
  readonly isLogUnneeded: boolean;
}

/** What decides a {@link ReasonToSnapshot}. */
export interface SnapshotFacts {
  readonly isAwaited: boolean;
  readonly isRequested: boolean;
  readonly isIdle: boolean;
  /** Undefined if the log has given no reason at the last applied entry already. */
  readonly log: LogFacts | undefined;
}

/** What decides a {@link ReasonToWait}. */
export interface WaitFacts {
  readonly isReplayUnchecked: boolean;
  readonly isInProgress: boolean;
  readonly isReceiving: boolean;
  /** See `CatchUps.postponesSnapshot`. */
  readonly isCatchingUp: boolean;
  readonly isSending: boolean;
  readonly hasLeader: boolean;
  /** Whether the cluster of a machine in memory has begun to stop. */
  readonly isStopping: boolean;
  /** Whether commands that this peer has appended as a former leader await their results. */
  readonly hasOwnCalls: boolean;
  /** Undefined unless an attempt has shown that the state is large. */
  readonly turn: TurnFacts | undefined;
  /** The size of the last state that was stored or sent. */
  readonly stateBytes: number;
  readonly log: LogFacts | undefined;
}

/** The most pressing reason to take a snapshot. Undefined if there is none. */
export function reasonToSnapshot({ isAwaited, isRequested, isIdle, log }: SnapshotFacts): ReasonToSnapshot | undefined {
  if (isAwaited) return "awaited";
  if (isRequested) return "requested";
  return (log && reasonInLog(log)) ?? (isIdle ? "idle" : undefined);
}

/** The part of {@link reasonToSnapshot} that can change only when an entry is applied. */
export function reasonInLog(facts: LogFacts): ReasonToSnapshot | undefined {
  const { every, position, members, last, index, steps, bytes, storedBytes, durable, costs } = facts;
  if (index > last) {
    if (facts.isNeeded) return "needed";
    if (durable !== undefined && storedBytes > 0 && every > 0) return "second-copy";
    if (durable?.hasOutdatedBase) return "outdated-base";
  }
  if (every === 0) return undefined;
  const stagger = 1 + position / members;
  if (costs === undefined || isCheap(costs)) {
    if (index >= nextSnapshot(last, every, position, members)) return "entries";
    if (steps >= every * stagger) return "steps";
  }
  if (costs !== undefined && facts.mayComeEarly && isReplayLong(costs)) return "replay";
  if (bytes >= longLogBytes(storedBytes) * stagger) return "bytes";
  return bytes >= DURABLE_LOG_BYTES * stagger && durable?.isLogUnneeded ? "unneeded-log" : undefined;
}

/** Why a snapshot that has this reason must not begin yet. Undefined if it may. */
export function reasonToWait(reason: ReasonToSnapshot, facts: WaitFacts): ReasonToWait | undefined {
  if (facts.isReplayUnchecked) return "unchecked-replay";
  if (reason === "awaited") return undefined;
  if (facts.isInProgress) return "in-progress";
  if (facts.isReceiving) return "receiving";
  if (facts.isCatchingUp && reason !== "requested") return "catch-up";
  if (facts.isSending && (reason === "idle" || !isOverdue(facts))) return "sending";
  if (reason === "idle" && !facts.hasLeader) return "no-leader";
  if (!isPeriodic(reason)) return undefined;
  return facts.isStopping ? "stopping" : reasonToAwaitTurn(facts);
}

/** The part of {@link reasonToWait} for a periodic snapshot of a large state. */
export function reasonToAwaitTurn(facts: WaitFacts): ReasonToWait | undefined {
  if (facts.turn === undefined || isOverdue(facts)) return undefined;
  if (facts.turn.mayHandOver) return "handover";
  if (facts.hasOwnCalls) return "own-calls";
  return facts.turn.isTaken ? "turn" : undefined;
}

/** Whether only the length of the log calls for the snapshot, so that nobody waits for it. */
export function isPeriodic(reason: ReasonToSnapshot): boolean {
  return reason === "entries" || reason === "steps" || reason === "bytes" || reason === "replay";
}

/** Whether the log has grown too long to wait for another peer. */
function isOverdue({ log, stateBytes, turn }: WaitFacts): boolean {
  if (log === undefined) return false;
  const { index, last, steps, every, bytes, costs } = log;
  if (bytes >= maxPostponedBytes(stateBytes)) return true;
  if (costs !== undefined && isReplayOverdue(costs, turn?.mayHandOver === true && turn.isTaken)) return true;
  return Math.max(index - last, steps) >= MAX_POSTPONED * every && (costs === undefined || isTiny(costs));
}

/**
 * Returns the index at which the next snapshot is due: at most `every` entries after `last`, and staggered across
 * peers. Peers apply the same entries at the same time, and share CPUs and usually a disk. If all took their snapshots
 * together, no majority could commit at full speed.
 */
export function nextSnapshot(last: number, every: number, position: number, peers: number): number {
  const shift = Math.floor((position * every) / peers);
  return last + every - ((last - shift + every) % every);
}

/** How much of the log is kept for a follower, if the state has this size. */
export function maxPostponedBytes(stateBytes: number): number {
  return MAX_POSTPONED_SIZE * longLogBytes(stateBytes);
}

/** The size of the log at which a snapshot is due, if the state has this size. */
function longLogBytes(stateBytes: number): number {
  return Math.max(LONG_LOG_BYTES, EXPANSION_FACTOR * stateBytes);
}
