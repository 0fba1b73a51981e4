import type { PeerId } from "./message.ts";
import { replacesStale, type SnapshotInfo } from "./snapshot-info.ts";

/** The maximum number of unacknowledged read rounds per follower. Beyond that, further rounds skip the follower. */
const MAX_OPEN_ROUNDS = 16;

interface Inflight {
  readonly lastIndex: number;
  readonly bytes: number;
}

/** A snapshot that is being sent to a follower, one run of chunks at a time. */
interface PendingSnapshot {
  readonly snapshot: SnapshotInfo;
  /** The next chunk that the follower needs. */
  nextChunk: number;
  /** The chunk after the last run that was sent. */
  runEnd: number;
  /** How many more heartbeats pass without resending the last run, since its reply may still be in flight. */
  graceBeats: number;
}

/**
 * The leader's view of one follower (Figure 2, volatile state on leaders).
 *
 * Invariant: matchIndex < nextIndex. `matchIndex` is confirmed and never decreases; `nextIndex` is a guess.
 */
export class Progress {
  readonly id: PeerId;
  /** The next entry to send. */
  nextIndex: number;
  /** The last entry known to be on the follower's disk. */
  matchIndex = 0;
  /**
   * How the leader replicates to this follower:
   * - `probe`: the point where the logs match is unknown. One AppendEntries is sent at a time, until one is accepted.
   * - `replicate`: the logs match up to `matchIndex`. Messages are pipelined up to the in-flight limits, and
   *   `nextIndex` runs ahead of `matchIndex`. A lost message causes a later one to be rejected, which leads back to
   *   `probe`.
   * - `snapshot`: the next entry was compacted, or the follower's state is stale. It is sent a snapshot, one run of chunks at a time.
   */
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** The snapshot that is being sent. Set in state `snapshot` only. */
  pendingSnapshot: PendingSnapshot | undefined;
  /** The entry that a snapshot must include to replace the follower's stale state. 0 if it has reported none. */
  awaitedState = 0;
  /** In `probe` and `snapshot`: whether sending is paused until a reply arrives or the next heartbeat is due. */
  isPaused = false;
  /** The follower's incarnation. A restart loses all messages that were in flight to the previous one. */
  incarnation = 0;
  /** When the last reply arrived. */
  lastContact: number;
  /** Silence before this time is ignored, because the leader slept and sent no heartbeats. Infinity while it sleeps. */
  excusedUntil = Number.NEGATIVE_INFINITY;
  /** When its thread was last reported dead. */
  diedAt = Number.NEGATIVE_INFINITY;
  /** The latest of the leader's numbered broadcasts, or rounds, that the follower acknowledged. */
  ackedRound = 0;
  /** When the latest acknowledged round began. A lease is counted from this time. */
  ackedAt = Number.NEGATIVE_INFINITY;
  /** The `leaderCommit` of the last AppendEntries sent. */
  sentCommit = 0;
  /** Whether its last reply said that clients wait there for new entries, which must then not be deferred. */
  isWaiting = false;
  /**
   * Catching up is measured in laps (the rounds of dissertation 4.2.1). Each ends when the follower has what the leader
   * had when it began.
   */
  #lap: { readonly target: number; readonly began: number } | undefined;
  #lastLapMs = Number.POSITIVE_INFINITY;
  /** Whether the last read round skipped the follower. */
  #missedRound = false;
  /** Unacknowledged messages with entries, in the order sent. */
  #inflight: Inflight[] = [];
  #inflightBytes = 0;
  /** Unacknowledged read rounds, in the order sent. */
  #openRounds: number[] = [];

  constructor(id: PeerId, nextIndex: number, now: number) {
    this.id = id;
    this.nextIndex = nextIndex;
    this.lastContact = now;
  }

  /** How long the follower has not replied, not counting the leader's sleep. */
  silentMs(now: number): number {
    return Math.max(0, now - Math.max(this.lastContact, this.excusedUntil));
  }

  /** Whether another message with entries may be sent. */
  hasCapacity(maxMessages: number, maxBytes: number): boolean {
    if (this.state !== "replicate") return !this.isPaused;
    return this.#inflight.length < maxMessages && this.#inflightBytes < maxBytes;
  }

  /**
   * Records a read round as sent, unless the follower has too many unacknowledged ones: a stalled thread would
   * otherwise find thousands in its inbox. It still learns of later rounds from entries and heartbeats.
   * @returns whether to send the follower a message for this round.
   */
  tryOpenRound(round: number): boolean {
    this.#missedRound = this.#openRounds.length >= MAX_OPEN_ROUNDS;
    if (!this.#missedRound) this.#openRounds.push(round);
    return !this.#missedRound;
  }

  /**
   * Records that the follower acknowledged this round, and thus all earlier ones.
   * @returns whether a later round skipped it.
   */
  roundAcknowledged(round: number): boolean {
    this.ackedRound = Math.max(this.ackedRound, round);
    const open = this.#openRounds.findIndex((sent) => sent > round);
    this.#openRounds.splice(0, open < 0 ? this.#openRounds.length : open);
    const missed = this.#missedRound;
    this.#missedRound = false;
    return missed;
  }

  /** Records that entries up to `lastIndex` were sent. */
  sent(lastIndex: number, bytes: number): void {
    if (this.state !== "replicate") {
      this.isPaused = true;
      return;
    }
    this.nextIndex = lastIndex + 1;
    this.#inflight.push({ lastIndex, bytes });
    this.#inflightBytes += bytes;
  }

  /**
   * Records that the follower has all entries up to `matchIndex` on disk. A delayed reply with a lower index is
   * ignored.
   */
  matched(matchIndex: number): void {
    if (matchIndex < this.matchIndex) return;
    this.matchIndex = matchIndex;
    this.nextIndex = Math.max(this.nextIndex, matchIndex + 1);
    if (this.state !== "replicate") {
      // Sending continues until the follower has everything that the snapshot covers.
      const pending = this.pendingSnapshot?.snapshot.index ?? 0;
      if (matchIndex < pending || replacesStale(pending, this.awaitedState)) return;
      this.state = "replicate";
      this.pendingSnapshot = undefined;
      this.isPaused = false;
      this.nextIndex = matchIndex + 1;
    }
    let freed = 0;
    for (const message of this.#inflight) {
      if (message.lastIndex > matchIndex) break;
      this.#inflightBytes -= message.bytes;
      freed++;
    }
    if (freed > 0) this.#inflight.splice(0, freed);
  }

  /** Ends the current lap if the follower has reached its target, and begins the next. */
  measureLap(lastIndex: number, now: number): void {
    const lap = this.#lap;
    if (lap !== undefined && this.matchIndex < lap.target) return;
    if (lap !== undefined) this.#lastLapMs = now - lap.began;
    this.#lap = { target: lastIndex, began: now };
  }

  /** Whether the follower has the whole log, or has been catching up with it in laps of less than `withinMs`. */
  isCaughtUp(lastIndex: number, now: number, withinMs: number): boolean {
    if (this.matchIndex === lastIndex) return true;
    return this.#lap !== undefined && Math.max(this.#lastLapMs, now - this.#lap.began) < withinMs;
  }

  /** Records that the chunks before `runEnd` were sent. */
  sentChunks(pending: PendingSnapshot, runEnd: number, graceBeats: number): void {
    pending.runEnd = runEnd;
    pending.graceBeats = graceBeats;
    this.isPaused = true;
  }

  /**
   * Records that the follower has the chunks before `nextChunk`, and resumes sending unless that chunk is in flight.
   */
  chunksAcknowledged(pending: PendingSnapshot, nextChunk: number): void {
    // A duplicate reply to a chunk that was sent twice: the chunk that it requests has already been sent.
    if (nextChunk === pending.nextChunk) return;
    const isInFlight = nextChunk > pending.nextChunk && nextChunk < pending.runEnd;
    pending.nextChunk = nextChunk;
    if (!isInFlight) this.isPaused = false;
  }

  /** Called at each heartbeat: unanswered probes may be resent. An unresponsive follower gets only the heartbeat. */
  heartbeat(isSilent: boolean): void {
    if (isSilent) this.lost();
    const pending = this.pendingSnapshot;
    this.isPaused = isSilent || (pending?.graceBeats ?? 0) > 0;
    if (pending !== undefined) pending.graceBeats = Math.max(0, pending.graceBeats - 1);
  }

  /** Handles the loss of in-flight messages: resends from `matchIndex` or, when probing, repeats the probe. */
  lost(): void {
    if (this.state === "snapshot") this.isPaused = false;
    else this.becomeProbe(this.state === "replicate" ? this.matchIndex + 1 : this.nextIndex);
  }

  /** Switches to state `snapshot`, because the follower's next entry was compacted. */
  becomeSnapshot(snapshot: SnapshotInfo): void {
    this.becomeProbe(this.nextIndex);
    this.state = "snapshot";
    this.pendingSnapshot = { snapshot, nextChunk: 0, runEnd: 0, graceBeats: 0 };
  }

  /** Switches to state `probe`, at `nextIndex` or just after `matchIndex`, whichever is higher. */
  becomeProbe(nextIndex: number): void {
    this.state = "probe";
    this.pendingSnapshot = undefined;
    this.isPaused = false;
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1);
    this.#inflight = [];
    this.#inflightBytes = 0;
  }
}
