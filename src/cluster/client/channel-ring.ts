import { copyShared } from "../../base/bytes/bytes.ts";
import { RingReader, RingWriter, ringBufferBytes } from "../../base/bytes/ring-buffer.ts";

/*
 * A ring buffer in shared memory beside a MessagePort, in one direction, for messages of a few numbers and some bytes. All other
 * messages use the port, as do those that do not fit. Avoiding the structured clone makes a lone read about 25 % faster.
 *
 * Invariant: the messages in the ring buffer are older than those in the port, since the sender uses the ring buffer only while the port is empty.
 * So a receiver that reads the ring buffer first gets all messages in order.
 *
 *      0 i32 posted   how many messages are in the port
 *     64     the ring buffer; see ring-buffer.ts
 */

const POSTED = 0;
const QUEUE_AT = 64;
/** The ring buffer accepts messages of up to half this size. A longer one goes through the port, which need not copy a request. */
const RING_BYTES = 64 << 10;
const NUMBERS = 5;

/** The memory that one direction takes. */
export const CHANNEL_RING_BYTES = QUEUE_AT + ringBufferBytes(RING_BYTES);

export class ChannelRingWriter {
  /** The numbers of the next message. */
  readonly numbers = new Float64Array(NUMBERS);
  readonly #words: Int32Array;
  readonly #queue: RingWriter;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.#words = new Int32Array(memory, at, 1);
    this.#queue = new RingWriter(memory, at + QUEUE_AT, RING_BYTES, new Uint8Array(this.numbers.buffer));
  }

  /** Sends `numbers` and these bytes. @returns false if the message must go through the port. */
  write(bytes: Uint8Array): boolean {
    const queue = this.#queue;
    const at = Atomics.load(this.#words, POSTED) === 0 ? queue.begin(bytes.length) : undefined;
    if (at === undefined) return false;
    copyShared(bytes, queue.bytes, at);
    queue.commit();
    return true;
  }

  /** Must be called before each message that is posted to the port. */
  willPost(): void {
    Atomics.add(this.#words, POSTED, 1);
  }
}

export class ChannelRingReader {
  /** The numbers of the message that was read last. */
  readonly numbers = new Float64Array(NUMBERS);
  readonly #words: Int32Array;
  readonly #queue: RingReader;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.#words = new Int32Array(memory, at, 1);
    this.#queue = new RingReader(memory, at + QUEUE_AT, RING_BYTES, new Uint8Array(this.numbers.buffer));
  }

  /** Whether the port has a message, or is about to get one. Check it before `read`: nothing is added to the ring buffer from then on. */
  get isPosted(): boolean {
    return Atomics.load(this.#words, POSTED) > 0;
  }

  /** Dequeues the next message of the ring buffer. @returns its bytes; undefined if the ring buffer is empty. */
  read(): Uint8Array<ArrayBuffer> | undefined {
    return this.#queue.read();
  }

  /** Must be called for each message that was taken from the port, after the ring buffer was read to its end. */
  didReceive(): void {
    Atomics.sub(this.#words, POSTED, 1);
  }
}
