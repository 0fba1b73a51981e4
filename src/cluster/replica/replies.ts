import { append } from "../../base/group.ts";
import type { ChannelReply } from "../client/protocol.ts";

/** Collects the replies to clients, and sends them as one message per client. */
export class Replies {
  readonly #send: (client: number, replies: readonly ChannelReply[]) => void;
  readonly #clients = new Set<number>();
  #ready: Answer[] = [];
  #afterSave: Answer[] = [];

  constructor(send: (client: number, replies: readonly ChannelReply[]) => void) {
    this.#send = send;
  }

  /** Registers a client for `addForAll`. */
  addClient(client: number): void {
    this.#clients.add(client);
  }

  /** The replies to send next, for callers that add to them directly. */
  get ready(): Answer[] {
    return this.#ready;
  }

  add(client: number, reply: ChannelReply): void {
    this.#ready.push({ client, reply });
  }

  /** Adds a reply that must not be sent before this iteration's entries are durable; see `saved`. */
  addAfterSave(client: number, reply: ChannelReply): void {
    this.#afterSave.push({ client, reply });
  }

  addForAll(reply: ChannelReply): void {
    for (const client of this.#clients) this.#ready.push({ client, reply });
  }

  /** Releases the replies that waited for this iteration's entries to become durable. */
  saved(): void {
    if (this.#afterSave.length === 0) return;
    this.#ready.push(...this.#afterSave);
    this.#afterSave = [];
  }

  /** Sends the replies that are ready. */
  flush(): void {
    if (this.#ready.length === 0) return;
    const byClient = new Map<number, ChannelReply[]>();
    for (const { client, reply } of this.#ready) append(byClient, client, reply);
    this.#ready = [];
    for (const [client, replies] of byClient) this.#send(client, replies);
  }
}

/** A reply and its recipient. */
export interface Answer {
  readonly client: number;
  readonly reply: ChannelReply;
}
