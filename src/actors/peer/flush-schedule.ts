/**
 * How long changes accumulate, in milliseconds. Saving them together is much cheaper than adding some to every save.
 */
const WAIT_MS = 100;
/**
 * After a large save they wait this multiple of its duration, up to a limit. Changes scattered over a large state touch
 * a page each, whereas keys that change again in the meantime cost nothing extra.
 */
const PAUSE_FACTOR = 50;
const LARGE_BYTES = 64 << 10;
const MAX_WAIT_MS = 5_000;
/** Changes are saved at once above this size. A larger save would block the peer for too long. */
const MAX_BYTES = 1 << 20;

/**
 * Schedules the saves of a durable state machine. Unsaved changes are safe in the log, and are replayed after a crash.
 */
export class FlushSchedule {
  #dueAt = Number.POSITIVE_INFINITY;
  #waitMs = WAIT_MS;

  /** When the changes are due, regardless of their size. Infinity if there are none. */
  get wakeAt(): number {
    return this.#dueAt;
  }

  /** Records that there are unsaved changes. The wait starts with the first. */
  changed(now: number): void {
    this.#dueAt = Math.min(this.#dueAt, now + this.#waitMs);
  }

  /** Whether changes of this size should be saved now. */
  isDue(bytes: number, now: number): boolean {
    return now >= this.#dueAt || bytes > MAX_BYTES;
  }

  /** Records that a save that started at `began` has written all changes. */
  saved(bytes: number, began: number, now: () => number): void {
    const pauseMs = bytes >= LARGE_BYTES ? PAUSE_FACTOR * (now() - began) : 0;
    this.#waitMs = Math.min(MAX_WAIT_MS, Math.max(WAIT_MS, pauseMs));
    this.clear();
  }

  /** Records that no unsaved changes remain. */
  clear(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
  }
}
