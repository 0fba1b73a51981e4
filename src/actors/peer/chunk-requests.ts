import type { Outgoing } from "../../raft/effects.ts";

/** After an iteration that handled snapshot chunks, the follower pauses for this multiple of its duration. */
const PAUSE_FACTOR = 1;

/**
 * The longest pause, as a fraction of the heartbeat interval. The leader resends chunks that stay unacknowledged for
 * longer than one interval.
 */
const MAX_PAUSE_FRACTION = 0.5;

/**
 * Throttles the installation of the leader's snapshot, since peers share CPUs and usually a disk. The reply to a chunk
 * requests the next ones, so holding it back applies backpressure to the leader.
 */
export class ChunkRequests {
  readonly #maxPauseMs: number;
  /** The latest reply, which supersedes earlier ones. */
  #waiting: Outgoing | undefined;
  #sendAt = Number.POSITIVE_INFINITY;

  constructor(heartbeatMs: number) {
    this.#maxPauseMs = MAX_PAUSE_FRACTION * heartbeatMs;
  }

  /** When `take` must be called next. */
  get wakeAt(): number {
    return this.#sendAt;
  }

  /** Holds back the replies that request chunks. @returns the other messages. */
  keep(messages: readonly Outgoing[]): readonly Outgoing[] {
    const request = messages.findLast(isRequest);
    if (request === undefined) return messages;
    this.#waiting = request;
    this.#sendAt = Number.POSITIVE_INFINITY;
    return messages.filter((message) => !isRequest(message));
  }

  /** Call at the end of each iteration, with its duration. @returns the held reply, once the pause is over. */
  take(now: number, tookMs: number): readonly Outgoing[] {
    if (this.#waiting === undefined) return [];
    if (this.#sendAt === Number.POSITIVE_INFINITY)
      this.#sendAt = now + Math.min(PAUSE_FACTOR * tookMs, this.#maxPauseMs);
    if (now < this.#sendAt) return [];
    const request = this.#waiting;
    this.#waiting = undefined;
    this.#sendAt = Number.POSITIVE_INFINITY;
    return [request];
  }
}

function isRequest({ message }: Outgoing): boolean {
  return message.type === "InstallSnapshotReply" && !message.installed;
}
