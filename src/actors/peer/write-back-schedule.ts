import { fitted } from "../../base/system/memory-limit.ts";

/** How long changes accumulate, in minimum election timeouts. Writing them together is much cheaper than one by one. */
const WAIT_ELECTIONS = 5;
/**
 * After a large write-back they wait this multiple of its duration. Changes scattered over a large state touch a page
 * each, whereas keys that change again in the meantime cost nothing extra.
 */
const PAUSE_FACTOR = 50;
/** The longest wait in milliseconds, which bounds the replay after a crash. */
const MAX_WAIT_MS = 5_000;
/**
 * A write-back delays heartbeats and the log, and must not take more than a third of the minimum election timeout. Its
 * size is chosen for this share of that timeout, since durations vary.
 */
const WRITE_BACK_SHARE = 0.27;
/**
 * The size at which changes are written back at once: before any write-back was measured, and its bounds. Below the
 * lower one a write-back is mostly the disk's flushes, which a smaller size does not shorten.
 */
const FIRST_BYTES = 512 << 10;
const MIN_BYTES = 128 << 10;
const MAX_BYTES = fitted(16 << 20);
/** The factor by which one write-back changes that size at most, unless it was far too slow. */
const MAX_STEP = 1.25;

/** How often a waiting peer polls the write-back lock, in milliseconds. */
const POLL_MS = 1;

/**
 * Schedules the write-backs of a durable state machine. Dirty changes are safe in the log, and are replayed after a
 * crash.
 *
 * Peers apply the same entries at the same time, and share CPUs and usually a disk. If they wrote together, each
 * write-back would take longer, and would have to be smaller. So a shared lock serializes their write-backs. The wait
 * for it is bounded, since its holder may have died.
 */
export class WriteBackSchedule {
  readonly #minWaitMs: number;
  readonly #budgetMs: number;
  readonly #lock: Int32Array;
  #dueAt = Number.POSITIVE_INFINITY;
  /** When the wait for the lock times out. Undefined unless this peer is waiting. */
  #lockDeadline: number | undefined;
  #hasLock = false;
  #waitMs: number;
  #maxBytes = FIRST_BYTES;

  /**
   * @param electionMs the minimum election timeout.
   * @param lock a word that all peers share. It is 1 while one of them holds the lock.
   */
  constructor(electionMs: number, lock: Int32Array = new Int32Array(1)) {
    this.#minWaitMs = Math.min(MAX_WAIT_MS, WAIT_ELECTIONS * electionMs);
    this.#waitMs = this.#minWaitMs;
    this.#budgetMs = WRITE_BACK_SHARE * electionMs;
    this.#lock = lock;
  }

  /** When `isDue` must be called next. Infinity if there are no changes. */
  get wakeAt(): number {
    return this.#dueAt;
  }

  /** Whether changes of this size must be written back before more are added. */
  isFull(bytes: number): boolean {
    return bytes > this.#maxBytes;
  }

  /**
   * Whether changes of this size should be written back now. Call this while there are any: the first call starts the
   * wait.
   */
  isDue(bytes: number, now: number): boolean {
    const isFirstFull = this.isFull(bytes) && this.#lockDeadline === undefined;
    this.#dueAt = Math.min(this.#dueAt, isFirstFull ? now : now + this.#waitMs);
    return now >= this.#dueAt;
  }

  /** @returns whether the changes that are due may be written back now. If so, call `writtenBack` afterwards. */
  tryLock(now: number): boolean {
    this.#lockDeadline ??= now + 2 * this.#budgetMs;
    this.#hasLock = Atomics.exchange(this.#lock, 0, 1) === 0 || now >= this.#lockDeadline;
    this.#dueAt = now + POLL_MS;
    return this.#hasLock;
  }

  /**
   * Records that a write-back has written all changes, which had this size.
   * @param stepsMs the durations of its steps. Their sum is the cost of the write-back, and sets the next wait. The
   * longest one delays heartbeats, and sets the next size.
   */
  writtenBack(bytes: number, ...stepsMs: number[]): void {
    const totalMs = stepsMs.reduce((sum, ms) => sum + ms, 0);
    const longestMs = Math.max(...stepsMs);
    if (this.#hasLock) Atomics.store(this.#lock, 0, 0);
    this.#hasLock = false;
    this.clear();
    const isLarge = bytes >= MIN_BYTES;
    this.#waitMs = Math.min(MAX_WAIT_MS, Math.max(this.#minWaitMs, isLarge ? PAUSE_FACTOR * totalMs : 0));
    if (isLarge) this.#maxBytes = Math.max(MIN_BYTES, Math.min(MAX_BYTES, this.#nextSize(bytes, longestMs)));
  }

  /** Records that no dirty changes remain. */
  clear(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
    this.#lockDeadline = undefined;
  }

  #nextSize(bytes: number, tookMs: number): number {
    const size = this.#maxBytes;
    // The entry that fills the buffer overshoots the limit, and will again, so the overshoot is not counted.
    const fitting = (Math.min(bytes, size) * this.#budgetMs) / tookMs;
    if (tookMs <= this.#budgetMs) return Math.max(size, Math.min(fitting, size * MAX_STEP));
    // A write-back that was only somewhat too slow may be an outlier.
    return tookMs < 2 * this.#budgetMs ? Math.max(fitting, size / MAX_STEP) : fitting;
  }
}
