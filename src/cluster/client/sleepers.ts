import type { Call } from "./call.ts";
import type { Channel } from "./channel.ts";
import type { PendingCalls } from "./pending-calls.ts";

/*
 * In an idle cluster the followers postpone their election timers (raft/quiescence.ts). A call wakes the leader, and
 * the leader wakes its followers, which is enough unless the leader hangs:
 *
 * 1. The cluster falls asleep, and then the leader's thread blocks.
 * 2. A client sends a command to the leader.
 * 3. The followers sleep until the leader's next probe is overdue, and only then replace the leader. The command has
 *    waited far longer than an election timeout.
 *
 * So the client wakes the followers too. A message to every follower for every call would slow down a busy cluster.
 * Instead a follower reports when it becomes quiescent, and only such followers are woken.
 *
 * Invariant: while a call needs the leader, every follower that reports its quiescence is sent one `wake`. The follower
 * answers with a new report, so a follower that falls asleep again is not forgotten.
 */

/** Wakes quiescent followers when a call needs the leader. */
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
    // The leader may have begun to hang just after putting this follower to sleep.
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

/**
 * Whether a call must wake a follower that has committed up to `index`. A long poll need not: it waits for a new entry,
 * and proposing that entry wakes the followers anyway.
 */
function isUrgent({ options }: Call, index: number): boolean {
  return options.kind !== "local" || options.minIndex <= index;
}
