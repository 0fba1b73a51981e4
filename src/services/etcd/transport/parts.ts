import type { LongMessage } from "./call.ts";

/** Iterates a long message, and checks that its parts have the promised length. */
export class Parts {
  /** The bytes that were not pulled yet. */
  remaining: number;
  readonly #parts: LongMessage["parts"];
  #iterator: Iterator<Uint8Array> | AsyncIterator<Uint8Array> | undefined;

  constructor({ length, parts }: LongMessage) {
    this.remaining = length;
    this.#parts = parts;
  }

  /** @returns undefined after the last part. @throws what the iterator throws; Error when the length is wrong. */
  async next(): Promise<Uint8Array | undefined> {
    const { done, value } = await this.#open().next();
    if (!done) this.remaining -= value.length;
    if (done ? this.remaining > 0 : this.remaining < 0) throw new Error("a message differs from its stated length");
    return done ? undefined : value;
  }

  /** Lets the producer release what it holds, even if nothing was pulled. */
  async close(): Promise<void> {
    try {
      await this.#open().return?.();
    } catch {
      // The call is over, so there is nobody to report it to.
    }
  }

  #open(): Iterator<Uint8Array> | AsyncIterator<Uint8Array> {
    const parts = this.#parts;
    this.#iterator ??= Symbol.asyncIterator in parts ? parts[Symbol.asyncIterator]() : parts[Symbol.iterator]();
    return this.#iterator;
  }
}
