import { copyShared } from "../../base/bytes.ts";
import { queueBytes, RingReader, RingWriter } from "../transport/ring-buffer.ts";

/*
 * A shortcut beside a MessagePort, in one direction: a queue in shared memory for messages that consist of some numbers and some bytes.
 * They need no structured clone there. All other messages go through the port, and so do those for which the queue has no room.
 *
 * Invariant: the messages in the queue are older than those in the port, since the sender uses the queue only while the port is empty.
 * So a receiver that reads the queue first gets all messages in order.
 *
 *      0 i32 posted   how many messages are in the port
 *     64     the queue; see ring-buffer.ts
 */

const POSTED = 0;
const QUEUE_AT = 64;
/** The queue takes messages of up to half this size. A longer one goes through the port, which need not copy a request. */
const RING_BYTES = 64 << 10;
const NUMBERS = 5;

/** The memory that a shortcut takes. */
export const SHORTCUT_BYTES = QUEUE_AT + queueBytes(RING_BYTES);

/** The sender's end of a shortcut. */
export class ShortcutWriter {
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

/** The receiver's end of a shortcut. */
export class ShortcutReader {
  /** The numbers of the message that was read last. */
  readonly numbers = new Float64Array(NUMBERS);
  readonly #words: Int32Array;
  readonly #queue: RingReader;

  constructor(memory: SharedArrayBuffer, at: number) {
    this.#words = new Int32Array(memory, at, 1);
    this.#queue = new RingReader(memory, at + QUEUE_AT, RING_BYTES, new Uint8Array(this.numbers.buffer));
  }

  /** Whether the port has a message, or is about to get one. Ask before `read`: nothing is added to the queue from then on. */
  get isPosted(): boolean {
    return Atomics.load(this.#words, POSTED) > 0;
  }

  /** Takes out the next message of the queue. @returns its bytes; undefined if the queue is empty. */
  read(): Uint8Array<ArrayBuffer> | undefined {
    return this.#queue.read();
  }

  /** Must be called for each message that was taken from the port, after the queue was read to its end. */
  tookPosted(): void {
    Atomics.sub(this.#words, POSTED, 1);
  }
}
