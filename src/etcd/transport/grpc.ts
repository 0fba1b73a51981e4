import { CODES, EtcdError, errorOf } from "../errors.ts";
import type { Call, Method, Outgoing, Receiver } from "./call.ts";
import { headerOf } from "./hpack.ts";
import type { Http2Stream, StreamListener } from "./http2.ts";
import type { Pause } from "./pause.ts";

/* gRPC on the streams of HTTP/2. Before each message stand a byte that says whether it is compressed, and its length. */

const PREFIX_BYTES = 5;
/** The number of the header ":status: 200" in HTTP/2. */
const STATUS_200 = 0x88;
const HEADERS = Buffer.concat([Buffer.of(STATUS_200), headerOf("content-type", "application/grpc")]);
const OK = headerOf("grpc-status", "0");
/** The most bytes of an error's text that a client is sent. */
const MAX_TEXT_BYTES = 2_048;

/** How the calls of a connection are served. */
export interface CallOptions {
  /** See {@link Call}. */
  readonly commonName: string;
  /** The longest message that a client may send. */
  readonly maxBytes: number;
  /** While it lasts, nothing is received or sent. */
  readonly pause: Pause;
}

/** Serves a call. */
export function serveStream(stream: Http2Stream, method: Method, options: CallOptions): StreamListener {
  return new StreamCall(stream, method, options);
}

/** Finds the messages in what arrives. */
class MessageReader {
  /** The beginning of a message whose end has not arrived; undefined when there is none. */
  #chunks: Buffer[] | undefined;
  #bytes = 0;
  /** So many bytes there must be before a message is complete, or its length is known. */
  #needed = PREFIX_BYTES;

  /** @throws EtcdError when a message is too long or compressed. */
  push(chunk: Buffer, maxBytes: number, receiver: Receiver): void {
    this.#bytes += chunk.length;
    if (this.#chunks !== undefined) this.#chunks.push(chunk);
    if (this.#bytes < this.#needed) {
      this.#chunks ??= [chunk];
      return;
    }
    const bytes = this.#chunks === undefined ? chunk : Buffer.concat(this.#chunks);
    let at = 0;
    for (;;) {
      this.#needed = PREFIX_BYTES;
      if (bytes.length - at < PREFIX_BYTES) break;
      const length = bytes.readUInt32BE(at + 1);
      if (length > maxBytes) {
        const text = `grpc: received message larger than max (${length} vs. ${maxBytes})`;
        throw new EtcdError("RESOURCE_EXHAUSTED", text);
      }
      if (bytes[at] !== 0) throw new EtcdError("UNIMPLEMENTED", "flotilla does not read compressed messages");
      this.#needed += length;
      if (bytes.length - at < this.#needed) break;
      receiver.onMessage(bytes.subarray(at + PREFIX_BYTES, at + this.#needed));
      at += this.#needed;
    }
    this.#bytes = bytes.length - at;
    this.#chunks = this.#bytes > 0 ? [bytes.subarray(at)] : undefined;
  }
}

class StreamCall implements Call, StreamListener {
  readonly #stream: Http2Stream;
  readonly #options: CallOptions;
  readonly #reader = new MessageReader();
  readonly #receiver: Receiver;
  #hasResponded = false;
  #isOver = false;

  constructor(stream: Http2Stream, method: Method, options: CallOptions) {
    this.#stream = stream;
    this.#options = options;
    this.#receiver = method(this);
  }

  get commonName(): string {
    return this.#options.commonName;
  }

  get headers(): Call["headers"] {
    return this.#stream.headers;
  }

  get isCongested(): boolean {
    return !this.#stream.isClosed && this.#stream.unreadBytes > 8 << 20;
  }

  async drained(): Promise<void> {
    while (this.isCongested) await this.#stream.connection.progress();
  }

  onData(chunk: Buffer): void {
    const { pause, maxBytes } = this.#options;
    if (pause.isOn) {
      pause.defer(() => this.onData(chunk));
      return;
    }
    if (this.#stream.isClosed) return;
    try {
      this.#reader.push(chunk, maxBytes, this.#receiver);
    } catch (error) {
      this.end(errorOf(error));
    }
  }

  onEnd(): void {
    const { pause } = this.#options;
    if (pause.isOn) pause.defer(() => this.onEnd());
    else this.#receiver.onEnd?.();
  }

  onClose(): void {
    this.#receiver.onClose?.();
  }

  send(message: Outgoing): void {
    if (!(message instanceof Uint8Array)) {
      this.send(Buffer.concat([...(message.parts as Iterable<Uint8Array>)]));
      return;
    }
    const { pause } = this.#options;
    if (pause.isOn) {
      pause.defer(() => this.send(message));
      return;
    }
    if (this.#isOver || this.#stream.isClosed) return;
    if (!this.#hasResponded) this.#stream.respond(HEADERS);
    this.#hasResponded = true;
    const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
    framed[0] = 0;
    framed.writeUInt32BE(message.length, 1);
    framed.set(message, PREFIX_BYTES);
    this.#stream.write(framed);
  }

  end(error?: EtcdError): void {
    const { pause } = this.#options;
    if (pause.isOn) {
      pause.defer(() => this.end(error));
      return;
    }
    if (this.#isOver || this.#stream.isClosed) return;
    this.#isOver = true;
    const status = error === undefined ? OK : statusOf(error);
    this.#stream.end(this.#hasResponded ? status : Buffer.concat([HEADERS, status]));
  }
}

function statusOf({ code, message }: EtcdError): Buffer {
  // Only these characters may stand for themselves.
  const text = Buffer.from(message)
    .toString("latin1", 0, MAX_TEXT_BYTES)
    .replace(/[^ -$&-~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
  return Buffer.concat([headerOf("grpc-status", String(CODES[code])), headerOf("grpc-message", text)]);
}
