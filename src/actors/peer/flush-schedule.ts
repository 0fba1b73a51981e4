/** How long changes wait, in milliseconds. One save for all of them takes much less time than a part of every save. */
const WAIT_MS = 100;
/**
 * They wait longer after a large save: this many times as long as it took, up to a limit. Changes that are scattered over a large state
 * touch a page each, and keys that change again meanwhile cost nothing more.
 */
const REST_FACTOR = 50;
const LARGE_BYTES = 64 << 10;
const MAX_WAIT_MS = 5_000;
/** They are saved at once when they take this much memory. More would keep the peer busy for too long. */
const MAX_BYTES = 1 << 20;

/** When the changes of a durable state machine are saved. Until then the log has them: after a crash they are made again. */
export class FlushSchedule {
  #dueAt = Number.POSITIVE_INFINITY;
  #waitMs = WAIT_MS;

  /** When the changes are due, however few they are. Never, if there are none. */
  get wakeAt(): number {
    return this.#dueAt;
  }

  /** There are unsaved changes. The wait counts from the first of them. */
  changed(now: number): void {
    this.#dueAt = Math.min(this.#dueAt, now + this.#waitMs);
  }

  /** Whether changes that take this many bytes are to be saved now. */
  isDue(bytes: number, now: number): boolean {
    return now >= this.#dueAt || bytes > MAX_BYTES;
  }

  /** All changes were saved, in a save that began at `began`. */
  saved(bytes: number, began: number, now: () => number): void {
    const restMs = bytes >= LARGE_BYTES ? REST_FACTOR * (now() - began) : 0;
    this.#waitMs = Math.min(MAX_WAIT_MS, Math.max(WAIT_MS, restMs));
    this.clear();
  }

  /** There are no unsaved changes any more. */
  clear(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
  }
}
