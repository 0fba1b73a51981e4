import type { ChangeReader, Found, Wanted } from "./change-reader.ts";
import { KeyIndex } from "./key-index.ts";
import { isSendable } from "./map/arguments.ts";
import { isBefore, type WatchProgress } from "./position.ts";

/*
 * Every log entry answers the query of every waiting watch. So idle watches send none: one feed reads the keys of all
 * changes, and wakes the watches that they match. The feed keeps no changes, and a watch that it wakes queries for its own.
 *
 * Invariant: no change between the progress of a sleeping watch and that of its feed matches the watch.
 *
 * The feed's progress is invalidated by an error, by peers that lack changes, by a restart of a host's replica, and by
 * a deploy of a test cluster. The feed then wakes all its watches at its last valid progress, and ends. It also ends
 * when its last watch wakes or ends.
 */

const feeds = new WeakMap<object, KeyFeeds>();

/** The feeds that all clients of a cluster share. */
export function feedsOf(cluster: object): KeyFeeds {
  const found = feeds.get(cluster) ?? new KeyFeeds();
  feeds.set(cluster, found);
  return found;
}

/** A feed for each route on which watches are waiting for an answer. */
export class KeyFeeds {
  readonly #routes = new Map<string, { waiting: number; feed: KeyFeed | undefined }>();

  /**
   * Waits for a watch's next answer, which is undefined if the watch has ended.
   * @param isIdle whether the watch may sleep first, until a change matches it.
   * @throws as `ChangeReader.find` does.
   */
  async find(
    route: string,
    reader: ChangeReader,
    wanted: Wanted,
    place: WatchProgress,
    isIdle: boolean,
  ): Promise<Found | undefined> {
    const shared = this.#routes.get(route) ?? { waiting: 0, feed: undefined };
    this.#routes.set(route, shared);
    shared.waiting++;
    try {
      let from = place;
      // A lone watch would gain nothing for the additional round trip.
      if (isIdle && shared.waiting > 1 && !reader.isOver && isValid(wanted)) {
        if (shared.feed === undefined || shared.feed.isOver) shared.feed = new KeyFeed(reader.fork(), place);
        from = await shared.feed.skip(reader, wanted, place);
      }
      return await reader.find(from, wanted);
    } finally {
      if (--shared.waiting === 0) this.#routes.delete(route);
    }
  }
}

/** If not, the query may be invalid, and the watch must send it to get the error. */
function isValid({ key = "", prefix = "" }: Wanted): boolean {
  return isSendable(key) && isSendable(prefix);
}

interface Sleeper {
  readonly wanted: Wanted;
  /** @param clear no change up to here matches the watch. */
  readonly wake: (clear: WatchProgress) => void;
}

/** Reads the keys of all changes for as long as watches sleep on it. */
class KeyFeed {
  readonly #reader: ChangeReader;
  readonly #sleepers = new KeyIndex<Sleeper>();
  #place: WatchProgress;

  constructor(reader: ChangeReader, place: WatchProgress) {
    this.#reader = reader;
    this.#place = place;
    void this.#follow();
  }

  get isOver(): boolean {
    return this.#reader.isOver;
  }

  /**
   * Waits until the watch should query, or has ended. That is at once if the feed is ahead of it.
   * @returns its new progress.
   */
  skip(reader: ChangeReader, wanted: Wanted, place: WatchProgress): WatchProgress | Promise<WatchProgress> {
    if (isBefore(place, this.#place) || !reader.hasSameLog(this.#reader)) return place;
    return new Promise((resolve) => {
      const wake = (clear: WatchProgress) => {
        forget();
        this.#sleepers.delete(sleeper);
        if (this.#sleepers.isEmpty) this.#reader.end();
        resolve(isBefore(place, clear) ? clear : place);
      };
      const sleeper = { wanted, wake };
      const forget = reader.whenOver(() => wake(place));
      this.#sleepers.add(sleeper);
    });
  }

  async #follow(): Promise<void> {
    for (;;) {
      // The watches meet the error again in their own queries, if it concerns them.
      const found = await this.#reader.find(this.#place, { withoutValues: true }).catch(() => undefined);
      if (found === undefined) break;
      for (const { index, key } of found.answer.changes) {
        // A watch wakes just before its first change, since peers may drop the earlier ones before it asks.
        if (index - 1 > this.#place.after) this.#place = { after: index - 1, told: 0 };
        this.#sleepers.forEachMatch(key, this.#wake);
      }
      this.#place = found.end;
    }
    this.#reader.end();
    this.#sleepers.all().forEach(this.#wake);
  }

  readonly #wake = (sleeper: Sleeper): void => sleeper.wake(this.#place);
}
