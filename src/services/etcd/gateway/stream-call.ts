import { type EtcdError, errorOf } from "../errors.ts";
import type { MessageName } from "../proto/messages.ts";
import type { Outgoing, RpcCall } from "../transport/call.ts";
import { deadlineOf, metadataOf } from "./metadata.ts";
import type { Reply } from "./reply.ts";
import { streamErrorResponse } from "./responses.ts";

/** A call is congested while it has queued more than this, in bytes. */
const MAX_QUEUED_BYTES = 64 << 10;

const LINE = { before: '{"result":', after: "}\n", isOneChunk: true } as const;

/** A streaming call whose response has one line of JSON per message, in the order sent. */
export class StreamCall implements RpcCall {
  readonly headers: RpcCall["headers"];
  /** As in etcd, certificates identify a client only over gRPC. */
  readonly commonName = "";
  readonly deadline: number;
  readonly #reply: Reply;
  readonly #type: MessageName;
  /** Resolves when everything sent so far has been written or discarded. Never rejects. */
  #written: Promise<void> = Promise.resolve();
  #queuedBytes = 0;
  #isEnded = false;

  /** @param type the type of the responses. @throws EtcdError if `Grpc-Timeout` is malformed. */
  constructor(reply: Reply, type: MessageName) {
    this.headers = metadataOf(reply.exchange);
    this.deadline = deadlineOf(reply.exchange);
    this.#reply = reply;
    this.#type = type;
  }

  /** Whether the call has ended, or the client has disconnected. */
  get isOver(): boolean {
    return this.#isEnded || this.#reply.isOver;
  }

  get isCongested(): boolean {
    return !this.isOver && (this.#queuedBytes > MAX_QUEUED_BYTES || this.#reply.exchange.isCongested);
  }

  async drained(): Promise<void> {
    while (this.isCongested) {
      await this.#written;
      await this.#reply.exchange.drained();
    }
  }

  send(message: Outgoing): void {
    if (this.isOver) return;
    this.#queuedBytes += message.length;
    this.#written = this.#written.then(() => this.#write(message));
  }

  end(error?: EtcdError): void {
    if (this.isOver) return;
    this.#isEnded = true;
    this.#written = this.#written.then(() => this.#reply.end(error && streamErrorResponse(error)));
  }

  async #write(message: Outgoing): Promise<void> {
    try {
      if (!this.#reply.isOver) await this.#reply.message(this.#type, message, LINE);
    } catch (error) {
      await this.#reply.end(streamErrorResponse(errorOf(error)));
    }
    this.#queuedBytes -= message.length;
  }
}
