import { Fifo } from "../../base/fifo.ts";
import { clearInterval, performance, setInterval } from "../../timers.ts";
import type { Compactor } from "./compactor.ts";

/**
 * How much history stays readable: a number of revisions, or every revision that was current within the last `ms`
 * milliseconds.
 */
export type KeptHistory = { readonly revisions: number } | { readonly ms: number };

/** The check interval for retention by revision count, in milliseconds. */
const CHECK_MS = 1_000;
/** The number of checks per retention period, for retention by time. */
const CHECKS_PER_PERIOD = 10;
/** The longest interval between those checks, in milliseconds. */
const MAX_CHECK_MS = 3_600_000;

/** Compacts the history periodically, so that it does not grow without bound. */
export class AutoCompaction {
  readonly #compactor: Pick<Compactor, "revision" | "compact">;
  readonly #timer: NodeJS.Timeout;
  /** The revisions that checks have seen within the retention period, each with a time by which it existed. Oldest first. */
  readonly #seen = new Fifo<{ readonly revision: number; readonly at: number }>();
  /** The latest revision that existed one retention period ago. */
  #aged = 0;
  #compacted = 0;
  #isBusy = false;

  constructor(compactor: Pick<Compactor, "revision" | "compact">, keep: KeptHistory) {
    this.#compactor = compactor;
    const { ms, revisions = 0 }: { readonly ms?: number; readonly revisions?: number } = keep;
    const oldestKept = (current: number) => (ms === undefined ? current - revisions : this.#before(current, ms));
    const intervalMs = ms === undefined ? CHECK_MS : Math.min(Math.max(1, ms / CHECKS_PER_PERIOD), MAX_CHECK_MS);
    this.#timer = setInterval(() => this.#check(oldestKept), intervalMs).unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #check(oldestKept: (current: number) => number): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      // A local read lets an idle cluster sleep. A stale revision only keeps more history.
      const revision = oldestKept(await this.#compactor.revision("local"));
      if (revision > this.#compacted) {
        await this.#compactor.compact(revision);
        this.#compacted = revision;
      }
    } catch {
      // A later check retries.
    }
    this.#isBusy = false;
  }

  /** Records the current revision. @returns the one that was current `ms` ago; 0 if no check ran then. */
  #before(current: number, ms: number): number {
    const now = performance.now();
    const seen = this.#seen;
    if (current > (seen.last?.revision ?? this.#aged)) seen.push({ revision: current, at: now });
    while (seen.first !== undefined && now - seen.first.at >= ms) this.#aged = seen.shift()?.revision ?? 0;
    return this.#aged;
  }
}
