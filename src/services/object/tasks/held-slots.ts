import type { Clock } from "../../../base/time/clock.ts";

/** A slot is held for at most this many `timeoutMs`, or this many milliseconds if that is longer. */
const HOLD_TIMEOUTS = 10;
const MIN_HOLD_MS = 60_000;

/**
 * The slots of handlers that still run after their attempts have ended. They count against `concurrency`, or a slow
 * service would get more calls with each timeout. A hold is limited, so that handlers that never end cannot stop a
 * queue.
 */
export class HeldSlots<Holder> {
  /** The longest hold, in milliseconds. */
  readonly limitMs: number;
  readonly #clock: Clock;
  readonly #onExpiry: (holder: Holder) => void;
  /** The oldest first. `until` is on the wall clock. */
  readonly #holds = new Map<Holder, { readonly until: number; readonly cancel: () => void }>();

  /** @param onExpiry called when a slot was freed although its handler has not ended. */
  constructor(clock: Clock, timeoutMs: number, onExpiry: (holder: Holder) => void) {
    this.limitMs = Math.max(MIN_HOLD_MS, HOLD_TIMEOUTS * timeoutMs);
    this.#clock = clock;
    this.#onExpiry = onExpiry;
  }

  get size(): number {
    return this.#holds.size;
  }

  /** When the oldest hold expires, on the wall clock. */
  get nextExpiry(): number | undefined {
    return this.#holds.values().next().value?.until;
  }

  hold(holder: Holder): void {
    const cancel = this.#clock.after(this.limitMs, () => this.#expire(holder));
    this.#holds.set(holder, { until: this.#clock.wall() + this.limitMs, cancel });
  }

  free(holder: Holder): void {
    this.#holds.get(holder)?.cancel();
    this.#holds.delete(holder);
  }

  freeAll(): void {
    for (const holder of this.#holds.keys()) this.free(holder);
  }

  /** Expires the holds that a jump of the wall clock has passed. */
  expireOverdue(): void {
    for (const [holder, { until }] of this.#holds) if (until <= this.#clock.wall()) this.#expire(holder);
  }

  #expire(holder: Holder): void {
    this.free(holder);
    this.#onExpiry(holder);
  }
}
