import { BaseExchange } from "./base-exchange.ts";
import type { Exchange } from "./exchange.ts";
import { headerOf } from "./http2/hpack.ts";
import type { Http2Stream, StreamListener } from "./http2/stream.ts";

export class Http2Exchange extends BaseExchange implements Exchange, StreamListener {
  readonly method: string;
  readonly url: string;
  readonly headers: Exchange["headers"];
  readonly #stream: Http2Stream;
  #hasResponded = false;

  /** @param maxBytes the longest body that `read` accepts. */
  constructor(stream: Http2Stream, maxBytes: number) {
    const { headers } = stream;
    super(stream.account, stream.inbox, stream.outbox.congestion, maxBytes, headers["content-length"]);
    this.#stream = stream;
    this.method = headers[":method"] ?? "";
    this.url = headers[":path"] ?? "";
    this.headers = { ...headers, host: headers[":authority"] ?? headers["host"] };
    // Some clients drop a response when the stream is reset while they are still sending.
    stream.lingers = true;
  }

  respond(status: number, headers: Readonly<Record<string, string>>): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    const fields = Object.entries(headers).map(([name, value]) => headerOf(name.toLowerCase(), value));
    this.#stream.outbox.respond(Buffer.concat([headerOf(":status", String(status)), ...fields]));
  }

  write(text: string): void {
    this.respond(200, {});
    if (this.method !== "HEAD") this.#stream.outbox.write(Buffer.from(text));
  }

  end(text = ""): void {
    this.write(text);
    this.#stream.outbox.end();
  }

  abort(): void {
    if (!this.#stream.isClosed) this.#stream.abort();
  }
}
