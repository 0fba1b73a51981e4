import { type Moment, momentNow, msSince } from "../../base/time/moment.ts";

/**
 * How long a holder may use its directory after it last confirmed that it holds the lock. A silent holder is replaced
 * only after twice this time (`SILENT_MS` in holder.ts), so that writes in progress can finish.
 */
export const FRESH_MS = 3_000;

/** The resolution of a deadline. As an Int32, a deadline wraps around after 13 years. */
const UNIT_MS = 100;
const MONOTONIC = 0;
const WALL = 1;

/** Allocates the shared memory of a fence, which starts closed. */
export function createFence(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT);
}

/**
 * Keeps a supervisor from using a directory that another one may have taken over. Peers call `awaitFence` before they write
 * to disk and before they reply to clients.
 *
 * The fence is a deadline in memory shared by all threads of the supervisor. The thread that renews the directory's
 * lock extends it for as long as it is certain to hold the lock (see lock-renewer.ts). After the deadline, `awaitFence`
 * blocks.
 *
 * It cannot recall a write that is already on its way to a file server. A virtual machine that resumes from a pause without
 * its clocks having advanced also passes it, for up to a second.
 */
export class Fence {
  readonly #words: Int32Array;

  constructor(words: SharedArrayBuffer) {
    this.#words = new Int32Array(words);
  }

  /** Opens the fence until `FRESH_MS` after `at`. */
  open(at: Moment): void {
    this.#moveTo(FRESH_MS - msSince(at));
  }

  /** Closes the fence permanently, because another supervisor has the directory. */
  close(): void {
    this.#moveTo(0);
  }

  /** Whether this supervisor is certain to own the directory right now. */
  get isOpen(): boolean {
    const { monotonic, wall } = momentNow();
    return isAhead(Atomics.load(this.#words, MONOTONIC), monotonic) && isAhead(Atomics.load(this.#words, WALL), wall);
  }

  /** Blocks until this supervisor is certain to own the directory. Never returns if another one has taken it. */
  awaitFence(): void {
    for (;;) {
      const seen = Atomics.load(this.#words, MONOTONIC);
      if (this.isOpen) return;
      Atomics.wait(this.#words, MONOTONIC, seen, FRESH_MS);
    }
  }

  #moveTo(leftMs: number): void {
    const now = momentNow();
    Atomics.store(this.#words, WALL, toWord(now.wall + leftMs));
    Atomics.store(this.#words, MONOTONIC, toWord(now.monotonic + leftMs));
    Atomics.notify(this.#words, MONOTONIC);
  }
}

function toWord(ms: number): number {
  return Math.floor(ms / UNIT_MS) | 0;
}

function isAhead(word: number, nowMs: number): boolean {
  return ((word - toWord(nowMs)) | 0) > 0;
}
