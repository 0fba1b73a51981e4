import { printed } from "../../../base/errors/thrown.ts";
import { errorGroupOf } from "../common/error-group.ts";
import { HOUR_MS } from "../store/activity/format.ts";

/** How many groups of errors are remembered in all, and how many characters of each one's latest text. */
const MAX_GROUPS = 1_000;
const TEXT_LENGTH = 300;

export interface Seen {
  readonly source: string;
  /** See `errorGroupOf`. */
  readonly group: string;
  readonly text: string;
  readonly isFault: boolean;
  readonly count: number;
  readonly at: number;
  /** Like `count`, but without retries. So it counts tasks, timers or calls. */
  readonly items: number;
}

/**
 * The errors of this process's calls and attempts, each until an hour after it last occurred. They are never stored. An error may
 * quote any object that its call has used, so each erasure drops them all.
 */
export class RecentErrors {
  /** By source and group, the least recent first. */
  readonly #groups = new Map<string, Seen>();
  readonly #erasureEpoch: () => unknown;
  #epoch: unknown;

  /** @param erasureEpoch see `CommitFeed.erasureEpoch`. */
  constructor(erasureEpoch: () => unknown) {
    this.#erasureEpoch = erasureEpoch;
  }

  /** @param source names a queue, a class or a method. @param now on the wall clock. */
  add(source: string, error: string, isFault: boolean, now: number, isRetry = false): void {
    this.#expire(now);
    const text = printed(error, TEXT_LENGTH);
    const group = errorGroupOf(error);
    const key = `${source}\0${group}`;
    const { count = 0, items = 0 } = this.#groups.get(key) ?? {};
    this.#groups.delete(key);
    this.#groups.set(key, { source, group, text, isFault, count: count + 1, at: now, items: items + Number(!isRetry) });
  }

  /** The source's groups, the largest first. */
  of(source: string, now: number): Seen[] {
    this.#expire(now);
    return [...this.#groups.values()].filter((seen) => seen.source === source).sort((a, b) => b.count - a.count);
  }

  clear(): void {
    this.#groups.clear();
  }

  #expire(now: number): void {
    if (this.#epoch !== this.#erasureEpoch()) this.clear();
    this.#epoch = this.#erasureEpoch();
    for (const [key, { at }] of this.#groups) {
      if (now - at <= HOUR_MS && this.#groups.size < MAX_GROUPS) return;
      this.#groups.delete(key);
    }
  }
}
