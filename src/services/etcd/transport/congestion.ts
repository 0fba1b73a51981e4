import type { Share, Waitable } from "./budget.ts";
import { Waiter } from "./waiter.ts";

/** A response is congested when this many of its bytes are queued. */
const MAX_QUEUED_BYTES = 1 << 20;

/** Backpressure for the producer of one response. */
export class Congestion implements Waitable {
  /** The bytes of the response that are not sent yet. */
  queued = 0;
  readonly #output: Share;
  #isClosed = false;
  #drain: { promise: Promise<void>; resolve: () => void; waiter: Waiter } | undefined;
  #retry: (() => void) | undefined;

  constructor(output: Share) {
    this.#output = output;
  }

  /** The second half of the connection's share is reserved for responses that are being read. */
  get isOn(): boolean {
    if (this.#isClosed) return false;
    return this.queued >= MAX_QUEUED_BYTES || !this.#output.isBelow(this.queued > 0 ? 0.5 : 1);
  }

  /** Resolves when there is no congestion, or the response is closed. */
  drained(): Promise<void> {
    if (!this.isOn) return Promise.resolve();
    if (this.#drain !== undefined) return this.#drain.promise;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#drain = { promise, resolve, waiter: new Waiter(() => this.add(0)) };
    this.add(0);
    return promise;
  }

  /** There is one waiter at most: the reader of the call's requests. */
  wait(retry: () => void): void {
    const isWaiting = this.#retry !== undefined;
    this.#retry = retry;
    if (isWaiting) return;
    this.drained().then(() => {
      const waiting = this.#retry;
      this.#retry = undefined;
      waiting?.();
    });
  }

  cancel(): void {
    if (this.#retry !== undefined) this.#retry = () => {};
  }

  /** @param bytes negative when they were sent. */
  add(bytes: number): void {
    this.queued += bytes;
    const drain = this.#drain;
    if (drain === undefined) return;
    if (!this.isOn) {
      this.#drain = undefined;
      drain.waiter.cancel();
      drain.resolve();
    } else if (this.queued === 0) drain.waiter.waitAt(this.#output);
  }

  close(): void {
    this.#isClosed = true;
    this.add(0);
  }
}
