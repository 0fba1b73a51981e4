import type { Account } from "../budget.ts";
import { INBOX_BYTES, Inbox, SMALL_REQUEST_BYTES } from "../inbox.ts";
import {
  ENHANCE_YOUR_CALM,
  FLOW_CONTROL_ERROR,
  INTERNAL_ERROR,
  NO_ERROR,
  PROTOCOL_ERROR,
  REFUSED_STREAM,
  STREAM_CLOSED,
  WINDOW_UPDATE,
} from "./frames.ts";
import { HEAP_FACTOR, type HeaderList, type Headers } from "./headers.ts";
import { Outbox } from "./outbox.ts";
import type { Scheduler } from "./scheduler.ts";

/** The overhead charged per open call, on top of its headers, in bytes. */
export const CALL_BYTES = 2 << 10;
/** See {@link Http2Stream.lingers}. */
const LINGER_TICKS = 2;

/** Serves a stream. */
export interface StreamListener {
  /** The inbox has more bytes, or has ended. */
  onInput(): void;
  /** The client has left its request unfinished for too long. */
  onTimeout(): void;
  /** The time given to {@link Http2Stream.expireAt} has passed. It may be called repeatedly. */
  onDeadline?(): void;
  /** Nothing can be sent or received any more. It is called exactly once. */
  onClose(): void;
}

/** What a stream needs from its connection. */
export interface StreamHost {
  readonly account: Account;
  readonly scheduler: Scheduler;
  /** Sends RST_STREAM. */
  sendReset(id: number, code: number): void;
  forget(id: number): void;
  /** Checks the deadlines of the streams at this time. */
  wakeAt(deadline: number): void;
}

/** A request with its response. */
export class Http2Stream {
  readonly id: number;
  readonly headers: Headers;
  readonly account: Account;
  readonly inbox: Inbox;
  readonly outbox: Outbox;
  /** Whether, after an early response, the rest of the request is discarded for a while before the stream is reset. */
  lingers = false;
  /** Whether the stream is over for its listener. */
  isClosed = false;
  /** In milliseconds of `performance.now()`. */
  deadline = Number.POSITIVE_INFINITY;
  readonly #host: StreamHost;
  #listener: StreamListener | undefined;
  /** What the stream is charged; 0 once its connection has removed it. */
  #cost: number;
  /** What the client may still send. */
  #window = INBOX_BYTES;
  /** The bytes still expected according to content-length, if it was sent. */
  #missing: number | undefined;
  #lingeredTicks = 0;

  constructor(host: StreamHost, id: number, { headers, size, contentLength }: HeaderList) {
    this.#host = host;
    this.id = id;
    this.headers = headers;
    this.account = host.account;
    this.inbox = new Inbox(host.account, () => this.#replenish());
    this.outbox = new Outbox(this, host.scheduler, host.account);
    this.#missing = contentLength;
    this.#cost = CALL_BYTES + HEAP_FACTOR * size;
    this.account.held.add(this.#cost);
  }

  listen(listener: StreamListener): void {
    this.#listener = listener;
    if (this.isClosed) listener.onClose();
    else listener.onInput();
  }

  expireAt(deadline: number): void {
    this.deadline = deadline;
    this.#host.wakeAt(deadline);
  }

  expire(): void {
    if (!this.isClosed) this.#listener?.onDeadline?.();
  }

  /** Receives request data. @param cost what it consumes of the window. */
  receive(data: Buffer, cost: number, isEnd: boolean): void {
    const { inbox } = this;
    this.#window -= cost;
    if (this.#missing !== undefined) this.#missing -= data.length;
    const missing = this.#missing ?? 0;
    if (inbox.hasEnded) this.reset(STREAM_CLOSED);
    else if (this.#window < 0) this.reset(FLOW_CONTROL_ERROR);
    else if (missing < 0 || (isEnd && missing > 0)) this.reset(PROTOCOL_ERROR);
    else {
      inbox.hasEnded = isEnd;
      if (!this.outbox.hasEnded && data.length > 0) inbox.push(data);
      if (!this.isClosed) this.#listener?.onInput();
      else if (isEnd) this.close();
      if (data.length > 0 && inbox.size > 0 && !inbox.hasReservation) this.#shed();
      this.#replenish();
    }
  }

  tick(): void {
    if (this.isClosed) {
      if (++this.#lingeredTicks > LINGER_TICKS) this.reset(NO_ERROR);
    } else if (this.inbox.tick()) this.#listener?.onTimeout();
  }

  onSent(): void {
    if (this.inbox.hasEnded) this.close();
    else if (this.lingers) this.#closeListener();
    else this.reset(NO_ERROR);
  }

  abort(): void {
    this.reset(INTERNAL_ERROR);
  }

  reset(code: number): void {
    if (this.#cost > 0) this.#host.sendReset(this.id, code);
    this.close();
  }

  /** Closes the stream without a frame. */
  close(): void {
    if (this.#cost === 0) return;
    this.account.held.add(-this.#cost);
    this.#cost = 0;
    this.#host.forget(this.id);
    this.#closeListener();
  }

  #closeListener(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.inbox.clear();
    this.outbox.close();
    this.#listener?.onClose();
  }

  /** Initial windows cannot be revoked, so streams that fill them beyond the budget are reset, retryable ones first. */
  #shed(): void {
    const { held } = this.account;
    if (!this.inbox.wasRead && !held.hasCapacity) this.reset(REFUSED_STREAM);
    else if (!held.isBelow(1.5)) this.reset(ENHANCE_YOUR_CALM);
  }

  #replenish(): void {
    const increment = this.inbox.capacity - this.#window;
    if (increment < INBOX_BYTES - SMALL_REQUEST_BYTES || this.inbox.hasEnded || this.#cost === 0) return;
    this.#window += increment;
    this.#host.scheduler.writer.numbers(WINDOW_UPDATE, this.id, increment);
  }
}
