import { copyShared } from "../../base/bytes.ts";
import { unfilledBytes } from "../../base/unfilled-bytes.ts";

/*
 * A queue of messages in shared memory, from one thread to one other. The memory begins with two words, each in a cache line of its
 * own, and goes on with a ring of bytes:
 *
 *     0 i32 read      how far the reader has come, in bytes since the beginning, modulo 2^32
 *    64 i32 written   how far the writer has come
 *   128     messages  each of them:  0 i32 length of the body; SKIP: the next message is at the beginning of the ring
 *                                    4     header, of a length that writer and reader agree on
 *                                          body, and up to 7 bytes of nothing
 *
 * The writer moves `written` after it has written a whole message, and the reader moves `read` after it has copied one. So a thread
 * that is killed at any point leaves a queue that its successor can go on with.
 */

const READ = 0;
const WRITTEN = 16;
const RING_AT = 128;
const LENGTH_BYTES = 4;
const SKIP = -1;

/** The memory that a queue takes with a ring of `ringBytes`, a power of 2. */
export function queueBytes(ringBytes: number): number {
  return RING_AT + ringBytes;
}

/** What both ends of a queue share. */
class End {
  protected readonly words: Int32Array;
  protected readonly ring: Uint8Array;
  protected readonly ringWords: Int32Array;
  protected readonly header: Uint8Array;

  /** @param header the memory from which headers are taken, and into which they are put. Its length is a multiple of 4. */
  constructor(memory: SharedArrayBuffer, at: number, ringBytes: number, header: Uint8Array) {
    this.words = new Int32Array(memory, at, RING_AT / Int32Array.BYTES_PER_ELEMENT);
    this.ring = new Uint8Array(memory, at + RING_AT, ringBytes);
    this.ringWords = new Int32Array(memory, at + RING_AT, ringBytes / Int32Array.BYTES_PER_ELEMENT);
    this.header = header;
  }

  /** The space that a message takes. */
  protected spaceFor(bodyBytes: number): number {
    return (LENGTH_BYTES + this.header.byteLength + bodyBytes + 7) & ~7;
  }
}

/** The end of a queue that puts messages in. One thread at a time may have it. */
export class RingWriter extends End {
  /** Where `written` will stand after the message that is being written. */
  #end = 0;

  /** The memory into which bodies are written. */
  get bytes(): Uint8Array {
    return this.ring;
  }

  /**
   * Begins a message with the present header. The caller then writes the body, and calls `commit`.
   * @returns where the body begins in `bytes`; undefined if there is no room for the message.
   */
  begin(bodyBytes: number): number | undefined {
    const { words, ring, ringWords, header } = this;
    const size = ring.byteLength;
    const needed = this.spaceFor(bodyBytes);
    // A message of more than half of the ring might not fit even when the ring is empty, since it lies in one piece.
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

  /** The message that was begun is complete: the reader may take it. */
  commit(): void {
    Atomics.store(this.words, WRITTEN, this.#end);
  }
}

/** The end of a queue that takes messages out. One thread at a time may have it. */
export class RingReader extends End {
  /**
   * Takes the next message out, and puts its header in place.
   * @returns the body; undefined when the queue is empty.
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

/** Allocates memory for a body. V8 keeps short ones in its heap, which takes less time than memory outside of it. */
function newBody(byteLength: number): Uint8Array<ArrayBuffer> {
  return byteLength <= 64 ? new Uint8Array(byteLength) : unfilledBytes(byteLength);
}
