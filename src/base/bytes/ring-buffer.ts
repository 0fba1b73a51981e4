import { copyShared } from "./bytes.ts";
import { unfilledBytes } from "./unfilled-bytes.ts";

/*
 * A single-producer, single-consumer ring buffer of messages in shared memory. Two offsets, each in a separate cache
 * line, precede the ring:
 *
 *     0 i32 read      the bytes consumed so far, modulo 2^32
 *    64 i32 written   the bytes produced so far
 *   128     messages  each of them:  0 i32 length of the body; SKIP: the next message is at the start of the ring
 *                                    4     header, of a length that writer and reader agree on
 *                                          body, and up to 7 bytes of padding
 *
 * The writer advances `written` after writing a whole message, and the reader advances `read` after copying one. A
 * thread can therefore be killed at any point, and its successor can continue with the same ring.
 */

const READ = 0;
const WRITTEN = 16;
const RING_AT = 128;
const LENGTH_BYTES = 4;
const SKIP = -1;

/** The total size of a ring buffer with a capacity of `ringBytes`, a power of 2. */
export function ringBufferBytes(ringBytes: number): number {
  return RING_AT + ringBytes;
}

/** What the writer and the reader have in common. */
class End {
  protected readonly words: Int32Array;
  protected readonly ring: Uint8Array;
  protected readonly ringWords: Int32Array;
  protected readonly header: Uint8Array;

  /**
   * @param header scratch memory that the writer copies headers from, and the reader to. Its length is a multiple of 4.
   */
  constructor(memory: SharedArrayBuffer, at: number, ringBytes: number, header: Uint8Array) {
    this.words = new Int32Array(memory, at, RING_AT / Int32Array.BYTES_PER_ELEMENT);
    this.ring = new Uint8Array(memory, at + RING_AT, ringBytes);
    this.ringWords = new Int32Array(memory, at + RING_AT, ringBytes / Int32Array.BYTES_PER_ELEMENT);
    this.header = header;
  }

  /** The size of a message in the ring, including padding. */
  protected spaceFor(bodyBytes: number): number {
    return (LENGTH_BYTES + this.header.byteLength + bodyBytes + 7) & ~7;
  }
}

/** The producer. Only one thread at a time may use it. */
export class RingWriter extends End {
  /** The value of `written` once the current message is committed. */
  #end = 0;

  /** The memory into which bodies are written. */
  get bytes(): Uint8Array {
    return this.ring;
  }

  /**
   * Reserves space for a message and copies the header into it. The caller then writes the body and calls `commit`.
   * @returns the offset of the body in `bytes`; undefined if the message does not fit.
   */
  begin(bodyBytes: number): number | undefined {
    const { words, ring, ringWords, header } = this;
    const size = ring.byteLength;
    const needed = this.spaceFor(bodyBytes);
    // Messages are contiguous, so one larger than half the ring might not fit even when the ring is empty.
    if (needed > size / 2) return undefined;
    let written = Atomics.load(words, WRITTEN);
    const used = (written - Atomics.load(words, READ)) | 0;
    let at = written & (size - 1);
    const skipped = at + needed > size ? size - at : 0;
    if (used + skipped + needed > size) return undefined;
    if (skipped > 0) {
      ringWords[at >> 2] = SKIP;
      written += skipped;
      at = 0;
    }
    ringWords[at >> 2] = bodyBytes;
    ring.set(header, at + LENGTH_BYTES);
    this.#end = (written + needed) | 0;
    return at + LENGTH_BYTES + header.byteLength;
  }

  /** Makes the message visible to the reader. */
  commit(): void {
    Atomics.store(this.words, WRITTEN, this.#end);
  }
}

/** The consumer. Only one thread at a time may use it. */
export class RingReader extends End {
  /**
   * Dequeues the next message, and copies its header to `header`.
   * @returns a copy of the body; undefined if the ring is empty.
   */
  read(): Uint8Array<ArrayBuffer> | undefined {
    const { words, ring, ringWords, header } = this;
    let read = Atomics.load(words, READ);
    if (read === Atomics.load(words, WRITTEN)) return undefined;
    let at = read & (ring.byteLength - 1);
    if (ringWords[at >> 2] === SKIP) {
      read += ring.byteLength - at;
      at = 0;
    }
    const bodyBytes = ringWords[at >> 2] ?? 0;
    const bodyAt = at + LENGTH_BYTES + header.byteLength;
    header.set(ring.subarray(at + LENGTH_BYTES, bodyAt));
    const body = newBody(bodyBytes);
    copyShared(ring.subarray(bodyAt, bodyAt + bodyBytes), body, 0);
    Atomics.store(words, READ, (read + this.spaceFor(bodyBytes)) | 0);
    return body;
  }
}

/** Allocates a body. V8 keeps small ones on its heap, which is faster than an off-heap allocation. */
function newBody(byteLength: number): Uint8Array<ArrayBuffer> {
  return byteLength <= 64 ? new Uint8Array(byteLength) : unfilledBytes(byteLength);
}
