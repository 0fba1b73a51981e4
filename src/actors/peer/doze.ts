import type { Message } from "../../raft/message.ts";

/** A follower is woken when this much waits for it, so that its write stays short and its window has room. */
const MAX_WAITING_BYTES = 512 << 10;

/** How long a follower may doze, in milliseconds. */
export interface DozeTimes {
  /** While more packets come. */
  readonly longestMs: number;
  /** After the last packet. When no more come, the load is over, or a commit waits for this follower. */
  readonly afterLastMs: number;
}

/**
 * Decides when a leader wakes one follower for the packets in its queue. While commits go on without that follower, it dozes: it reads
 * several packets in one turn and saves them with one write. That leaves the disk and the processors to the peers that a commit waits
 * for. To the algorithm these packets are merely late (§5.1).
 */
export class Doze {
  /** When the follower must be woken for the packets that wait. */
  wakeAt = Number.POSITIVE_INFINITY;
  readonly #times: DozeTimes;
  #wokenAt = Number.NEGATIVE_INFINITY;
  #waitingBytes = 0;
  /** The term and `leaderCommit` of the latest AppendEntries. */
  #term = 0;
  #leaderCommit = 0;

  constructor(times: DozeTimes) {
    this.#times = times;
  }

  /** Notes a packet for the follower. @returns whether it may wait until `wakeAt`. Otherwise wake the follower, and call `woken`. */
  admits(messages: readonly Message[], byteLength: number, now: number): boolean {
    const { longestMs, afterLastMs } = this.#times;
    const isSpare = this.#isSpare(messages);
    this.#waitingBytes += byteLength;
    this.wakeAt = Math.min(this.#wokenAt + longestMs, now + afterLastMs);
    return isSpare && this.#waitingBytes < MAX_WAITING_BYTES && now < this.wakeAt;
  }

  woken(now: number): void {
    this.wakeAt = Number.POSITIVE_INFINITY;
    this.#wokenAt = now;
    this.#waitingBytes = 0;
  }

  /**
   * Whether commits go on without the follower: the packet brings it up to date, with entries that were committed since the packet
   * before. A follower that catches up, or that a new leader needs, gets no such packet.
   */
  #isSpare(messages: readonly Message[]): boolean {
    const [message] = messages;
    if (message?.type !== "AppendEntries") return false;
    const { term, prevLogIndex, leaderCommit, batches } = message;
    const hasAdvanced = term === this.#term && leaderCommit > this.#leaderCommit;
    this.#term = term;
    this.#leaderCommit = leaderCommit;
    const lastIndex = batches.at(-1)?.lastIndex ?? prevLogIndex;
    return messages.length === 1 && hasAdvanced && prevLogIndex < leaderCommit && leaderCommit <= lastIndex;
  }
}
