import { EMPTY } from "../proto/protobuf-fields.ts";
import type { LongMessage } from "../transport/call.ts";

/** Reads contiguous bytes from arbitrarily split parts. It holds one part, and copies no more than was requested. */
export class PartReader {
  readonly #parts: Iterator<Uint8Array> | AsyncIterator<Uint8Array>;
  /** The next bytes. */
  #head: Uint8Array = EMPTY;
  /** The rest of the current part, which follows the head. */
  #tail: Uint8Array = EMPTY;

  constructor(parts: LongMessage["parts"]) {
    this.#parts = Symbol.asyncIterator in parts ? parts[Symbol.asyncIterator]() : parts[Symbol.iterator]();
  }

  /**
   * Returns the next bytes without consuming them. @throws whatever the parts throw; an Error if they end too early.
   */
  async peek(length: number): Promise<Uint8Array> {
    if (this.#head.length >= length) return this.#head.subarray(0, length);
    const head = Buffer.allocUnsafe(length);
    head.set(this.#head);
    for (let filled = this.#head.length; filled < length;) {
      if (this.#tail.length === 0) this.#tail = await this.#nextPart();
      const taken = this.#tail.subarray(0, length - filled);
      head.set(taken, filled);
      filled += taken.length;
      this.#tail = this.#tail.subarray(taken.length);
    }
    this.#head = head;
    return head;
  }

  /** Moves past bytes that {@link peek} has returned. */
  skip(length: number): void {
    this.#head = this.#head.subarray(length);
  }

  /** Like {@link peek}, but moves past the bytes. */
  async read(length: number): Promise<Uint8Array> {
    const bytes = await this.peek(length);
    this.skip(length);
    return bytes;
  }

  /** Lets the producer of the parts release what it holds. */
  async close(): Promise<void> {
    await this.#parts.return?.();
  }

  async #nextPart(): Promise<Uint8Array> {
    const next = await this.#parts.next();
    if (next.done) throw new Error("a response is shorter than its length");
    return next.value;
  }
}
