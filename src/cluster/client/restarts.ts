/**
 * The threads that a host's only replica has had, as far as they have answered. Each reads the whole log before it takes
 * calls, so its answers reflect everything that was seen before, unless etcd was restored from a backup and has lost it.
 */
export class Restarts {
  /** For each thread, the last entry that it had applied when it first answered. */
  readonly #indexes: number[] = [];
  #outdated = new AbortController();

  /** Identifies the thread that answered last. It only grows. */
  get count(): number {
    return this.#indexes.length;
  }

  /** Aborted once the thread that answered last has a successor, whose log may be shorter. */
  get outdated(): AbortSignal {
    return this.#outdated.signal;
  }

  /** A new thread has started. */
  begin(): void {
    this.#outdated.abort();
  }

  /** A new thread answers for the first time, with the log up to `index`. */
  add(index: number): void {
    this.#indexes.push(index);
    this.#outdated = new AbortController();
  }

  /**
   * The end of the shortest log among the threads after `count`. Entries beyond it that were seen earlier are lost.
   * Infinity if there are no such threads.
   */
  keptSince(count: number): number {
    return this.#indexes.slice(count).reduce((least, index) => Math.min(least, index), Number.POSITIVE_INFINITY);
  }
}
