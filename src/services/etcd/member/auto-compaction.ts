import Denque from "denque";
import { clearInterval, performance, setInterval } from "../../../timers.ts";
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
/** A store with fewer versions is compacted at every check. */
const SMALL_VERSIONS = 10_000;
/** A larger one waits until the writes amount to this share of it, or for `MAX_DELAY_MS`, which is etcd's interval. */
const NEW_SHARE = 0.1;
const MAX_DELAY_MS = 300_000;
/** A store that fills this share of its quota does not wait, since history that is not kept must not exhaust the quota. */
const QUOTA_SHARE = 0.5;

/**
 * Compacts the history periodically, so that it does not grow without bound. A purge reads the whole store, so a large
 * store is compacted less often, which keeps the cost of a write constant.
 */
export class AutoCompaction {
  readonly #compactor: Pick<Compactor, "size" | "compact">;
  readonly #quotaBytes: number;
  readonly #timer: NodeJS.Timeout;
  /** The revisions that checks have seen within the retention period, each with a time by which it existed. Oldest first. */
  readonly #seen = new Denque<{ readonly revision: number; readonly at: number }>();
  /** The latest revision that existed one retention period ago. */
  #aged = 0;
  #compacted = 0;
  /** When the last compaction ended, and the least size of the store since. */
  #last = { at: Number.NEGATIVE_INFINITY, bytes: 0 };
  #isBusy = false;

  constructor(compactor: Pick<Compactor, "size" | "compact">, keep: KeptHistory, quotaBytes: number) {
    this.#compactor = compactor;
    this.#quotaBytes = quotaBytes;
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
      // A stale revision only keeps more history.
      const { revision: current, versions, bytes } = await this.#compactor.size();
      const revision = oldestKept(current);
      this.#last.bytes = Math.min(this.#last.bytes, bytes);
      if (revision > this.#compacted && this.#isDue(revision, versions, bytes)) {
        await this.#compactor.compact(revision);
        this.#compacted = revision;
        this.#last = { at: performance.now(), bytes: (await this.#compactor.size()).bytes };
      }
    } catch {
      // A later check retries.
    }
    this.#isBusy = false;
  }

  #isDue(revision: number, versions: number, bytes: number): boolean {
    if (versions < SMALL_VERSIONS || bytes >= QUOTA_SHARE * this.#quotaBytes) return true;
    if (performance.now() - this.#last.at >= MAX_DELAY_MS) return true;
    return revision - this.#compacted >= NEW_SHARE * versions || bytes - this.#last.bytes >= NEW_SHARE * bytes;
  }

  /** Records the current revision. @returns the one that was current `ms` ago; 0 if no check ran then. */
  #before(current: number, ms: number): number {
    const now = performance.now();
    const seen = this.#seen;
    if (current > (seen.peekBack()?.revision ?? this.#aged)) seen.push({ revision: current, at: now });
    while (now - (seen.peekFront()?.at ?? Number.POSITIVE_INFINITY) >= ms) this.#aged = seen.shift()?.revision ?? 0;
    return this.#aged;
  }
}
