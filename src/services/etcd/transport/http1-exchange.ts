import type { IncomingMessage, ServerResponse } from "node:http";
import { BaseExchange } from "./base-exchange.ts";
import type { Account } from "./budget.ts";
import { Congestion } from "./congestion.ts";
import type { Exchange } from "./exchange.ts";
import { Inbox } from "./inbox.ts";

/** The overhead charged per write, including its chunk framing. */
const WRITE_BYTES = 256;

export class Http1Exchange extends BaseExchange implements Exchange {
  readonly method: string;
  readonly url: string;
  readonly headers: Exchange["headers"];
  readonly #response: ServerResponse;
  readonly #account: Account;
  readonly #inbox: Inbox;
  readonly #congestion: Congestion;

  /** @param maxBytes the longest body that `read` accepts. */
  constructor(request: IncomingMessage, response: ServerResponse, account: Account, maxBytes: number) {
    const inbox = new Inbox(account, () => request.resume());
    const congestion = new Congestion(account.output);
    super(account, inbox, congestion, maxBytes, request.headers["content-length"]);
    this.method = request.method ?? "";
    this.url = request.url ?? "";
    this.headers = request.headers;
    this.#response = response;
    this.#account = account;
    this.#inbox = inbox;
    this.#congestion = congestion;
    request.on("data", (chunk: Buffer) => {
      if (this.isClosed) return;
      inbox.push(chunk);
      if (inbox.capacity <= 0) request.pause();
      if (!inbox.hasReservation && !account.held.isBelow(2)) account.drop();
      this.onInput();
    });
    request.on("end", () => {
      inbox.hasEnded = true;
      this.onInput();
    });
    response.on("close", () => this.onClose());
  }

  respond(status: number, headers: Readonly<Record<string, string>>): void {
    if (!this.isClosed && !this.#response.headersSent) this.#response.writeHead(status, headers);
  }

  write(text: string): void {
    if (this.isClosed || this.#response.writableEnded) return;
    const bytes = Buffer.from(text);
    this.#charge(bytes.length + WRITE_BYTES);
    this.#response.write(bytes, () => {
      if (!this.isClosed) this.#charge(-bytes.length - WRITE_BYTES);
    });
  }

  end(text = ""): void {
    if (this.isClosed || this.#response.writableEnded) return;
    const bytes = Buffer.from(text);
    this.#charge(bytes.length);
    this.#response.end(bytes);
  }

  abort(): void {
    if (!this.isClosed) this.#account.drop();
  }

  tick(): void {
    if (!this.#inbox.tick()) return;
    this.#response.shouldKeepAlive = false;
    this.onTimeout();
  }

  override onClose(): void {
    if (this.isClosed) return;
    this.#charge(-this.#congestion.queued);
    this.#congestion.close();
    this.#inbox.clear();
    super.onClose();
    // The rest of the body is discarded.
    this.#response.req.resume();
  }

  #charge(bytes: number): void {
    this.#account.output.add(bytes);
    this.#congestion.add(bytes);
  }
}
