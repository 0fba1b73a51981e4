import type { Watermark } from "../../storage/watermark.ts";

/**
 * The watermark of one incarnation, in shared memory. The peer's thread writes it, and the supervisor reads it after
 * that thread has exited. Each field is a lower bound by itself, so the thread may be terminated between two writes.
 */
export class WatermarkCell {
  readonly buffer: SharedArrayBuffer;
  readonly #fields: Float64Array;

  constructor(buffer = new SharedArrayBuffer(3 * Float64Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer;
    this.#fields = new Float64Array(buffer);
  }

  /** All fields are 0 until the store is open. */
  get watermark(): Watermark {
    const [incarnation = 0, currentTerm = 0, lastIndex = 0] = this.#fields;
    return { incarnation, currentTerm, lastIndex };
  }

  set(incarnation: number, currentTerm: number, lastIndex: number): void {
    this.#fields[0] = incarnation;
    this.#fields[1] = currentTerm;
    this.#fields[2] = lastIndex;
  }
}
