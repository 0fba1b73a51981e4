/** What the calls in progress know about one key of a queue. A place is named by the key's create revision. */
export interface Claim {
  /** The place must be released, unless a call succeeds. */
  owe(place: number, release: () => Promise<unknown>): void;
  /** A call has succeeded, and its client holds the place. */
  keep(place: number): void;
}

interface Shared {
  calls: number;
  /** The latest place that may have to be released. */
  owed: { readonly place: number; readonly release: () => Promise<unknown> } | undefined;
  /** The latest place that a client holds, or 0. */
  kept: number;
  /** Resolves when the latest release is over. */
  released: Promise<unknown>;
}

/**
 * Releases the place of a Lock or Campaign that has failed. A retry with the same lease has the same key, and may arrive
 * at any member before the failed call has ended. So only the last call for a key releases it, and a call that arrives
 * during the release waits for that, and gets a new place.
 */
export class Claims {
  readonly #byKey = new Map<string, Shared>();

  /** Runs a call for the place with this key. */
  async during<Result>(key: string, call: (claim: Claim) => Promise<Result>): Promise<Result> {
    const shared = this.#byKey.get(key) ?? { calls: 0, owed: undefined, kept: 0, released: Promise.resolve() };
    this.#byKey.set(key, shared);
    shared.calls++;
    try {
      await shared.released;
      return await call({
        owe(place, release) {
          if (place > (shared.owed?.place ?? 0)) shared.owed = { place, release };
        },
        keep(place) {
          shared.kept = Math.max(shared.kept, place);
        },
      });
    } finally {
      await this.#leave(key, shared);
    }
  }

  async #leave(key: string, shared: Shared): Promise<void> {
    if (--shared.calls > 0) return;
    const { owed, kept } = shared;
    shared.owed = undefined;
    // If the release fails, the place ends with its lease.
    if (owed !== undefined && owed.place > kept) shared.released = owed.release().catch(() => {});
    await shared.released;
    if (shared.calls === 0 && this.#byKey.get(key) === shared) this.#byKey.delete(key);
  }
}
