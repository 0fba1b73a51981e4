import type { PeerId } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import type { LogHold } from "../../raft/snapshot-tail.ts";

/*
 * §7 lets a leader discard its log up to its latest snapshot, and send that snapshot to a follower that lags. Under
 * steady writes, the follower may then never catch up:
 *
 * 1. The leader sends its snapshot of entry 1,000. The transfer and the restore take ten seconds.
 * 2. Meanwhile the leader takes a snapshot of entry 2,000, and discards the entries before it.
 * 3. The follower asks for entry 1,001, and needs the next snapshot.
 *
 * Keeping the log for every follower is no solution either, since a follower that is down would let the log grow
 * without bound. So the leader keeps entries, and postpones its snapshots, only during a catch-up.
 *
 * A catch-up begins when a follower replies while it needs a snapshot, so a follower that is down or cut off begins
 * none. It ends when the follower has caught up, has died or is removed. Silence does not end it, since a follower is
 * silent while it restores, and so neither does a death behind a partition.
 *
 * Invariant: the entries that are kept for a follower are bounded by `maxBytes`. A follower that needs more loses its
 * catch-up.
 */

/** The followers that catch up through a snapshot, and how much of the log their leader keeps for them. */
export class CatchUps {
  readonly #raft: Pick<Raft, "progressOf" | "isCaughtUp" | "log">;
  /** For each follower, the leader's last index when it installed the snapshot, or the current one until then. */
  readonly #targets = new Map<PeerId, number>();
  /** The followers that have replied since the last `update`. */
  readonly #replied = new Set<PeerId>();
  #isFarBehind = false;
  #maxBytes = 0;

  constructor(raft: Raft) {
    this.#raft = raft;
  }

  get isEmpty(): boolean {
    return this.#targets.size === 0;
  }

  /**
   * Whether the next snapshot should wait for a follower to reach its target. A snapshot now would restart the
   * transfer, and could remove few entries.
   */
  get postponesSnapshot(): boolean {
    return this.#isFarBehind && this.#raft.log.bytes < this.#maxBytes;
  }

  /** @param hasInstalled whether the reply acknowledges a whole snapshot. */
  replied(peer: PeerId, hasInstalled: boolean): void {
    if (hasInstalled) this.#targets.set(peer, this.#raft.log.lastIndex);
    else this.#replied.add(peer);
  }

  died(peer: PeerId): void {
    this.#targets.delete(peer);
    this.#replied.delete(peer);
  }

  /**
   * Call in every iteration.
   * @param maxBytes how much of the log to keep. The largest value during a catch-up applies.
   */
  update(now: number, maxBytes: number): void {
    const raft = this.#raft;
    this.#maxBytes = Math.max(maxBytes, this.isEmpty ? 0 : this.#maxBytes);
    for (const peer of this.#replied) if (raft.progressOf(peer)?.needsSnapshot) this.#targets.set(peer, 0);
    if (this.#replied.size > 0) this.#replied.clear();
    this.#isFarBehind = false;
    for (const [peer, target] of this.#targets) {
      const progress = raft.progressOf(peer);
      if (progress?.needsSnapshot) this.#targets.set(peer, raft.log.lastIndex);
      if (progress !== undefined && (progress.needsSnapshot || progress.index < target)) this.#isFarBehind = true;
      else if (progress === undefined || raft.isCaughtUp(peer, now)) this.#targets.delete(peer);
    }
  }

  /** Extends another reader's hold to the entries that the followers need. Gives up on a follower that needs too many. */
  hold(other: LogHold | undefined): LogHold | undefined {
    const { log } = this.#raft;
    let hold = other;
    for (const peer of this.#targets.keys()) {
      const index = this.#raft.progressOf(peer)?.index;
      if (index === undefined || log.positionAfter(log.lastIndex) - log.positionAfter(index) >= this.#maxBytes) {
        this.#targets.delete(peer);
        continue;
      }
      hold = { index: Math.min(index, hold?.index ?? index), maxBytes: Math.max(this.#maxBytes, hold?.maxBytes ?? 0) };
    }
    return hold;
  }
}
