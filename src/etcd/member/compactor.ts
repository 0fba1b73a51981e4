import { backoff } from "../../base/backoff.ts";
import { delay, performance } from "../../timers.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Holds } from "./holds.ts";

/** The initial and maximum interval between polls of the readers, in milliseconds. */
const POLL_MS = [2, 100] as const;
/** The longest that callers wait for readers, in milliseconds. The purge then continues in the background. */
const MAX_WAIT_MS = 2_000;

/** The part of a member that a purge needs. */
interface Proposer {
  propose(method: "Purge", request: Uint8Array, user: null): Promise<Uint8Array>;
}

interface Waiter {
  readonly revision: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Removes compacted versions from the stores, in steps interleaved with other requests. Each cluster has one compactor, so
 * one purge runs at a time.
 */
export class Compactor {
  readonly holds = new Holds();
  /** For each member, a function that resolves once it has applied all that is committed, or rejects after `timeoutMs`. */
  readonly barriers = new Set<(timeoutMs: number) => Promise<unknown>>();
  /** The latest compaction to be purged. */
  #target = 0;
  #isRunning = false;
  #waiters: Waiter[] = [];

  /**
   * Resolves when the versions that do not survive a compaction are removed, or when readers have delayed that for a while.
   * @param member proposes the steps.
   */
  purge(member: Proposer, revision: number): Promise<void> {
    if (revision <= 0) return Promise.resolve();
    this.#target = Math.max(this.#target, revision);
    const purged = new Promise<void>((resolve, reject) => this.#waiters.push({ revision, resolve, reject }));
    if (!this.#isRunning) this.#run(member);
    return purged;
  }

  async #run(member: Proposer): Promise<void> {
    this.#isRunning = true;
    try {
      for (let revision = 0; revision < this.#target; ) {
        revision = this.#target;
        await this.#awaitReaders(revision);
        await removeVersions(member, revision);
        this.#resolve(revision);
      }
    } catch (error) {
      // The next compaction removes these versions too.
      for (const { reject } of this.#waiters.splice(0)) reject(error);
    }
    this.#isRunning = false;
  }

  async #awaitReaders(revision: number): Promise<void> {
    const began = performance.now();
    // A member that has not applied the compaction still admits readers of earlier revisions.
    await Promise.allSettled(Array.from(this.barriers, (barrier) => barrier(MAX_WAIT_MS)));
    const isHeld = this.holds.against(revision);
    for (let poll = 0; isHeld(performance.now() - began); poll++) {
      if (performance.now() - began > MAX_WAIT_MS) this.#resolve(Number.POSITIVE_INFINITY);
      await delay(backoff(POLL_MS, poll));
    }
  }

  #resolve(purged: number): void {
    for (const { revision, resolve } of this.#waiters) if (revision <= purged) resolve();
    this.#waiters = this.#waiters.filter(({ revision }) => revision > purged);
  }
}

async function removeVersions(member: Proposer, revision: number): Promise<void> {
  let from = "";
  do {
    const response = await member.propose("Purge", encode("PurgeRequest", { revision, from }), null);
    from = decode("PurgeResponse", response).next;
  } while (from !== "");
}
