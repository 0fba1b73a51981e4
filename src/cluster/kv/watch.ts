import { inspect } from "node:util";
import * as v from "valibot";
import { strictOptions } from "../../base/options/option-names.ts";
import { integerIn, SIGNAL, STRING } from "../../base/options/option-types.ts";
import { interruptible } from "../../base/time/interruptible.ts";
import { ChangeReader, type ChangeSource, unknownPosition } from "./change-reader.ts";
import type { KeyFeeds } from "./key-feed.ts";
import type { KeyValueChange } from "./map/key-value-types.ts";
import { type Positions, placeWithin, type WatchProgress } from "./position.ts";
import type { StoppedWatches } from "./stopped-watches.ts";

const INDEX = integerIn(0, Number.MAX_SAFE_INTEGER, "an index, 0 or more");
/** The options of a watch. */
export const WATCH = strictOptions<KvWatchOptions>("watch: ", {
  key: true,
  prefix: STRING,
  after: v.union([v.string(), INDEX], INDEX.message),
  signal: SIGNAL,
});

/** A change to a key, as a watch returns it. */
export interface KvChange extends KeyValueChange {
  /**
   * The position of the watch after this change: a string of 24 characters, which also names the cluster. Save it, and
   * pass it as `after` to a later watch of the same keys, in any process.
   */
  readonly position: string;
}

/** The options of {@link KvClient.watch}. */
export interface KvWatchOptions {
  /** The key to watch. If it is given, `prefix` is ignored. Neither may be present and undefined. */
  readonly key?: string;
  /** Watches all keys that begin with this string. Default: all keys. */
  readonly prefix?: string;
  /**
   * The watch returns only changes after this one: the `position` of a change or of a client, or the index of a log
   * entry. Default: the moment of the call. The watch then returns every successful write
   * that this process begins later, and none that was acknowledged before.
   *
   * An index stands for all changes of its log entry. There is one exception: if this client has stopped a watch of the
   * same keys within that entry, the new watch returns the rest of its changes.
   */
  readonly after?: number | string | undefined;
  /** Ends the watch without an error when it is aborted. */
  readonly signal?: AbortSignal;
}

/** What a watch needs from its client. */
export interface Watcher extends ChangeSource {
  readonly positions: Positions;
  readonly stopped: StoppedWatches;
  /** The feeds of the client's cluster. */
  readonly feeds: KeyFeeds;
  /** Equal for clients whose queries take the same way to the same peers. Their watches share a feed. */
  readonly route: string;
}

/** See {@link KvClient.watch}. @throws RaftError `ERR_INVALID_OPTION` immediately. */
export function watchChanges(watcher: Watcher, options: KvWatchOptions): AsyncGenerator<KvChange, void, undefined> {
  WATCH.checkValues(options);
  const { after } = options;
  if (typeof after === "string") watcher.positions.read(after);
  const watch = new Watch(watcher, WATCH.copy(options));
  return interruptible(watch.changes(), watch.end);
}

/**
 * Returns the changes that its reader finds. While it is idle, a shared feed reads for it. All its errors come from its
 * own queries.
 */
class Watch {
  readonly #watcher: Watcher;
  readonly #options: KvWatchOptions;
  readonly #reader: ChangeReader;
  /** Identifies the watched keys in {@link StoppedWatches}. */
  readonly #keys: string;
  /** Undefined with `after`, which is checked when the first change is requested. */
  readonly #started: Promise<WatchProgress | undefined> | undefined;

  constructor(watcher: Watcher, options: KvWatchOptions) {
    this.#watcher = watcher;
    this.#options = options;
    this.#reader = new ChangeReader(watcher, options.signal);
    this.#keys = options.key === undefined ? `all ${options.prefix ?? ""}` : `one ${options.key}`;
    this.#started = options.after === undefined ? this.#begin() : undefined;
    // The first request for a change gets the error.
    this.#started?.catch(() => {});
  }

  readonly end = (): void => this.#reader.end();

  async *changes(): AsyncGenerator<KvChange, void, undefined> {
    const { feeds, route } = this.#watcher;
    const wanted = { key: this.#options.key, prefix: this.#options.prefix };
    let place = await (this.#started ?? this.#begin());
    let isIdle = true;
    try {
      while (place !== undefined) {
        const found = await feeds.find(route, this.#reader, wanted, place, isIdle);
        if (found === undefined) return;
        const { changes, places = [] } = found.answer;
        for (const [at, { index, key, value, version }] of changes.entries()) {
          if (this.#reader.isOver) return;
          place = placeWithin(index, places[at] ?? 0);
          yield { index, key, value, version, position: this.#watcher.positions.write(place) };
        }
        place = found.end;
        // The feed leaves out large values, which would add a round trip to each answer of a busy watch.
        isIdle = changes.length === 0;
      }
    } finally {
      if (place !== undefined) this.#watcher.stopped.note(this.#keys, place);
    }
  }

  /** The watch's initial progress; undefined if the watch has ended. */
  async #begin(): Promise<WatchProgress | undefined> {
    const place = await this.#findStart();
    this.#reader.markChecked();
    return place;
  }

  async #findStart(): Promise<WatchProgress | undefined> {
    const { after } = this.#options;
    if (after === undefined) return this.#reader.start();
    const { positions, stopped } = this.#watcher;
    const place = typeof after === "string" ? positions.read(after) : stopped.take(this.#keys, after);
    if (place === undefined) {
      // After this error the app starts over from the client's position, so that position must be current.
      if ((await this.#reader.present()) === undefined) return undefined;
      throw unknownPosition(`${inspect(after)} is a position that belongs to another cluster`);
    }
    await this.#reader.checkReached(place.told === 0 ? place.after : place.after + 1);
    return place;
  }
}
