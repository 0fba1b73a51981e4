import type { PeerId } from "./message.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/** The most rounds for reads that a follower may leave unanswered. It is left out of further ones. */
const MAX_OPEN_ROUNDS = 16;

interface Inflight {
  readonly lastIndex: number;
  readonly bytes: number;
}

/** A snapshot that is being sent to a follower, one run of chunks at a time. */
interface Transfer {
  readonly snapshot: SnapshotInfo;
  /** The next chunk that the follower needs. */
  nextChunk: number;
  /** The chunk after the last run that was sent. */
  runEnd: number;
  /** Whether the last run was sent after the last heartbeat. Its reply may then still be on its way. */
  isFresh: boolean;
}

/**
 * What the leader knows of one follower (Figure 2, volatile state on leaders).
 *
 * Invariant: matchIndex < nextIndex. `matchIndex` is proved and never decreases. `nextIndex` is a guess.
 */
export class Progress {
  readonly id: PeerId;
  /** The next entry to send. */
  nextIndex: number;
  /** The last entry known to be on the follower's disk. */
  matchIndex = 0;
  /**
   * How the leader sends to this follower:
   * - `probe`: where the logs agree is unknown. One AppendEntries is sent at a time, until one matches.
   * - `replicate`: the logs agree up to `matchIndex`. Messages are sent without waiting for replies, up to the window, and
   *   `nextIndex` runs ahead of `matchIndex`. A lost message shows as a rejection of a later one, and leads back to `probe`.
   * - `snapshot`: the next entry was compacted. The follower is sent a snapshot, one run of chunks at a time.
   */
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** The snapshot that is being sent. Set in state `snapshot` only. */
  transfer: Transfer | undefined;
  /** In `probe` and `snapshot`: whether a message was sent, so that the next one waits for its reply or for a heartbeat. */
  probing = false;
  /** The incarnation of the follower's process. A new process has lost all messages that were under way to the old one. */
  incarnation = 0;
  /** When the last reply arrived. */
  lastContact: number;
  /** The latest round that the follower acknowledged. */
  ackedRound = 0;
  /** When the latest acknowledged round began. A lease is counted from this time. */
  ackedAt = Number.NEGATIVE_INFINITY;
  /** The `leaderCommit` of the last AppendEntries sent. */
  sentCommit = 0;
  /** Whether the follower was left out of the last round for reads. */
  #missedRound = false;
  /** Messages with entries that were sent and not acknowledged, in order. */
  #inflight: Inflight[] = [];
  #inflightBytes = 0;
  /** Rounds for reads that were sent and not acknowledged, in order. */
  #openRounds: number[] = [];

  constructor(id: PeerId, nextIndex: number, now: number) {
    this.id = id;
    this.nextIndex = nextIndex;
    this.lastContact = now;
  }

  /** Whether another message with entries may be sent. */
  hasCapacity(maxMessages: number, maxBytes: number): boolean {
    if (this.state !== "replicate") return !this.probing;
    return this.#inflight.length < maxMessages && this.#inflightBytes < maxBytes;
  }

  /**
   * Whether to send the follower a message for this round of reads. One that has many unanswered is left out, since a thread
   * that stands still would find thousands of them in its inbox. Entries and heartbeats still tell it of later rounds.
   */
  takesRound(round: number): boolean {
    this.#missedRound = this.#openRounds.length >= MAX_OPEN_ROUNDS;
    if (!this.#missedRound) this.#openRounds.push(round);
    return !this.#missedRound;
  }

  /** The follower acknowledged this round, and so all before it. @returns whether it was left out of a later one. */
  answeredRound(round: number): boolean {
    this.ackedRound = Math.max(this.ackedRound, round);
    const open = this.#openRounds.findIndex((asked) => asked > round);
    this.#openRounds.splice(0, open < 0 ? this.#openRounds.length : open);
    const missed = this.#missedRound;
    this.#missedRound = false;
    return missed;
  }

  /** Notes that entries up to `lastIndex` were sent. */
  sent(lastIndex: number, bytes: number): void {
    if (this.state !== "replicate") {
      this.probing = true;
      return;
    }
    this.nextIndex = lastIndex + 1;
    this.#inflight.push({ lastIndex, bytes });
    this.#inflightBytes += bytes;
  }

  /** Notes that the follower has all entries up to `matchIndex` on disk. A delayed reply with a smaller index is ignored. */
  matched(matchIndex: number): void {
    if (matchIndex < this.matchIndex) return;
    this.matchIndex = matchIndex;
    this.nextIndex = Math.max(this.nextIndex, matchIndex + 1);
    if (this.state !== "replicate") {
      // The snapshot is sent on until the follower has all that it covers.
      if (this.transfer !== undefined && matchIndex < this.transfer.snapshot.index) return;
      this.state = "replicate";
      this.transfer = undefined;
      this.probing = false;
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

  /** Notes that the chunks before `runEnd` were sent. */
  sentChunks(transfer: Transfer, runEnd: number): void {
    transfer.runEnd = runEnd;
    transfer.isFresh = true;
    this.probing = true;
  }

  /** Notes that the follower has the chunks before `nextChunk`, and lets the next run be sent unless that chunk is under way. */
  lacksChunk(transfer: Transfer, nextChunk: number): void {
    // A repeated reply to a chunk that was sent twice: what it asks for has been sent already.
    if (nextChunk === transfer.nextChunk) return;
    const isInFlight = nextChunk > transfer.nextChunk && nextChunk < transfer.runEnd;
    transfer.nextChunk = nextChunk;
    if (!isInFlight) this.probing = false;
  }

  /** A heartbeat is due: probes without a reply may be repeated. A silent follower gets the heartbeat and nothing else. */
  heartbeat(isSilent: boolean): void {
    if (isSilent) this.lost();
    const { transfer } = this;
    this.probing = isSilent || (transfer?.isFresh ?? false);
    if (transfer !== undefined) transfer.isFresh = false;
  }

  /** Messages under way were lost: sends again from `matchIndex`, or, when probing, the same probe. */
  lost(): void {
    if (this.state === "snapshot") this.probing = false;
    else this.probe(this.state === "replicate" ? this.matchIndex + 1 : this.nextIndex);
  }

  /** The follower's next entry was compacted: sends it this snapshot. */
  sendSnapshot(snapshot: SnapshotInfo): void {
    this.probe(this.nextIndex);
    this.state = "snapshot";
    this.transfer = { snapshot, nextChunk: 0, runEnd: 0, isFresh: false };
  }

  /** Begins to probe at `nextIndex`, or after `matchIndex` if that is higher. */
  probe(nextIndex: number): void {
    this.state = "probe";
    this.transfer = undefined;
    this.probing = false;
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1);
    this.#inflight = [];
    this.#inflightBytes = 0;
  }
}
