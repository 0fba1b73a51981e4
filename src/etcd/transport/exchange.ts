import type { IncomingMessage, ServerResponse } from "node:http";
import { refusal } from "../errors.ts";
import type { Call } from "./call.ts";
import { headerOf } from "./hpack.ts";
import type { Http2Stream, StreamListener } from "./http2.ts";

/** A request with its response, by HTTP/1.1 or HTTP/2. */
export interface Exchange {
  readonly method: string;
  /** The path, and what stands behind a question mark. */
  readonly url: string;
  readonly headers: Call["headers"];
  /** How many bytes of the response wait for the client to read them. */
  readonly unreadBytes: number;
  /** Resolves when the client has read some of them, or is gone. */
  drained(): Promise<void>;
  /** Reads the body. @throws EtcdError when it is too long. */
  read(): Promise<string>;
  /** Begins the response. Has no effect when it has begun. */
  respond(status: number, contentType: string): void;
  write(text: string): void;
  end(text?: string): void;
  /** Calls a function when the exchange is over, or the client is gone. */
  whenClosed(listener: () => void): void;
}

/** An exchange by HTTP/1.1. @param maxBytes the longest body that a client may send. */
export function exchangeOf(request: IncomingMessage, response: ServerResponse, maxBytes: number): Exchange {
  return {
    method: request.method ?? "",
    url: request.url ?? "",
    headers: request.headers,
    get unreadBytes() {
      return response.writableLength;
    },
    drained: () =>
      new Promise((resolve) => {
        response.once("drain", resolve).once("close", resolve);
      }),
    async read() {
      const chunks: Buffer[] = [];
      let bytes = 0;
      for await (const chunk of request as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        if (bytes > maxBytes) throw refusal("requestTooLarge");
        chunks.push(chunk);
      }
      return Buffer.concat(chunks).toString();
    },
    respond(status, contentType) {
      if (!response.headersSent) response.writeHead(status, { "content-type": contentType });
    },
    write: (text) => response.write(text),
    end: (text) => response.end(text),
    whenClosed: (listener) => response.on("close", listener),
  };
}

/** An exchange in a stream of HTTP/2. */
export class StreamExchange implements Exchange, StreamListener {
  readonly #stream: Http2Stream;
  readonly #maxBytes: number;
  readonly #chunks: Buffer[] = [];
  #bytes = 0;
  #isWhole = false;
  #hasResponded = false;
  /** Called when the body is there, or cannot be any more. */
  #onWhole: (() => void) | undefined;
  readonly #onceClosed: (() => void)[] = [];

  /** @param maxBytes the longest body that a client may send. */
  constructor(stream: Http2Stream, maxBytes: number) {
    this.#stream = stream;
    this.#maxBytes = maxBytes;
  }

  get method(): string {
    return this.#stream.headers[":method"] ?? "";
  }

  get url(): string {
    return this.#stream.headers[":path"] ?? "";
  }

  get headers(): Call["headers"] {
    return this.#stream.headers;
  }

  get unreadBytes(): number {
    return this.#stream.unreadBytes;
  }

  drained(): Promise<void> {
    return this.#stream.connection.progress();
  }

  async read(): Promise<string> {
    if (!this.#isWhole) {
      await new Promise<void>((resolve) => {
        this.#onWhole = resolve;
      });
    }
    if (this.#bytes > this.#maxBytes) throw refusal("requestTooLarge");
    return Buffer.concat(this.#chunks).toString();
  }

  respond(status: number, contentType: string): void {
    if (this.#stream.isClosed || this.#hasResponded) return;
    this.#hasResponded = true;
    this.#stream.respond(Buffer.concat([headerOf(":status", String(status)), headerOf("content-type", contentType)]));
  }

  write(text: string): void {
    if (!this.#stream.isClosed) this.#stream.write(Buffer.from(text));
  }

  end(text = ""): void {
    if (this.#stream.isClosed) return;
    if (text !== "") this.write(text);
    this.#stream.end();
  }

  whenClosed(listener: () => void): void {
    this.#onceClosed.push(listener);
  }

  onData(chunk: Buffer): void {
    this.#bytes += chunk.length;
    if (this.#bytes <= this.#maxBytes) this.#chunks.push(chunk);
    else this.onEnd();
  }

  onEnd(): void {
    this.#isWhole = true;
    this.#onWhole?.();
  }

  onClose(): void {
    this.onEnd();
    for (const listener of this.#onceClosed) listener();
  }
}
