import type { Batch } from "../../raft/entry.ts";

/** Frees a buffer that has no readers left. */
export type ReleaseBuffer = (buffer: ArrayBuffer) => void;

/**
 * Tracks the buffers in which entries and snapshots arrived, until they can be freed. Left to the garbage collector,
 * they cause several full collections a second. Avoiding those gains 17 % with a million objects in the heap and
 * commands of 4 KiB.
 */
export class UnusedBuffers {
  readonly #release: ReleaseBuffer;
  #evicted: Batch[] = [];
  #consumed: Uint8Array[] = [];

  constructor(release: ReleaseBuffer) {
    this.#release = release;
  }

  /** The log has evicted a batch. Unsent messages and the applier may still refer to it. */
  evicted(batch: Batch): void {
    this.#evicted.push(batch);
  }

  /** The buffer of these bytes can be freed after this iteration. */
  consumed(bytes: Uint8Array): void {
    this.#consumed.push(bytes);
  }

  /**
   * Must be called when no message is waiting to be sent. A packet is freed with its last batch. If that is not yet
   * applied, or the packet ends with something else, it is left to the garbage collector.
   */
  release(lastApplied: number): void {
    if (this.#evicted.length > 0) {
      for (const { lastIndex, bytes } of this.#evicted) {
        const isLast = bytes.byteOffset + bytes.byteLength === bytes.buffer.byteLength;
        if (lastIndex <= lastApplied && isLast) this.#free(bytes);
      }
      this.#evicted = [];
    }
    if (this.#consumed.length > 0) {
      for (const bytes of this.#consumed) this.#free(bytes);
      this.#consumed = [];
    }
  }

  #free({ buffer }: Uint8Array): void {
    if (buffer instanceof ArrayBuffer) this.#release(buffer);
  }
}
