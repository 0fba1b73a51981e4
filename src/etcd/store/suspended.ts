import type { Steps } from "./steps.ts";

/** How many queries of a member take several steps at a time. Further ones wait. */
export const MAX_LONG_QUERIES = 2;

/** The queries that wait for their next step, by the tickets that their member has chosen. */
export class Suspended<Result> {
  /** The first is the one that has waited longest. */
  readonly #queries = new Map<string, Steps<Result>>();

  /**
   * Does one step of a query. One that is not known begins anew, so it outlasts a restart of the peer.
   * @param ticket "" if the query is not to be kept.
   * @returns undefined if there are further steps.
   */
  step(ticket: string, begin: () => Steps<Result>): Result | undefined {
    const steps = this.#queries.get(ticket) ?? begin();
    this.forget(ticket);
    const { done, value } = steps.next();
    if (done) return value;
    if (ticket === "") return undefined;
    // A member that has ended forgets nothing.
    if (this.#queries.size === 2 * MAX_LONG_QUERIES) this.forget(this.#queries.keys().next().value as string);
    this.#queries.set(ticket, steps);
    return undefined;
  }

  forget(ticket: string): void {
    this.#queries.delete(ticket);
  }
}
