import { EtcdError, errorOf, refusal } from "../errors.ts";
import type { Waitable } from "./budget.ts";
import type { Method, Outgoing, Receiver, RpcCall } from "./call.ts";
import { nextSize, PREFIX_BYTES, prefixed, RESPONSE_HEADERS, trailersOf } from "./grpc-messages.ts";
import { deadlineExceeded, deadlineOf, requestTimedOut } from "./grpc-timeout.ts";
import { MAX_COPIED_BYTES } from "./http2/frame-writer.ts";
import { CANCEL } from "./http2/frames.ts";
import { CALL_BYTES, type Http2Stream, type StreamListener } from "./http2/stream.ts";
import type { Pause } from "./pause.ts";
import { Waiter } from "./waiter.ts";

/** The overhead charged per message of a bidirectional call while it is served. */
const MESSAGE_BYTES = 1 << 10;
/** No further message is delivered to a call while those being served cost this much. */
const MAX_SERVED_BYTES = 1 << 20;
/**
 * The size of a response is unknown when its request is dispatched, so many at once can overdraw the budget. Beyond this factor, calls
 * with a large response in memory fail.
 */
const MAX_OVERDRAFT = 4;
/** The longest message that a prefix can announce. */
const MAX_LENGTH = 0xffffffff;

/** How the calls of a connection are served. */
export interface CallOptions {
  /** See {@link RpcCall}. */
  readonly commonName: string;
  /** The longest message that a client may send. */
  readonly maxBytes: number;
  /** While it is on, nothing is dispatched or sent. */
  readonly pause: Pause;
}

/** A gRPC call on an HTTP/2 stream. */
export class GrpcCall implements RpcCall, StreamListener {
  readonly #stream: Http2Stream;
  readonly #options: CallOptions;
  /** Undefined before the method has started, and after the call is over. */
  #receiver: Receiver | undefined;
  #hasResponded = false;
  #hasDeliveredEnd = false;
  #served = 0;
  #waiter: Waiter | undefined;

  constructor(stream: Http2Stream, method: Method, options: CallOptions) {
    this.#stream = stream;
    this.#options = options;
    stream.outbox.pause = options.pause;
    try {
      const timeout = stream.headers["grpc-timeout"];
      if (timeout !== undefined) stream.expireAt(deadlineOf(timeout));
      if (timeout !== undefined && Number.parseInt(timeout, 10) === 0) throw deadlineExceeded();
      this.#receiver = method(this);
    } catch (error) {
      this.end(errorOf(error));
    }
  }

  get commonName(): string {
    return this.#options.commonName;
  }

  get headers(): RpcCall["headers"] {
    return this.#stream.headers;
  }

  get deadline(): number {
    return this.#stream.deadline;
  }

  get isCongested(): boolean {
    return this.#stream.outbox.congestion.isOn;
  }

  drained(): Promise<void> {
    return this.#stream.outbox.congestion.drained();
  }

  send(message: Outgoing): void {
    const { outbox, account } = this.#stream;
    const { length } = message;
    const isWhole = message instanceof Uint8Array;
    const isSmall = isWhole && length <= MAX_COPIED_BYTES;
    if (length > MAX_LENGTH) {
      this.end(new EtcdError("RESOURCE_EXHAUSTED", `grpc: message too large (${length} bytes)`));
    } else if (isWhole && !isSmall && !account.output.isBelow(MAX_OVERDRAFT) && this.#receiver?.takesOneMessage) {
      this.end(refusal("tooManyRequests"));
    }
    if (!this.#hasResponded) outbox.respond(RESPONSE_HEADERS);
    this.#hasResponded = true;
    outbox.write(prefixed(length, isSmall ? message : undefined));
    if (!isSmall) outbox.write(message);
  }

  end(error?: EtcdError): void {
    const { inbox, outbox } = this.#stream;
    if (outbox.hasEnded) return;
    inbox.clear();
    const trailers = trailersOf(error);
    outbox.end(this.#hasResponded ? trailers : Buffer.concat([RESPONSE_HEADERS, trailers]));
  }

  onInput(): void {
    try {
      while (this.#receiver !== undefined && !this.#stream.outbox.hasEnded && this.#step(this.#receiver));
    } catch (error) {
      this.end(errorOf(error));
    }
  }

  onTimeout(): void {
    this.#fail(requestTimedOut());
  }

  onDeadline(): void {
    this.#fail(deadlineExceeded());
  }

  onClose(): void {
    const receiver = this.#receiver;
    this.#receiver = undefined;
    this.#waiter?.cancel();
    receiver?.onClose?.();
  }

  /** Ends the call now. Trailers cannot overtake queued data, so the stream is reset if there is any. */
  #fail(error: EtcdError): void {
    if (this.#stream.outbox.hasData) this.#stream.reset(CANCEL);
    else this.end(error);
    this.onClose();
  }

  /** Delivers the next message or the end, if possible. @returns whether more may follow at once. */
  #step(receiver: Receiver): boolean {
    const { inbox, account } = this.#stream;
    const { pause, maxBytes } = this.#options;
    const isSingle = receiver.takesOneMessage === true;
    inbox.isStarved = false;
    if (pause.isOn) return this.#waitAt(pause);
    if (inbox.size === 0 && inbox.hasEnded) {
      if (isSingle && !inbox.wasRead) throw new EtcdError("INTERNAL", "the request has no message: send exactly one");
      if (!this.#hasDeliveredEnd) {
        this.#hasDeliveredEnd = true;
        receiver.onEnd?.();
      }
      return false;
    }
    const size = nextSize(inbox, maxBytes);
    if (inbox.size < size) {
      if (inbox.hasEnded) throw new EtcdError("INTERNAL", "unexpected EOF");
      if (!inbox.reserve(size)) return this.#waitAt(account.uploads);
      inbox.isStarved = isSingle || inbox.size > 0;
      return false;
    }
    if (isSingle && inbox.size > size)
      throw new EtcdError("INTERNAL", "the request has a second message: send exactly one");
    inbox.isStarved = isSingle && !inbox.hasEnded;
    if (inbox.isStarved || this.#served >= MAX_SERVED_BYTES) return false;
    const obstacle = account.obstacle ?? (this.isCongested ? this.#stream.outbox.congestion : undefined);
    if (obstacle !== undefined) return this.#waitAt(obstacle);
    const serving = receiver.onMessage(inbox.take(size, PREFIX_BYTES));
    // A single request may wait for a lock indefinitely, so its overhead must not prevent the unlock from being
    // dispatched.
    if (serving instanceof Promise)
      this.#charge(serving, isSingle ? size : size + MESSAGE_BYTES, isSingle ? CALL_BYTES / 2 : 0);
    return true;
  }

  /** The charge outlives the stream, so resetting calls does not let a client start more work. */
  #charge(serving: Promise<void>, served: number, held: number): void {
    const { account, inbox } = this.#stream;
    this.#served += served;
    account.served.add(served);
    account.held.add(held);
    const release = () => {
      this.#served -= served;
      account.served.add(-served);
      account.held.add(-held);
      if (inbox.size > 0) this.onInput();
    };
    serving.then(release, (error: unknown) => {
      this.end(errorOf(error));
      release();
    });
  }

  #waitAt(gate: Waitable): false {
    this.#waiter ??= new Waiter(() => this.onInput());
    this.#waiter.waitAt(gate);
    return false;
  }
}
