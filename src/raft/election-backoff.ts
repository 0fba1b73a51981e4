import type { RaftOptions } from "./options.ts";

/** How long an election or a stall counts as recent, in configured maximum election timeouts. */
const RECENT_TIMEOUTS = 50;

/**
 * Exponential backoff of the election timeout; see `RaftOptions.maxElectionBackoff`.
 *
 * Raft makes progress only while a broadcast takes much less than the election timeout (§5.6). On an overloaded machine,
 * work that every leader must do can take longer, and then deposes one leader after the other.
 *
 * 1. A peer doubles its timeout at an election, if it has recently seen another election, and a stall of more than half its
 *    current minimum. Other elections are due to the network or to crashes, where waiting longer would not help.
 * 2. Followers adopt their leader's level. The shortest timer decides, so a new or restarted peer must not keep its own.
 * 3. The leader fits a lengthened timeout to the stalls that it measures. It raises the level at once, and lowers it by one
 *    after a period that has needed less, since heavy work comes in bursts. A period without any stall ends the backoff.
 *
 * Invariant: stickiness and leases use the configured minimum, so safety does not depend on any peer's level.
 */
export class ElectionBackoff {
  readonly #configuredMs: readonly [number, number];
  readonly #maxLevel: number;
  #level = 0;
  #timeoutMs: readonly [number, number];
  /** Whether the next election follows this peer's start or its leader's death, and so is not due to a timeout. */
  #isElectionExpected = true;
  #electionAt = Number.NEGATIVE_INFINITY;
  #stalledAt = Number.NEGATIVE_INFINITY;
  #resumedAt = Number.NEGATIVE_INFINITY;
  /** The period of rule 3, and the lowest level that tolerates its stalls. */
  #period = { began: Number.NEGATIVE_INFINITY, neededLevel: 0 };

  constructor({ electionMs, maxElectionBackoff = 0 }: Pick<RaftOptions, "electionMs" | "maxElectionBackoff">) {
    this.#configuredMs = this.#timeoutMs = electionMs;
    this.#maxLevel = Math.max(0, Math.floor(maxElectionBackoff) || 0);
  }

  /** How many times the configured timeout is doubled. */
  get level(): number {
    return this.#level;
  }

  /** The bounds of the election timeout at this level. */
  get timeoutMs(): readonly [number, number] {
    return this.#timeoutMs;
  }

  /** Records a stall if something that was due at `dueAt` happens more than half the configured minimum later. */
  measureDelay(dueAt: number, now: number): void {
    const neededFactor = (2 * (now - Math.max(dueAt, this.#resumedAt))) / this.#configuredMs[0];
    if (neededFactor <= 1) return;
    if (neededFactor > 2 ** this.#level) this.stalled(now);
    this.#period.neededLevel = Math.max(this.#period.neededLevel, Math.ceil(Math.log2(neededFactor)));
  }

  /** Records a stall of this peer or of another, for which the current timeout is too short. */
  stalled(now: number): void {
    this.#stalledAt = now;
  }

  /** See `Raft.resumed`. */
  resumed(now: number): void {
    this.#resumedAt = now;
  }

  leaderDied(): void {
    this.#isElectionExpected = true;
  }

  /** Rule 1. Call it when this peer enters a term as a candidate or a voter, unless that is for a transfer. */
  countElection(now: number): void {
    if (this.#isElectionExpected) {
      this.#isElectionExpected = false;
      return;
    }
    const isOverloaded = this.#isRecent(this.#electionAt, now) && this.#isRecent(this.#stalledAt, now);
    this.#electionAt = now;
    this.#beginPeriod(isOverloaded ? this.#level + 1 : this.#level, now);
  }

  /** Rule 2. Call it with the level of each AppendEntries. */
  follow(level: number, now: number): void {
    this.#isElectionExpected = false;
    if (level !== this.#level) this.#beginPeriod(level, now);
  }

  /** Rule 3. Call it at each heartbeat. @param hasQuorumWithin whether a majority has replied within that time. */
  adjust(now: number, hasQuorumWithin: (ms: number) => boolean): void {
    if (this.#level === 0) return;
    const period = this.#period;
    while (period.neededLevel < this.#level && !hasQuorumWithin(this.#configuredMs[1] * 2 ** period.neededLevel)) {
      period.neededLevel++;
    }
    if (period.neededLevel >= this.#level) this.#beginPeriod(period.neededLevel, now);
    else if (!this.#isRecent(period.began, now)) this.#beginPeriod(period.neededLevel === 0 ? 0 : this.#level - 1, now);
  }

  /** The current timeout is added, since it must pass before another election can begin. */
  #isRecent(time: number, now: number): boolean {
    return now - time <= RECENT_TIMEOUTS * this.#configuredMs[1] + this.#timeoutMs[1];
  }

  #beginPeriod(level: number, now: number): void {
    const [min, max] = this.#configuredMs;
    if (level > this.#level) this.#stalledAt = Number.NEGATIVE_INFINITY;
    this.#level = Math.min(level, this.#maxLevel);
    this.#timeoutMs = [min * 2 ** this.#level, max * 2 ** this.#level];
    this.#period = { began: now, neededLevel: 0 };
  }
}
