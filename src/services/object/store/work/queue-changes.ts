import { invariant } from "../../../../base/errors/errors.ts";

/** How many changes are retained. It also bounds an answer. */
const MAX_CHANGES = 4_096;

/**
 * The queues that the latest commands have changed, from which a process learns which of its workers to wake; see
 * store-watch.ts. It is a cache in a replica's memory: a reader that is further behind checks all its queues.
 */
export class QueueChanges {
  /** In the order of their log indexes. */
  readonly #changes: (readonly [index: number, object: string])[] = [];
  /** All changes after this log index are retained. */
  #after: number;

  /** @param index the log index that the state reflects. */
  constructor(index: number) {
    this.#after = index;
  }

  /** @param object the queue's pseudo-object. */
  add(index: number, object: string): void {
    const last = this.#changes.at(-1);
    invariant(index >= (last?.[0] ?? index), () => `entry ${index} is applied after entry ${last?.[0]}`);
    if (last?.[0] === index && last[1] === object) return;
    if (this.#changes.push([index, object]) <= MAX_CHANGES) return;
    for (const [dropped] of this.#changes.splice(0, MAX_CHANGES / 2)) this.#after = dropped;
  }

  /** The queues that have changed after a log index; undefined if that is no longer known. */
  since(index: number): string[] | undefined {
    if (index < this.#after) return undefined;
    const first = this.#changes.findLastIndex(([at]) => at <= index) + 1;
    return [...new Set(this.#changes.slice(first).map(([, object]) => object))];
  }
}
