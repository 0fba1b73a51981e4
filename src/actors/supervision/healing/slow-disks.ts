import type { PeerId } from "../../../raft/message.ts";
import { isQuorum } from "../../../raft/quorum.ts";
import { performance } from "../../../timers.ts";
import type { Membership } from "../members/membership.ts";
import type { Leadership } from "../peers/leadership.ts";

/** A disk is slow if its fastest write takes this many milliseconds, and this many times as long as that of another. */
const SLOW_MS = 10;
const SLOW_FACTOR = 4;
/** How many consecutive reports must be slow. */
const REPORTS = 2;
/** An older report says nothing about a disk. */
const FRESH_MS = 5_000;

/**
 * Moves the leadership away from a slow disk. A slow follower delays no commit, since a majority forms without it. A
 * leader waits for each of its writes, so its disk limits the rate of all commands. One that hangs sends no heartbeats,
 * and is replaced by an election.
 */
export class SlowDisks {
  readonly #membership: Membership;
  readonly #leadership: Leadership;
  readonly #reports = new Map<PeerId, { readonly writeMs: number; readonly at: number }>();
  /** The leader whose latest reports were slow, and how many they are. */
  #suspect = { peer: "", count: 0 };

  constructor(membership: Membership, leadership: Leadership) {
    this.#membership = membership;
    this.#leadership = leadership;
  }

  /** Handles a peer's report; see timed-store.ts. */
  take(peer: PeerId, writeMs: number): void {
    const { configuration } = this.#membership;
    const now = performance.now();
    this.#reports.set(peer, { writeMs, at: now });
    for (const [id, { at }] of this.#reports) if (now - at > FRESH_MS) this.#reports.delete(id);
    if (peer !== this.#leadership.leader) return;
    const timeOf = (id: PeerId) => this.#reports.get(id)?.writeMs ?? Number.POSITIVE_INFINITY;
    const faster = configuration.voters.filter((id) => SLOW_FACTOR * timeOf(id) <= writeMs);
    // Unless the faster disks are a majority, commits would wait for a slow one under any leader.
    const isSlow = writeMs >= SLOW_MS && isQuorum(configuration.voters, (id) => faster.includes(id));
    this.#suspect = { peer, count: isSlow ? (this.#suspect.peer === peer ? this.#suspect.count : 0) + 1 : 0 };
    if (this.#suspect.count < REPORTS) return;
    this.#suspect.count = 0;
    const [fastest] = faster.sort((one, other) => timeOf(one) - timeOf(other));
    // If it fails, the next reports lead to another attempt.
    this.#membership.transfer(fastest, { timeoutMs: FRESH_MS }).catch(() => {});
  }
}
