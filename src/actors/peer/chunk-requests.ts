import type { Outgoing } from "../../raft/effects.ts";

/** After a turn with chunks of the leader's snapshot the peer takes no more of them for this many times as long. */
const REST_FACTOR = 1;

/**
 * The longest rest, as a part of a heartbeat interval. The leader sends chunks again when it has heard nothing of them for longer than
 * such an interval.
 */
const MAX_REST_PART = 0.5;

/**
 * Lets a follower rest between the steps in which it installs its leader's snapshot, since peers share processors and mostly a disk.
 * The reply to some chunks asks for the next ones, so it is sent only after the rest.
 */
export class ChunkRequests {
  readonly #maxRestMs: number;
  /** The latest reply. It says all that earlier ones would. */
  #waiting: Outgoing | undefined;
  #sendAt = Number.POSITIVE_INFINITY;

  constructor(heartbeatMs: number) {
    this.#maxRestMs = MAX_REST_PART * heartbeatMs;
  }

  /** When `take` must be called next. */
  get wakeAt(): number {
    return this.#sendAt;
  }

  /** Keeps the replies that ask for chunks. @returns the other messages. */
  keep(messages: readonly Outgoing[]): readonly Outgoing[] {
    const request = messages.findLast(isRequest);
    if (request === undefined) return messages;
    this.#waiting = request;
    this.#sendAt = Number.POSITIVE_INFINITY;
    return messages.filter((message) => !isRequest(message));
  }

  /** To be called at the end of each turn, which took `tookMs`. @returns the reply that waits, once the rest is over. */
  take(now: number, tookMs: number): readonly Outgoing[] {
    if (this.#waiting === undefined) return [];
    if (this.#sendAt === Number.POSITIVE_INFINITY) this.#sendAt = now + Math.min(REST_FACTOR * tookMs, this.#maxRestMs);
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
