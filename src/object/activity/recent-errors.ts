import { printed } from "../../base/thrown.ts";
import { errorGroupOf } from "../common/error-group.ts";

/** For how many milliseconds after its last occurrence an error is remembered. */
const KEPT_MS = 300_000;
/** How many groups of errors are remembered in all, and how many characters of each one's latest text. */
const MAX_GROUPS = 1_000;
const TEXT_LENGTH = 300;

interface Seen {
  readonly source: string;
  readonly text: string;
  readonly count: number;
  readonly at: number;
}

/** The errors of this process's latest attempts, for `health`. They may hold users' data, and so are never stored. */
export class RecentErrors {
  /** By source and group, the least recent first. */
  readonly #groups = new Map<string, Seen>();

  /** @param source names a queue or a class. @param now on the wall clock. */
  add(source: string, error: string, now: number): void {
    this.#expire(now);
    const key = `${source}\0${errorGroupOf(error)}`;
    const count = (this.#groups.get(key)?.count ?? 0) + 1;
    this.#groups.delete(key);
    this.#groups.set(key, { source, text: printed(error, TEXT_LENGTH), count, at: now });
  }

  /** The latest text of the source's largest group; undefined if it has none. */
  mostFrequent(source: string, now: number): string | undefined {
    this.#expire(now);
    const own = [...this.#groups.values()].filter((seen) => seen.source === source);
    return own.sort((one, other) => other.count - one.count)[0]?.text;
  }

  #expire(now: number): void {
    for (const [key, { at }] of this.#groups) {
      if (now - at <= KEPT_MS && this.#groups.size < MAX_GROUPS) return;
      this.#groups.delete(key);
    }
  }
}
