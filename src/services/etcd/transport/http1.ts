import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { type Account, TIMEOUT_TICKS } from "./budget.ts";
import { Http1Exchange } from "./http1-exchange.ts";

/** The overhead charged for Node's objects per request, and per header name or value, in bytes. */
const REQUEST_BYTES = 4 << 10;
const HEADER_BYTES = 64;
/** A response is written in pieces of this size, so that a slow reader's progress is visible. */
const PIECE_BYTES = 256 << 10;

/** Parses the requests of all connections. It never listens, so it holds no resources and its own timeouts do not run. */
const parser = createServer((request, response) => {
  (request.socket as unknown as Http1Connection).enqueue(request, response);
});

/**
 * An HTTP/1.1 connection. It sits between the socket and `node:http`, which would read and dispatch any number of
 * pipelined requests. Here one is served at a time, and the socket is not read while others wait.
 */
export class Http1Connection extends Duplex {
  readonly #socket: Socket;
  readonly #account: Account;
  readonly #maxBytes: number;
  readonly #serve: (exchange: Http1Exchange) => void;
  /** The requests from at most one socket read. */
  readonly #queue: { request: IncomingMessage; response: ServerResponse; cost: number }[] = [];
  #current: Http1Exchange | undefined;
  #idleTicks = 0;
  #wantsInput = true;

  /** @param maxBytes the longest body that `Exchange.read` accepts. */
  constructor(socket: Socket, account: Account, maxBytes: number, serve: (exchange: Http1Exchange) => void) {
    super();
    this.#socket = socket;
    this.#account = account;
    this.#maxBytes = maxBytes;
    this.#serve = serve;
    account.onTick = () => {
      if (this.#current !== undefined) this.#current.tick();
      else if (++this.#idleTicks > TIMEOUT_TICKS) account.drop();
    };
    socket.on("data", (chunk: Buffer) => {
      this.#wantsInput = this.push(chunk);
      this.#regulate();
    });
    socket.on("close", () => this.destroy());
    parser.emit("connection", this);
  }

  enqueue(request: IncomingMessage, response: ServerResponse): void {
    if (this.destroyed) return;
    const { held } = this.#account;
    if (!held.hasCapacity) {
      this.destroy();
      return;
    }
    const texts = [request.url ?? "", ...request.rawHeaders];
    const cost = texts.reduce((sum, text) => sum + 2 * text.length + HEADER_BYTES, REQUEST_BYTES);
    held.add(cost);
    this.#queue.push({ request, response, cost });
    if (this.#current === undefined) this.#next();
    else this.#regulate();
  }

  override _read(): void {
    this.#wantsInput = true;
    this.#regulate();
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    const buffers = chunks.map(({ chunk }) => chunk);
    this.#send(buffers.length === 1 ? (buffers[0] as Buffer) : Buffer.concat(buffers), done);
  }

  override _final(done: () => void): void {
    this.#socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    for (const { cost } of this.#queue.splice(0)) this.#account.held.add(-cost);
    this.#current?.onClose();
    this.#account.drop();
    done(error);
  }

  #send(bytes: Buffer, done: (error?: Error | null) => void): void {
    this.#socket.write(bytes.subarray(0, PIECE_BYTES), (error) => {
      this.#account.noteProgress();
      if (error || bytes.length <= PIECE_BYTES) done(error);
      else this.#send(bytes.subarray(PIECE_BYTES), done);
    });
  }

  #next(): void {
    const next = this.#queue.shift();
    this.#current = undefined;
    this.#idleTicks = 0;
    this.#regulate();
    if (next === undefined) return;
    const exchange = new Http1Exchange(next.request, next.response, this.#account, this.#maxBytes);
    this.#current = exchange;
    exchange.whenClosed(() => {
      this.#account.held.add(-next.cost);
      this.#next();
    });
    this.#serve(exchange);
  }

  #regulate(): void {
    if (this.#wantsInput && this.#queue.length === 0) this.#socket.resume();
    else this.#socket.pause();
  }
}
