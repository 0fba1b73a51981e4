import type { Steps } from "./steps.ts";

/** How many multi-step queries a member runs at a time. Further ones wait. */
export const MAX_LONG_QUERIES = 2;

/** The queries waiting for their next step, keyed by the tickets that their member chose. */
export class Suspended<Result> {
  /** Longest waiting first. */
  readonly #queries = new Map<string, Steps<Result>>();

  /**
   * Runs one step of a query. An unknown query starts from the beginning, so it survives a restart of the peer.
   * @param ticket "" if the query is not to be retained.
   * @returns undefined if more steps remain.
   */
  step(ticket: string, begin: () => Steps<Result>): Result | undefined {
    const steps = this.#queries.get(ticket) ?? begin();
    this.forget(ticket);
    const { done, value } = steps.next();
    if (done) return value;
    if (ticket === "") return undefined;
    // A member that has stopped never cancels its queries, so evict the oldest.
    if (this.#queries.size === 2 * MAX_LONG_QUERIES) this.forget(this.#queries.keys().next().value as string);
    this.#queries.set(ticket, steps);
    return undefined;
  }

  forget(ticket: string): void {
    this.#queries.delete(ticket);
  }
}
