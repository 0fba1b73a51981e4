import { RaftError } from "../../../base/errors/errors.ts";
import type { WatchedSession } from "../executor/store-watch.ts";
import { continuedAfter, type HistoryPage, type HistoryQuery, type StoredEntry } from "../store/history/format.ts";

type Restarts = NonNullable<WatchedSession["restarts"]>;

/**
 * Protects a follower on etcd. A restore of etcd's own snapshot leaves no gap in the positions, so it can issue those again
 * that the follower has passed. Such a restore restarts the host, after which the follower's last entry is compared.
 */
export class RestoreGuard {
  readonly #restarts: Restarts;
  readonly #read: (query: HistoryQuery) => Promise<HistoryPage>;
  #checkedAt: number;
  /** The last entry that the follower has passed, and the number of erasures when it was read. */
  #passed: { readonly position: number; readonly at?: number; readonly erasures: number } = {
    position: 0,
    erasures: 0,
  };

  /** @param read reads from the latest state. */
  constructor(restarts: Restarts, read: (query: HistoryQuery) => Promise<HistoryPage>) {
    this.#restarts = restarts;
    this.#read = read;
    this.#checkedAt = restarts.count;
  }

  /** Whether the host has restarted since the last check. */
  get isDue(): boolean {
    return this.#checkedAt !== this.#restarts.count;
  }

  /** Precedes the follower's first query. */
  async begin(query: HistoryQuery): Promise<void> {
    if (!query.after) return;
    const page = await this.#pageBefore(query);
    if (page.entries[0] !== undefined) this.pass(page, ...page.entries[0]);
  }

  pass({ erasures }: HistoryPage, position: number, [, at]: StoredEntry): void {
    this.#passed = { position, at, erasures };
  }

  /** Follows each query. @throws RaftError `ERR_UNKNOWN_POSITION` if the entries before it are not those that were passed. */
  async check(query: HistoryQuery): Promise<void> {
    if (!this.isDue) return;
    this.#checkedAt = this.#restarts.count;
    const { entries, erasures, dropped } = await this.#pageBefore(query);
    const [[position, entry] = [0]] = entries;
    const passed = this.#passed;
    if (position === passed.position && entry?.[1] === passed.at) return;
    if (position < passed.position && (erasures > passed.erasures || dropped >= passed.position)) return;
    const problem = `after: entry ${Math.max(position, passed.position)} has been replaced`;
    throw new RaftError("ERR_UNKNOWN_POSITION", `${problem}; a snapshot of etcd was restored`);
  }

  /** The page that begins with the last entry which precedes those of a query, if there is one. */
  async #pageBefore({ after = 0, ...query }: HistoryQuery): Promise<HistoryPage> {
    for (let backwards: HistoryQuery = { ...query, upTo: after, reverse: true }; ;) {
      const page = await this.#read(backwards);
      if (page.entries.length > 0 || page.next === undefined) return page;
      backwards = continuedAfter(backwards, page.next);
    }
  }
}
