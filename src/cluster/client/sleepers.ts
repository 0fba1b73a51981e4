import type { Call } from "./call.ts";
import type { Channel } from "./channel.ts";
import type { PendingCalls } from "./pending-calls.ts";

/**
 * Wakes quiescent followers for a call. The call itself goes to the leader, and if that hangs, they would replace it
 * only after its next probe is overdue.
 *
 * Invariant: while a call needs the leader, every follower that reports its quiescence is sent one `wake`. It answers
 * with a new report, so none is forgotten.
 */
export class Sleepers {
  /** The channels to quiescent followers, and the commit index of each. */
  readonly #indexes = new Map<Channel, number>();
  readonly #pending: PendingCalls;

  constructor(pending: PendingCalls) {
    this.#pending = pending;
  }

  /** @param quiescentAt undefined if the peer is awake, or its channel is closed. */
  onReport(channel: Channel, quiescentAt: number | undefined): void {
    this.#indexes.delete(channel);
    if (quiescentAt === undefined) return;
    // The leader may have begun to hang just after it has put this follower to sleep.
    if (this.#pending.all().some((call) => isUrgent(call, quiescentAt))) channel.wake();
    else this.#indexes.set(channel, quiescentAt);
  }

  onCall(call: Call): void {
    if (this.#indexes.size === 0) return;
    for (const [channel, index] of this.#indexes) {
      if (!isUrgent(call, index)) continue;
      this.#indexes.delete(channel);
      channel.wake();
    }
  }
}

/** False for a long poll. It waits for a later entry than `index`, and the command of that entry wakes the cluster. */
function isUrgent({ options }: Call, index: number): boolean {
  return options.kind !== "local" || options.minIndex <= index;
}
