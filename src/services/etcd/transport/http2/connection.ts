import type { Socket } from "node:net";
import type { Account } from "../budget.ts";
import { Waiter } from "../waiter.ts";
import { type FrameListener, FrameReader } from "./frame-reader.ts";
import { FrameWriter } from "./frame-writer.ts";
import {
  ACK,
  COMPRESSION_ERROR,
  ConnectionError,
  DEFAULT_WINDOW,
  END_STREAM,
  ENHANCE_YOUR_CALM,
  FLOW_CONTROL_ERROR,
  GOAWAY,
  INTERNAL_ERROR,
  MAX_WINDOW,
  NO_ERROR,
  PING,
  PRIORITY,
  PROTOCOL_ERROR,
  REFUSED_STREAM,
  RST_STREAM,
  SETTINGS,
  STREAM_CLOSED,
  WINDOW_UPDATE,
} from "./frames.ts";
import { HEAP_FACTOR, type HeaderList, MAX_HEADER_LIST_BYTES } from "./headers.ts";
import { HeaderReader } from "./hpack.ts";
import { MAX_BACKLOG_BYTES, Scheduler } from "./scheduler.ts";
import { decodeSettings, encodeSettings } from "./settings.ts";
import { Http2Stream, type StreamListener } from "./stream.ts";
import { StreamTable } from "./stream-table.ts";

/*
 * The server side of HTTP/2 (RFC 9113), implemented directly on the socket. With `node:http2`, a put took 267 µs
 * of CPU instead of 65, and a range 128 instead of 35, with 1,000 calls outstanding. It also refuses clients that include
 * the scheme in `:authority`, so etcdctl 3.4's `endpoint status --cluster` and `defrag --cluster` failed.
 */

/** What a client may have in flight on all streams together, in bytes. */
const CONNECTION_WINDOW = 4 << 20;
/** After GOAWAY, the client has this many ticks to read it and close. */
const CLOSING_TICKS = 2;
const EMPTY = Buffer.alloc(0);

/** A client's connection. It reads the socket from the first byte. */
export class Http2Connection implements FrameListener {
  readonly #socket: Socket;
  readonly #account: Account;
  readonly #maxStreams: number;
  readonly #onStream: (stream: Http2Stream) => StreamListener;
  readonly #frames = new FrameReader(this);
  readonly #headers = new HeaderReader();
  readonly #writer: FrameWriter;
  readonly #scheduler: Scheduler;
  readonly #streams: StreamTable;
  readonly #waiter = new Waiter(() => this.#replenish());
  /** What the client may still send. */
  #window = CONNECTION_WINDOW;
  /** What is charged for the state of the two readers. */
  #held = 0;
  /** An upper bound on the `credit` of any stream. */
  #maxCredit = 0;
  #hasWiderStreams = false;
  #isClosed = false;

  /** @param onStream is called for each request. */
  constructor(socket: Socket, account: Account, maxStreams: number, onStream: (stream: Http2Stream) => StreamListener) {
    this.#socket = socket;
    this.#account = account;
    this.#maxStreams = maxStreams;
    this.#onStream = onStream;
    this.#writer = new FrameWriter(socket, account.output, () => this.#onWritten());
    this.#scheduler = new Scheduler(this.#writer);
    this.#streams = new StreamTable(account, this.#scheduler);
    this.#writer.frame(SETTINGS, 0, 0, encodeSettings(maxStreams));
    this.#writer.numbers(WINDOW_UPDATE, 0, CONNECTION_WINDOW - DEFAULT_WINDOW);
    account.onTick = () => this.#tick();
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.on("close", () => this.#close());
  }

  /** Sends GOAWAY, ends all streams and closes the connection. */
  goAway(code = NO_ERROR): void {
    if (this.#isClosed) return;
    this.#close();
    this.#writer.numbers(GOAWAY, 0, this.#streams.lastId, code);
    this.#writer.flush();
    // Keep reading: closing a socket with unread bytes resets it, and the client might lose the GOAWAY.
    this.#socket.end().resume();
    let ticks = 0;
    this.#account.onTick = () => {
      if (++ticks > CLOSING_TICKS) this.#account.drop();
    };
  }

  onData(id: number, flags: number, data: Buffer, cost: number): void {
    if (this.#streams.isIdle(id)) throw new ConnectionError(PROTOCOL_ERROR);
    this.#window -= cost;
    if (this.#window < 0) throw new ConnectionError(FLOW_CONTROL_ERROR);
    const stream = this.#streams.open.get(id);
    if (stream !== undefined) stream.receive(data, cost, (flags & END_STREAM) !== 0);
    else if (!this.#streams.wasReset(id)) this.#streams.sendReset(id, STREAM_CLOSED);
  }

  onHeaders(id: number, flags: number, block: Buffer, dependency: number): void {
    if (id % 2 === 0) throw new ConnectionError(PROTOCOL_ERROR);
    // Decode even for a refused stream, since later blocks may refer to this one.
    const list = this.#decode(block);
    const isEnd = (flags & END_STREAM) !== 0;
    if (id > this.#streams.lastId) {
      this.#streams.use(id);
      const refusal = dependency === id ? PROTOCOL_ERROR : this.#refusalOf(list, isEnd);
      if (refusal === undefined) this.#open(id, list, isEnd);
      else this.#streams.sendReset(id, refusal);
      return;
    }
    const stream = this.#streams.open.get(id);
    if (stream === undefined) {
      if (this.#streams.wasReset(id)) return;
      throw new ConnectionError(this.#streams.wasUsed(id) ? STREAM_CLOSED : PROTOCOL_ERROR);
    } else if (stream.inbox.hasEnded) stream.reset(STREAM_CLOSED);
    else if (isEnd && list.kind === "trailers" && dependency !== id) stream.receive(EMPTY, 0, true);
    else stream.reset(PROTOCOL_ERROR);
  }

  onControl(type: number, id: number, flags: number, payload: Buffer): void {
    switch (type) {
      case PRIORITY:
        if ((payload.readUInt32BE(0) & 0x7fffffff) === id) throw new ConnectionError(PROTOCOL_ERROR);
        break;
      case RST_STREAM:
        this.#streamOf(id)?.close();
        break;
      case SETTINGS:
        if ((flags & ACK) === 0) this.#takeSettings(payload);
        break;
      case PING:
        if ((flags & ACK) === 0) this.#writer.frame(PING, ACK, 0, payload);
        break;
      case WINDOW_UPDATE:
        this.#widen(id, payload.readUInt32BE(0) & 0x7fffffff);
        break;
      default:
      // GOAWAY and unknown frames need no reply.
    }
  }

  #read(chunk: Buffer): void {
    if (this.#isClosed) return;
    const { held, output } = this.#account;
    try {
      this.#frames.push(chunk);
      this.#hold(this.#frames.size + HEAP_FACTOR * this.#headers.size);
      if (this.#frames.size > 0 && !held.isBelow(2)) throw new ConnectionError(ENHANCE_YOUR_CALM);
    } catch (error) {
      this.goAway(error instanceof ConnectionError ? error.code : INTERNAL_ERROR);
      return;
    }
    this.#replenish();
    this.#send();
    // Any frame may need a reply, so stop reading from a client that does not read. The next completed write resumes
    // it.
    const { backlog } = this.#writer;
    if (backlog > 2 * MAX_BACKLOG_BYTES || (backlog > 0 && !output.hasCapacity)) this.#socket.pause();
  }

  #send(): void {
    if (this.#hasWiderStreams) {
      this.#hasWiderStreams = false;
      for (const { outbox } of this.#streams.open.values()) if (outbox.hasData) this.#scheduler.add(outbox);
    }
    this.#scheduler.run();
  }

  #onWritten(): void {
    if (this.#writer.backlog <= 2 * MAX_BACKLOG_BYTES && this.#socket.isPaused()) this.#socket.resume();
    this.#scheduler.run();
  }

  /** Reopens the receive window, unless requests would only pile up. */
  #replenish(): void {
    if (this.#window > CONNECTION_WINDOW / 2) return;
    const { obstacle } = this.#account;
    if (obstacle !== undefined) {
      this.#waiter.waitAt(obstacle);
      return;
    }
    this.#writer.numbers(WINDOW_UPDATE, 0, CONNECTION_WINDOW - this.#window);
    this.#window = CONNECTION_WINDOW;
  }

  /** No timeout runs while the server is applying backpressure. */
  #tick(): void {
    if (this.#socket.isPaused()) return;
    if (this.#frames.tick()) this.goAway(ENHANCE_YOUR_CALM);
    else if (this.#window > 0) for (const stream of this.#streams.open.values()) stream.tick();
  }

  #decode(block: Buffer): HeaderList {
    try {
      return this.#headers.read(block);
    } catch {
      throw new ConnectionError(COMPRESSION_ERROR);
    }
  }

  /** The error code with which a new stream is reset, if it is. */
  #refusalOf({ size, kind, contentLength = 0 }: HeaderList, isEnd: boolean): number | undefined {
    if (size > MAX_HEADER_LIST_BYTES) return ENHANCE_YOUR_CALM;
    if (kind !== "request" || (isEnd && contentLength > 0)) return PROTOCOL_ERROR;
    return this.#streams.open.size < this.#maxStreams && this.#account.held.hasCapacity ? undefined : REFUSED_STREAM;
  }

  #open(id: number, list: HeaderList, isEnd: boolean): void {
    const stream = new Http2Stream(this.#streams, id, list);
    stream.inbox.hasEnded = isEnd;
    this.#streams.add(stream);
    stream.listen(this.#onStream(stream));
  }

  /** @returns undefined for a closed stream. @throws ConnectionError for an idle one. */
  #streamOf(id: number): Http2Stream | undefined {
    if (this.#streams.isIdle(id)) throw new ConnectionError(PROTOCOL_ERROR);
    return this.#streams.open.get(id);
  }

  #takeSettings(payload: Buffer): void {
    const scheduler = this.#scheduler;
    const { hasTableSize, initialWindow = scheduler.initialWindow, maxFrameBytes } = decodeSettings(payload);
    if (initialWindow + this.#maxCredit > MAX_WINDOW) {
      this.#maxCredit = 0;
      for (const { outbox } of this.#streams.open.values()) this.#maxCredit = Math.max(this.#maxCredit, outbox.credit);
      if (initialWindow + this.#maxCredit > MAX_WINDOW) throw new ConnectionError(FLOW_CONTROL_ERROR);
    }
    if (hasTableSize) this.#writer.limitTable();
    this.#hasWiderStreams ||= initialWindow > scheduler.initialWindow;
    scheduler.initialWindow = initialWindow;
    scheduler.maxFrameBytes = maxFrameBytes ?? scheduler.maxFrameBytes;
    this.#writer.frame(SETTINGS, ACK, 0, EMPTY);
  }

  /** Widens the send window of a stream or, for 0, of the connection. */
  #widen(id: number, increment: number): void {
    const scheduler = this.#scheduler;
    if (id === 0) {
      if (increment === 0) throw new ConnectionError(PROTOCOL_ERROR);
      if (scheduler.window + increment > MAX_WINDOW) throw new ConnectionError(FLOW_CONTROL_ERROR);
      scheduler.window += increment;
      return;
    }
    const stream = this.#streamOf(id);
    if (stream === undefined) return;
    const { outbox } = stream;
    outbox.credit += increment;
    this.#maxCredit = Math.max(this.#maxCredit, outbox.credit);
    if (increment === 0) stream.reset(PROTOCOL_ERROR);
    else if (scheduler.initialWindow + outbox.credit > MAX_WINDOW) stream.reset(FLOW_CONTROL_ERROR);
    else if (outbox.hasData) scheduler.add(outbox);
  }

  #hold(bytes: number): void {
    this.#account.held.add(bytes - this.#held);
    this.#held = bytes;
  }

  #close(): void {
    this.#isClosed = true;
    this.#waiter.cancel();
    this.#hold(0);
    this.#streams.close();
  }
}
