import type { Succession } from "../../../cluster/directory/intents.ts";
import type { ClusterConfiguration } from "../../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../../raft/message.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";
import type { Limits, Operation } from "../operation.ts";
import type { Leadership } from "../peers/leadership.ts";
import { isHalfway } from "./replacement-steps.ts";
import type { Successions } from "./successions.ts";

/** The pause before each attempt, while the cluster has a voter too many or too few. */
const URGENT_MS = 1_000;
/** The pause otherwise. It leaves the choice to an app that repeats or changes its call after a start. */
const RELAXED_MS = 5_000;
/** How long an attempt waits for a successor to catch up, and for the archive. */
const READY_MS = 3_000;
/** How long the steps of a replacement may then delay other changes. */
const STEPS_MS = 10_000;

/** What a {@link Finisher} needs from `Membership`. */
export interface FinisherOptions {
  readonly successions: Successions;
  readonly leadership: Leadership;
  readonly configuration: () => ClusterConfiguration;
  /** Whether a call is waiting or running that settles this replacement, or has failed and is yet to be undone. */
  readonly isClaimed: (record: Succession) => boolean;
  /** Waits until any archive has all that is committed now. Rejects if the archive is unavailable. */
  readonly awaitArchive: (operation: Operation) => Promise<void>;
  /** Runs a procedure outside the queue of changes. */
  readonly run: (limits: Limits, procedure: (operation: Operation) => Promise<void>) => Promise<void>;
  /** Takes the remaining steps of a replacement, and retires the old peer. */
  readonly complete: (operation: Operation, record: Succession) => Promise<unknown>;
  /** Queues an empty change, which calls `finish` as every change does. */
  readonly enqueue: () => Promise<void>;
}

/**
 * Finishes the replacements that a stop, a kill or a failed call has interrupted. One that cannot proceed waits outside
 * the queue of changes.
 */
export class Finisher {
  readonly #options: FinisherOptions;
  /** Set from `schedule` until that attempt is over. */
  #timer: NodeJS.Timeout | undefined;
  #isRunning = false;

  constructor(options: FinisherOptions) {
    this.#options = options;
  }

  start(): void {
    this.#isRunning = true;
    this.schedule();
  }

  stop(): void {
    this.#isRunning = false;
    clearTimeout(this.#timer);
  }

  /** Call this after each change. It retries for as long as a replacement is pending. */
  schedule(): void {
    const { successions, configuration } = this.#options;
    const due = successions.pending.filter((record) => !successions.isAmbiguous(record));
    if (!this.#isRunning || this.#timer !== undefined || due.length === 0) return;
    const isUrgent = due.some((record) => isHalfway(record, configuration()));
    this.#timer = setTimeout(() => void this.#attempt(), isUrgent ? URGENT_MS : RELAXED_MS);
  }

  /**
   * Finishes the replacements that can proceed. Call it within a change, whose `limits` these are; it uses at most half
   * of that change's time. It never rejects.
   * @returns whether it has requested anything of the leader that may still take effect.
   */
  async finish({ signal, timeoutMs = Number.POSITIVE_INFINITY }: Limits): Promise<boolean> {
    const { successions, run, complete } = this.#options;
    const { pending } = successions;
    const within = (ms: number) => ({ signal, timeoutMs: Math.min(ms, timeoutMs / 4 / pending.length) });
    for (const record of pending) {
      if (!(await this.#isReady(record, within(READY_MS)))) continue;
      try {
        await run(within(STEPS_MS), async (operation) => void (await complete(operation, record)));
      } catch {
        return true;
      }
    }
    return false;
  }

  async #attempt(): Promise<void> {
    const { successions, enqueue } = this.#options;
    const ready = await Promise.all(
      successions.pending.map((record) => this.#isReady(record, { timeoutMs: READY_MS })),
    );
    if (ready.includes(true)) await enqueue().catch(() => {});
    this.#timer = undefined;
    this.schedule();
  }

  /** Whether the successor is up and caught up, and the old peer's log is not needed. */
  async #isReady(record: Succession, limits: Limits): Promise<boolean> {
    const { successions, leadership, configuration, isClaimed, awaitArchive, run } = this.#options;
    if (isClaimed(record) || successions.isAmbiguous(record)) return false;
    const catchUp = (operation: Operation, id: PeerId) =>
      operation.until(() => {
        if (!leadership.isAvailable(id)) throw operation.refusal(`${id} is not running`);
        return leadership.lagOf(id);
      });
    try {
      await run(limits, async (operation) => {
        await catchUp(operation, record.successor);
        if (!configuration().removed.includes(record.peer)) await awaitArchive(operation);
      });
      return !isClaimed(record);
    } catch {
      return false;
    }
  }
}
