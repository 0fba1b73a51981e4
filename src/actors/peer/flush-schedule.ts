/** How long changes accumulate, in minimum election timeouts. Saving them together is much cheaper than one by one. */
const WAIT_ELECTIONS = 5;
/**
 * After a large save they wait this multiple of its duration. Changes scattered over a large state touch a page each,
 * whereas keys that change again in the meantime cost nothing extra.
 */
const PAUSE_FACTOR = 50;
/** The longest wait in milliseconds, which bounds the replay after a crash. */
const MAX_WAIT_MS = 5_000;
/**
 * A save holds up heartbeats and the log, and must not take more than a third of the minimum election timeout. Its size
 * is chosen for this share of that timeout, since durations vary.
 */
const SAVE_SHARE = 1 / 5;
/**
 * The size at which changes are saved at once: before any save was measured, and its bounds. Below the lower one a save
 * is mostly the disk's flushes, which a smaller size does not shorten.
 */
const FIRST_BYTES = 512 << 10;
const MIN_BYTES = 128 << 10;
const MAX_BYTES = 16 << 20;
/** The most by which one save raises that size. */
const MAX_GROWTH = 1.25;

/**
 * Schedules the saves of a durable state machine. Unsaved changes are safe in the log, and are replayed after a crash.
 */
export class FlushSchedule {
  readonly #minWaitMs: number;
  readonly #saveMs: number;
  #dueAt = Number.POSITIVE_INFINITY;
  #waitMs: number;
  #maxBytes = FIRST_BYTES;

  /** @param electionMs the minimum election timeout. */
  constructor(electionMs: number) {
    this.#minWaitMs = Math.min(MAX_WAIT_MS, WAIT_ELECTIONS * electionMs);
    this.#waitMs = this.#minWaitMs;
    this.#saveMs = SAVE_SHARE * electionMs;
  }

  /** When the changes are due, regardless of their size. Infinity if there are none. */
  get wakeAt(): number {
    return this.#dueAt;
  }

  /** Records that there are unsaved changes. The wait starts with the first. */
  changed(now: number): void {
    this.#dueAt = Math.min(this.#dueAt, now + this.#waitMs);
  }

  /** Whether changes of this size must be saved before more are added. */
  isFull(bytes: number): boolean {
    return bytes > this.#maxBytes;
  }

  /** Whether changes of this size should be saved now. */
  isDue(bytes: number, now: number): boolean {
    return now >= this.#dueAt || this.isFull(bytes);
  }

  /** Records that a save has written all changes, which had this size. */
  saved(bytes: number, tookMs: number): void {
    this.clear();
    const isLarge = bytes >= MIN_BYTES;
    this.#waitMs = Math.min(MAX_WAIT_MS, Math.max(this.#minWaitMs, isLarge ? PAUSE_FACTOR * tookMs : 0));
    if (!isLarge) return;
    const fitting = (bytes * this.#saveMs) / tookMs;
    this.#maxBytes = Math.max(MIN_BYTES, Math.min(fitting, MAX_GROWTH * this.#maxBytes, MAX_BYTES));
  }

  /** Records that no unsaved changes remain. */
  clear(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
  }
}
