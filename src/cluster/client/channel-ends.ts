import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { small } from "../../base/bytes/bytes.ts";
import { CHANNEL_RING_BYTES, ChannelRingReader, ChannelRingWriter } from "./channel-ring.ts";
import { type ChannelReply, type ChannelRequest, CONSISTENCIES, type Consistency } from "./protocol.ts";

/*
 * The two ends of a client channel: a MessagePort, with a ring buffer in each direction (channel-ring.ts) for these messages:
 *
 *     message   numbers                                             bytes
 *     propose   PROPOSE, firstId, count, notifyAppended             packed
 *     query     QUERY,   firstId, count, consistency, minIndex      packed
 *     results   RESULTS, firstId, count, index,       term          results
 *     answers   ANSWERS, firstId, 0,     index,       aheadMs       answers
 */

const PROPOSE = 0;
const QUERY = 1;
const RESULTS = 2;
const ANSWERS = 3;

const REQUESTS_AT = 0;
const REPLIES_AT = CHANNEL_RING_BYTES;

/** Creates the shared memory of a channel. */
export function createChannelMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * CHANNEL_RING_BYTES);
}

/** What a peer posts: replies, or null to wake the app for those in the ring buffer. */
type Posted = readonly ChannelReply[] | null;

/** The app's end of a channel. */
export class AppEnd {
  readonly #port: MessagePort;
  readonly #requests: ChannelRingWriter | undefined;
  readonly #replies: ChannelRingReader | undefined;
  readonly #wake: () => void;
  #onReply = (_reply: ChannelReply) => {};
  #isClosed = false;

  /**
   * @param memory undefined if the other end is a bare port, as a host's is.
   * @param wake wakes the peer's thread, if it does not wait in its event loop.
   */
  constructor(port: MessagePort, memory?: SharedArrayBuffer, wake = () => {}) {
    this.#port = port;
    this.#requests = memory && new ChannelRingWriter(memory, REQUESTS_AT);
    this.#replies = memory && new ChannelRingReader(memory, REPLIES_AT);
    this.#wake = wake;
  }

  listen(onReply: (reply: ChannelReply) => void, onClose: () => void): void {
    this.#onReply = onReply;
    this.#port.on("message", (replies: Posted) => this.#onPosted(replies));
    this.#port.on("close", () => {
      this.#isClosed = true;
      onClose();
    });
  }

  /** Sends a request. The caller must not use its bytes afterwards. */
  send(request: ChannelRequest): void {
    if (!("packed" in request) || !this.#write(request)) {
      this.#requests?.willPost();
      this.#port.postMessage(request, "packed" in request ? [request.packed.buffer as ArrayBuffer] : []);
    }
    this.#wake();
  }

  /** Handles the replies that wait. */
  drain(): void {
    // Node.js crashes if a port is read while it reports that it is closed.
    while (!this.#isClosed) {
      const mail = receiveMessageOnPort(this.#port);
      if (mail === undefined) break;
      this.#onPosted(mail.message as Posted);
    }
    this.#readRing();
  }

  readonly poll = (): void => this.drain();

  close(): void {
    this.#isClosed = true;
    this.#port.close();
  }

  #write(request: Extract<ChannelRequest, { packed: Uint8Array }>): boolean {
    if (this.#requests === undefined) return false;
    const { numbers } = this.#requests;
    numbers[1] = request.firstId;
    numbers[2] = request.count;
    if (request.kind === "propose") {
      numbers[0] = PROPOSE;
      numbers[3] = request.notifyAppended ? 1 : 0;
    } else {
      numbers[0] = QUERY;
      numbers[3] = CONSISTENCIES.indexOf(request.consistency);
      numbers[4] = request.minIndex;
    }
    return this.#requests.write(request.packed);
  }

  #onPosted(replies: Posted): void {
    this.#readRing();
    if (replies === null) return;
    this.#replies?.didReceive();
    for (const reply of replies) this.#onReply(reply);
  }

  #readRing(): void {
    if (this.#replies === undefined) return;
    const { numbers } = this.#replies;
    for (let bytes = this.#replies.read(); bytes !== undefined; bytes = this.#replies.read()) {
      const firstId = small(numbers[1] as number);
      const index = small(numbers[3] as number);
      if (numbers[0] === ANSWERS) {
        const reply = { kind: "answers", firstId, answers: bytes, index } as const;
        this.#onReply(numbers[4] ? { ...reply, aheadMs: numbers[4] } : reply);
      } else
        this.#onReply({
          kind: "results",
          firstId,
          count: small(numbers[2] as number),
          index,
          term: small(numbers[4] as number),
          results: bytes,
        });
    }
  }
}

/** The peer's end of a channel. */
export class PeerEnd {
  readonly #port: MessagePort;
  readonly #requests: ChannelRingReader;
  readonly #replies: ChannelRingWriter;

  constructor(port: MessagePort, memory: SharedArrayBuffer) {
    this.#port = port;
    this.#requests = new ChannelRingReader(memory, REQUESTS_AT);
    this.#replies = new ChannelRingWriter(memory, REPLIES_AT);
  }

  close(): void {
    this.#port.close();
  }

  /** Dequeues the next request. @returns undefined if there is none. */
  receive(): ChannelRequest | undefined {
    const requests = this.#requests;
    const { isPosted, numbers } = requests;
    const packed = requests.read();
    if (packed === undefined) return isPosted ? this.#takePosted() : undefined;
    const firstId = small(numbers[1] as number);
    const count = small(numbers[2] as number);
    if (numbers[0] === PROPOSE) return { kind: "propose", firstId, count, packed, notifyAppended: numbers[3] === 1 };
    const consistency = CONSISTENCIES[numbers[3] as number] as Consistency;
    return { kind: "query", firstId, count, packed, consistency, minIndex: small(numbers[4] as number) };
  }

  /** Sends the replies of a loop iteration. Results stay in one message with the events that belong to them. */
  send(replies: readonly ChannelReply[]): void {
    let written = 0;
    if (replies.every(isShort))
      while (written < replies.length && this.#write(replies[written] as ShortReply)) written++;
    if (written === replies.length) this.#port.postMessage(null);
    else {
      this.#replies.willPost();
      this.#port.postMessage(replies.slice(written));
    }
  }

  #takePosted(): ChannelRequest | undefined {
    const mail = receiveMessageOnPort(this.#port);
    if (mail !== undefined) this.#requests.didReceive();
    return mail?.message;
  }

  #write(reply: ShortReply): boolean {
    const { numbers } = this.#replies;
    numbers[1] = reply.firstId;
    numbers[3] = reply.index;
    if (reply.kind === "answers") {
      numbers[0] = ANSWERS;
      numbers[4] = reply.aheadMs ?? 0;
      return this.#replies.write(reply.answers);
    }
    numbers[0] = RESULTS;
    numbers[2] = reply.count;
    numbers[4] = reply.term;
    return this.#replies.write(reply.results);
  }
}

/** A reply that may use the ring buffer. */
type ShortReply = Extract<ChannelReply, { kind: "results" | "answers" }>;

function isShort(reply: ChannelReply): reply is ShortReply {
  return reply.kind === "results" || reply.kind === "answers";
}
