import { backoff } from "../../../base/time/backoff.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { Sizes } from "../log/log-sizes.ts";

/** How long other hosts defer to the host whose batch made a snapshot due, in milliseconds. */
const OTHERS_WAIT_MS = 5_000;
/** The pause after an attempt, for its manifest to arrive or the lock holder to make progress, in milliseconds. */
const COOLDOWN_MS = 200;
/** The backoff after a snapshot has failed. */
const RETRY_MS = [1_000, 60_000] as const;

export interface SnapshotScheduleOptions {
  readonly clock: Clock;
  readonly sizes: Sizes;
  /** A snapshot is due when the log is as large as the last one, clamped to these bounds. The upper bound wins. */
  readonly minLogBytes: number;
  readonly maxLogBytes: () => number;
  /** Tries to write a snapshot. Must not reject. */
  readonly write: () => Promise<void>;
}

/**
 * Decides when this host tries to write a snapshot: one attempt at a time, skipped if another host has written one
 * meanwhile.
 */
export class SnapshotSchedule {
  readonly #options: SnapshotScheduleOptions;
  /** Infinity if no attempt is due, and -Infinity during one. */
  #dueAt = Number.POSITIVE_INFINITY;
  /** The `isMine` values of the batches that arrived during an attempt, which are evaluated afterwards. */
  readonly #meanwhile = new Set<boolean>();
  #failures = 0;
  #retryAt = Number.NEGATIVE_INFINITY;

  constructor(options: SnapshotScheduleOptions) {
    this.#options = options;
  }

  /** The log has grown by a batch. @param isMine whether this host wrote it. */
  grown(isMine: boolean): void {
    const { sizes, minLogBytes, maxLogBytes } = this.#options;
    const dueBytes = Math.min(Math.max(minLogBytes, sizes.snapshot), maxLogBytes());
    if (this.#dueAt === Number.NEGATIVE_INFINITY) this.#meanwhile.add(isMine);
    else if (sizes.log >= dueBytes) this.writeAfter(isMine ? 0 : OTHERS_WAIT_MS);
  }

  /** A snapshot has failed, which delays the next attempt. */
  backOff(): void {
    this.#retryAt = this.#options.clock.now() + backoff(RETRY_MS, this.#failures);
    this.#failures++;
  }

  /** A snapshot was stored, or someone is waiting for the outcome of the next attempt. */
  resetBackoff(): void {
    this.#failures = 0;
    this.#retryAt = Number.NEGATIVE_INFINITY;
  }

  writeAfter(waitMs: number): void {
    const { clock, sizes, write } = this.#options;
    const now = clock.now();
    const at = Math.max(now + waitMs, this.#retryAt);
    if (at >= this.#dueAt) return;
    this.#dueAt = at;
    const { generation } = sizes;
    void sleep(clock, at - now).then(async () => {
      if (this.#dueAt !== at) return;
      this.#dueAt = Number.NEGATIVE_INFINITY;
      if (sizes.generation === generation) await write();
      await sleep(clock, COOLDOWN_MS);
      this.#dueAt = Number.POSITIVE_INFINITY;
      for (const isMine of this.#meanwhile) this.grown(isMine);
      this.#meanwhile.clear();
    });
  }
}
