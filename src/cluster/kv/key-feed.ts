import { append } from "../../base/group.ts";
import { isObject } from "../../base/is-object.ts";
import { decode, pack } from "../../machine/codec/codec.ts";
import type { ChangeReader, ChangeSource, Found, Wanted } from "./change-reader.ts";
import { KeyIndex } from "./key-index.ts";
import { isSendable } from "./map/arguments.ts";
import type { KeyValueChange } from "./map/key-value-types.ts";
import { isBefore, type WatchProgress } from "./position.ts";

/*
 * Every log entry answers the query of every waiting watch. So idle watches send none: one feed reads all changes, and
 * wakes the watches that they match, each with the answer that its own query would have got. The feed keeps no changes.
 * It does not read large values, which perhaps nobody wants: a watch that needs one queries for it.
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
  return feeds.getOrInsertComputed(cluster, () => new KeyFeeds());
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
    const shared = this.#routes.getOrInsertComputed(route, () => ({ waiting: 0, feed: undefined }));
    shared.waiting++;
    try {
      let from = place;
      // A lone watch would gain nothing. The feed hands out changes from the start of an entry.
      if (isIdle && shared.waiting > 1 && place.told === 0 && !reader.isOver && isValid(wanted)) {
        if (shared.feed === undefined || shared.feed.isOver) shared.feed = new KeyFeed(reader.fork(), place);
        const woken = await shared.feed.sleep(reader, wanted, place);
        if ("answer" in woken) return woken;
        from = woken;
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

/** What a watch wakes with: its answer, or the progress from which it must query. */
type Woken = Found | WatchProgress;

interface Sleeper {
  readonly wanted: Wanted;
  /** Its progress when it fell asleep, which may be ahead of the feed's. */
  readonly place: WatchProgress;
  readonly wake: (woken: Woken) => void;
}

/** Reads all changes for as long as watches sleep on it. */
class KeyFeed {
  readonly #reader: ChangeReader;
  readonly #sleepers = new KeyIndex<Sleeper>();
  /** The number of sleepers of each session. The feed's answers count as seen by these sessions. */
  readonly #sessions = new Map<ChangeSource["session"], number>();
  #place: WatchProgress;

  constructor(reader: ChangeReader, place: WatchProgress) {
    this.#reader = reader;
    this.#place = place;
    void this.#follow();
  }

  get isOver(): boolean {
    return this.#reader.isOver;
  }

  /** Waits until the watch has an answer, should query, or has ended. It should query at once if the feed is ahead of it. */
  sleep(reader: ChangeReader, wanted: Wanted, place: WatchProgress): Woken | Promise<Woken> {
    if (isBefore(place, this.#place) || !reader.hasSameLog(this.#reader)) return place;
    return new Promise((resolve) => {
      const wake = (woken: Woken) => {
        forget();
        this.#sleepers.delete(sleeper);
        this.#count(reader.session, -1);
        if (this.#sleepers.isEmpty) this.#reader.end();
        resolve(woken);
      };
      const sleeper = { wanted, place, wake };
      const forget = reader.whenOver(() => wake(place));
      this.#sleepers.add(sleeper);
      this.#count(reader.session, 1);
    });
  }

  #count(session: ChangeSource["session"], change: number): void {
    const count = (this.#sessions.get(session) ?? 0) + change;
    if (count === 0) this.#sessions.delete(session);
    else this.#sessions.set(session, count);
  }

  async #follow(): Promise<void> {
    for (;;) {
      // The watches meet the error again in their own queries, if it concerns them.
      const found = await this.#reader.find(this.#place, { smallValues: true }).catch(() => undefined);
      if (found === undefined) break;
      for (const session of this.#sessions.keys()) session.observe(found.index);
      for (const [sleeper, matches] of this.#match(found.answer.changes)) sleeper.wake(shareOf(found, matches));
      this.#place = found.end;
    }
    this.#reader.end();
    for (const { place, wake } of this.#sleepers.all()) wake(isBefore(place, this.#place) ? this.#place : place);
  }

  /** The sleepers that these changes match, each with the numbers of its changes. */
  #match(changes: readonly KeyValueChange[]): Map<Sleeper, number[]> {
    const matches = new Map<Sleeper, number[]>();
    for (const [at, { index, key }] of changes.entries()) {
      this.#sleepers.forEachMatch(key, (sleeper) => {
        if (index > sleeper.place.after) append(matches, sleeper, at);
      });
    }
    return matches;
  }
}

/** @param matches the numbers of a watch's changes in the feed's answer; at least one. */
function shareOf(found: Found, matches: readonly number[]): Woken {
  const { answer, end } = found;
  const changes = matches.map((at) => answer.changes[at] as KeyValueChange);
  if (changes.some(({ value, version }) => value === undefined && version > 0)) {
    // It queries from just before its first change, since peers may drop the earlier ones meanwhile.
    return { after: (changes[0] as KeyValueChange).index - 1, told: 0 };
  }
  const places = changes.map(({ index }, at) => {
    const isLastOfEntry = index <= end.after && changes[at + 1]?.index !== index;
    return isLastOfEntry ? 0 : (answer.places?.[matches[at] as number] ?? 0);
  });
  return { ...found, answer: { ...answer, changes: changes.map(withOwnValue), places } };
}

/** The reader of one watch may modify a value, which the others must not notice. */
function withOwnValue(change: KeyValueChange): KeyValueChange {
  return isObject(change.value) ? { ...change, value: decode(pack(change.value)) } : change;
}
