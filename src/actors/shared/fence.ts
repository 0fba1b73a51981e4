import { type Moment, momentNow, msSince } from "./moment.ts";

/**
 * How long a holder may use its directory after it last made sure that it still holds it. Another thread replaces a
 * silent holder only after twice this time (`SILENT_MS` in holder.ts), so that writes which had begun can end.
 */
export const FRESH_MS = 3_000;

/** The unit of a deadline. As an Int32, a deadline comes round again after 13 years. */
const UNIT_MS = 100;
const MONOTONIC = 0;
const WALL = 1;

/** The memory of a closed fence. */
export function createFence(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT);
}

/**
 * Keeps a supervisor from using a directory that another one may have taken. Peers call `pass` before they write to the
 * disk and before they answer clients.
 *
 * The fence is a deadline in memory that all threads of the supervisor share. The thread that keeps the directory's
 * lock moves it forward while it is certain that no other thread has taken the directory (see lock-keeper.ts). After
 * the deadline, `pass` blocks.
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

  /** Closes the fence for good: another supervisor has the directory. */
  close(): void {
    this.#moveTo(0);
  }

  /** Whether the directory certainly belongs to this supervisor now. */
  get isOpen(): boolean {
    const { monotonic, wall } = momentNow();
    return isAhead(Atomics.load(this.#words, MONOTONIC), monotonic) && isAhead(Atomics.load(this.#words, WALL), wall);
  }

  /**
   * Returns as soon as the directory certainly belongs to this supervisor, and never if another one has it. Blocks this
   * thread until then.
   */
  pass(): void {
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
