import { invariant, type RaftError } from "../../../base/errors/errors.ts";
import type { Clock } from "../../../base/time/clock.ts";
import type { Answer } from "../store/protocol.ts";
import type { DirectLeases } from "./direct-leases.ts";
import type { StoreClient, Timeouts, Writes } from "./store-client.ts";

/** The base duration of the commit lease that an executor requests; twice the duration of its last attempt is added. */
const COMMIT_LEASE_MS = 250;

/**
 * What the store may hold of this executor:
 * - `clear`: nothing.
 * - `committing`: its commit in flight.
 * - `queued`: a place in the queue for the commit lease, since its last commit had a conflict.
 * - `indeterminate`: such a place, staged parts, or a commit that is applied without this executor's knowledge.
 * - `unread`: nothing, but such a commit may have been applied since the executor last read the store.
 */
export type Standing = "clear" | "committing" | "queued" | "indeterminate" | "unread";

const SUCCESSORS: Readonly<Record<Standing, readonly Standing[]>> = {
  clear: ["committing"],
  committing: ["clear", "queued", "indeterminate"],
  queued: ["committing", "clear"],
  indeterminate: ["unread"],
  unread: ["clear"],
};

/** Sends an executor's commands, one at a time, and tracks what they have left in the store. */
export class Committer {
  readonly #store: StoreClient;
  readonly #clock: Clock;
  /** Defined for the sole owner of a store, unless it is read-only. */
  readonly #directLeases: DirectLeases | undefined;
  #standing: Standing;
  /** The time from the start of the last batch to the end of its commit, if that commit had a conflict. */
  #attemptMs = 0;

  constructor(store: StoreClient, clock: Clock, directLeases: DirectLeases | undefined) {
    this.#store = store;
    this.#clock = clock;
    this.#directLeases = directLeases;
    // The directory's last owner may have left a commit lease or staged parts.
    this.#standing = directLeases === undefined ? "clear" : "indeterminate";
  }

  get standing(): Standing {
    return this.#standing;
  }

  /**
   * @param began when the batch began to run.
   * @returns the effects as they were applied, and their answers; undefined after a conflict.
   * @throws the errors of `Session`.
   */
  async commit({ effects: planned, layouts }: Writes, began: number, timeouts: Timeouts) {
    const clock = this.#clock;
    const before = this.#standing;
    this.#become("committing");
    const commitLeaseMs = Math.ceil(COMMIT_LEASE_MS + 2 * Math.max(this.#attemptMs, clock.now() - began));
    const now = clock.wall();
    const { effects, leases } = this.#directLeases?.grant(planned, now) ?? { effects: planned, leases: [] };
    let answers: readonly Answer[] | undefined;
    try {
      answers = await this.#store.commit({ effects, layouts }, commitLeaseMs, now, timeouts);
    } catch (error) {
      this.#become((error as RaftError).outcome === "unknown" ? "indeterminate" : before);
      throw error;
    } finally {
      for (const { settle } of leases) settle(answers !== undefined);
    }
    timeouts.progress();
    this.#become(answers === undefined ? "queued" : "clear");
    // A commit lease must also cover staging, which this attempt has measured.
    this.#attemptMs = answers === undefined ? clock.now() - began : 0;
    return answers && { effects, answers };
  }

  /** Gives up the place in the queue. If that fails, the place expires. */
  async leaveQueue(timeoutMs: number): Promise<void> {
    this.#become("clear");
    await this.#store.release(this.#directLeases !== undefined, timeoutMs);
  }

  /** Reads the store at a point after which no earlier command can be applied. */
  async readSettled<Result>(timeoutMs: () => number, read: () => Promise<Result>): Promise<Result> {
    invariant(this.#standing !== "committing", () => "an executor catches up while its commit is in flight");
    if (this.#standing === "indeterminate") {
      await this.#store.release(this.#directLeases !== undefined, timeoutMs());
      this.#become("unread");
    }
    const answer = await read();
    if (this.#standing === "unread") this.#become("clear");
    return answer;
  }

  #become(next: Standing): void {
    invariant(SUCCESSORS[this.#standing].includes(next), () => `an executor that is ${this.#standing} becomes ${next}`);
    this.#standing = next;
  }
}
