import { type EtcdError, refusal } from "../errors.ts";

/* The interface between the services and the transports (gRPC and the JSON gateway). */

/** A message that is too large to be held in memory at once. The transport pulls its parts as fast as the client reads. */
export interface LongMessage {
  /** The sum of the lengths of the parts, in bytes. */
  readonly length: number;
  /**
   * The encoded message, split at arbitrary positions. It is iterated at most once. If it throws, the call is aborted.
   */
  readonly parts: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

/** An encoded message on its way to a client. The transport does not change the bytes, so calls may share them. */
export type Outgoing = Uint8Array | LongMessage;

/** The bytes of a message that is known to fit into memory. */
export async function whole(message: Outgoing): Promise<Uint8Array> {
  if (message instanceof Uint8Array) return message;
  const parts: Uint8Array[] = [];
  for await (const part of message.parts) parts.push(part);
  return Buffer.concat(parts);
}

/** A streaming call. Until it is over, messages may go in both directions. */
export interface RpcCall {
  readonly headers: { readonly [name: string]: string | readonly string[] | undefined };
  /** The common name in the client's certificate, or "". */
  readonly commonName: string;
  /** When the call ends with DEADLINE_EXCEEDED, in milliseconds of `performance.now()`. Default: never. */
  readonly deadline?: number;
  /**
   * Backpressure: whether the sender should wait for {@link drained} before producing more. False once the call is
   * over.
   */
  readonly isCongested: boolean;
  /** Resolves when the call is not congested. */
  drained(): Promise<void>;
  /** Queues a message after those already sent. */
  send(message: Outgoing): void;
  /** Ends the call after the queued messages, with an error if there is one. Nothing can be sent after that. */
  end(error?: EtcdError): void;
}

/** What a method does with the messages of a streaming call. */
export interface Receiver {
  /** Whether the request is exactly one message. gRPC then delivers it when the request has ended, and fails any other request. */
  readonly takesOneMessage?: boolean;
  /** @returns a promise if the request is still being served: it counts against the connection's limits until that settles. */
  onMessage(message: Buffer): Promise<void> | void;
  /** The client sends no more messages. */
  onEnd?(): void;
  /** The call is over, and its methods no longer have any effect. */
  onClose?(): void;
}

export type Method = (call: RpcCall) => Receiver;

/** Shared by all calls: creating the default abort reason takes longer than serving a call. */
const GONE = refusal("canceled");

/** The client of a unary call. */
export class Client {
  /** Whether the call is over: its response was fully sent, it was cancelled, or its deadline has passed. */
  isGone = false;
  /** When the client stops waiting, in milliseconds of `performance.now()`; Infinity if it has set no deadline. */
  deadline: number;
  #controller: AbortController | undefined;

  constructor(deadline = Number.POSITIVE_INFINITY) {
    this.deadline = deadline;
  }

  /** Aborts when {@link isGone} becomes true. It is created on demand, since most calls never need it. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.isGone) this.#controller.abort(GONE);
    return this.#controller.signal;
  }

  /** Resolves when the call is not congested, or is over. A method awaits this before it builds a large response in memory. */
  async drained(): Promise<void> {}

  leave(): void {
    this.isGone = true;
    this.#controller?.abort(GONE);
  }
}

/** Maps one request to one response. `user` is the caller's name, or "". */
export type UnaryMethod = (request: Uint8Array, user: string, client: Client) => Promise<Outgoing>;
export type UnaryMethods = Readonly<Record<string, UnaryMethod>>;
