import { placeWithin, type WatchProgress } from "./position.ts";

const MAX_KEPT = 1_000;

/**
 * The progress of a client's watches that stopped in the middle of a log entry. An app that saved only the index of the
 * last change, and resumes watching the same keys with the same client, receives the rest of that entry's changes.
 */
export class StoppedWatches {
  /** Keyed by the entry and the watched keys, oldest first. */
  readonly #places = new Map<string, WatchProgress>();

  /** Records where a watch stopped. `keys` identifies the watched keys. */
  note(keys: string, place: WatchProgress): void {
    const name = `${place.after} ${keys}`;
    // If two watches of the same keys stopped within this entry, the earlier progress wins: a duplicate change is
    // better than a missed one.
    if (place.told === 0 || place.told >= (this.#places.get(name)?.told ?? Number.POSITIVE_INFINITY)) return;
    this.#places.set(name, place);
    const [oldest] = this.#places.keys();
    if (this.#places.size > MAX_KEPT && oldest !== undefined) this.#places.delete(oldest);
  }

  /**
   * The progress from which a watch resumes, given `index`: within the entry if an earlier watch stopped there,
   * otherwise after it. The record is removed, since the new watch will record its own.
   */
  take(keys: string, index: number): WatchProgress {
    const name = `${index - 1} ${keys}`;
    const place = this.#places.get(name) ?? placeWithin(index, 0);
    this.#places.delete(name);
    return place;
  }
}
