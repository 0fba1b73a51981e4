import type { Batch } from "./batch.ts";
import { ByPrefix } from "./by-prefix.ts";
import type { Interest } from "./interest.ts";

/** The watchers that are up to date. Those of a key or a prefix cost nothing while their keys do not change. */
export class LiveWatchers<Watcher extends { readonly interest: Interest }> {
  readonly all = new Set<Watcher>();
  readonly #ofKeys = new Map<string, Set<Watcher>>();
  readonly #ofRanges = new ByPrefix<Watcher>();
  #withPrevious = 0;

  /** Whether any wants previous values. */
  get prev_kv(): boolean {
    return this.#withPrevious > 0;
  }

  add(watcher: Watcher): void {
    const { key, range_end, prev_kv } = watcher.interest;
    this.all.add(watcher);
    if (prev_kv) this.#withPrevious++;
    if (range_end !== "") this.#ofRanges.add(watcher);
    else this.#ofKeys.getOrInsertComputed(key, () => new Set()).add(watcher);
  }

  delete(watcher: Watcher): void {
    if (!this.all.delete(watcher)) return;
    const { key, prev_kv } = watcher.interest;
    if (prev_kv) this.#withPrevious--;
    if (this.#ofRanges.delete(watcher)) return;
    const ofKey = this.#ofKeys.get(key);
    ofKey?.delete(watcher);
    if (ofKey?.size === 0) this.#ofKeys.delete(key);
  }

  /** The watchers that a batch may match. */
  of({ changes }: Batch): Watcher[] {
    if (changes.length === 0) return [];
    const keys = new Set(changes.map(({ key }) => key));
    const watchers = this.#ofRanges.candidates(keys);
    for (const key of keys) {
      for (const watcher of this.#ofKeys.get(key) ?? []) watchers.push(watcher);
    }
    return watchers;
  }
}
