import { backoff } from "../../../base/time/backoff.ts";
import type { Consistency } from "../../../cluster/client/protocol.ts";
import type { Session } from "../../../cluster/client/session.ts";
import { delay, performance } from "../../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult } from "../machine.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Holds } from "./holds.ts";

/** The initial and maximum interval between polls of the readers, in milliseconds. */
const POLL_MS = [2, 100] as const;
/** The longest that callers wait for readers, in milliseconds. The purge then continues in the background. */
const MAX_WAIT_MS = 2_000;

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
  readonly #session: Session;
  /** The latest compaction to be purged. */
  #target = 0;
  #isRunning = false;
  #waiters: Waiter[] = [];

  constructor(session: Session) {
    this.#session = session;
  }

  /** The cluster's current revision. @throws RaftError as a query does. */
  async revision(consistency: Consistency): Promise<number> {
    const query: EtcdQuery = ["Status", new Uint8Array(), null];
    const [revision] = await this.#session.query<EtcdResult>(query, { consistency });
    return revision;
  }

  /** The revision and the size of some peer's store. The read is local, so it lets an idle cluster sleep. */
  async size(): Promise<{ readonly revision: number; readonly versions: number; readonly bytes: number }> {
    const query: EtcdQuery = ["Size", new Uint8Array(), null];
    const [revision, response] = await this.#session.query<EtcdResult>(query, { consistency: "local" });
    const { versions, bytes } = decode("SizeResponse", response);
    return { revision, versions, bytes };
  }

  /** Compacts the history up to a revision, unless that is done already, and purges it. @throws RaftError as a command does. */
  async compact(revision: number): Promise<void> {
    await this.#propose("Compact", encode("CompactionRequest", { revision })).catch((error: unknown) => {
      if (errorOf(error).message !== refusal("compacted").message) throw error;
    });
    await this.purge(revision);
  }

  /** Resolves when the versions that do not survive a compaction are removed, or when readers have delayed that for a while. */
  purge(revision: number): Promise<void> {
    if (revision <= 0) return Promise.resolve();
    this.#target = Math.max(this.#target, revision);
    const purged = new Promise<void>((resolve, reject) => this.#waiters.push({ revision, resolve, reject }));
    if (!this.#isRunning) this.#run();
    return purged;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    try {
      for (let revision = 0; revision < this.#target;) {
        revision = this.#target;
        await this.#awaitReaders(revision);
        await this.#removeVersions(revision);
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

  async #removeVersions(revision: number): Promise<void> {
    let from = "";
    do {
      from = decode("PurgeResponse", await this.#propose("Purge", encode("PurgeRequest", { revision, from }))).next;
    } while (from !== "");
  }

  async #propose(method: "Compact" | "Purge", request: Uint8Array): Promise<Uint8Array> {
    const { result } = await this.#session.propose<EtcdResult>([method, request, null] satisfies EtcdCommand);
    return result[1];
  }

  #resolve(purged: number): void {
    for (const { revision, resolve } of this.#waiters) if (revision <= purged) resolve();
    this.#waiters = this.#waiters.filter(({ revision }) => revision > purged);
  }
}
