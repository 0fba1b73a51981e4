import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { RingReader } from "../../base/bytes/ring-buffer.ts";
import type { PeerId } from "../../raft/message.ts";
import { type Endpoint, type LinkMemory, LinkTable } from "./link-memory.ts";
import type { Roster } from "./roster.ts";
import { type Delivery, PacketHeader } from "./wire.ts";

// The receiving end of a packet's path; see outbox.ts for an overview.

/** The most messages per `drain`, so that a flood of messages cannot starve the timers. */
const MAX_DRAIN_MESSAGES = 8_192;
/** The most bytes per `drain`. They are saved together, which must take less than an election timeout. */
const MAX_DRAIN_BYTES = 8 << 20;

/** A source of messages, and their handler. */
export interface Source {
  /** Dequeues the next message. Returns undefined if there is none. */
  readonly next: () => unknown;
  readonly receive: (message: unknown) => void;
  /** The approximate size of a message in bytes. Default 0. */
  readonly weigh?: (message: unknown) => number;
}

/** A thread's inbox, which its loop drains at the start of each iteration. */
export class Inbox {
  readonly #sources: readonly Source[];

  /** @param sources in the order in which they are drained. */
  constructor(sources: readonly Source[]) {
    this.#sources = sources;
  }

  /** Handles the queued messages. @returns false if it stopped at a limit, so that some may remain. */
  drain(): boolean {
    let left = MAX_DRAIN_MESSAGES;
    let bytesLeft = MAX_DRAIN_BYTES;
    for (const { next, receive, weigh } of this.#sources) {
      for (let message = next(); message !== undefined; message = next()) {
        if (weigh !== undefined) bytesLeft -= weigh(message);
        receive(message);
        if (--left <= 0 || bytesLeft <= 0) return false;
      }
    }
    return true;
  }
}

/** Returns a {@link Source.next} that dequeues the messages of a port. */
export function messagesOf(port: MessagePort): () => unknown {
  return () => receiveMessageOnPort(port)?.message;
}

/**
 * The two routes by which deliveries reach a peer. The supervisor's port comes first, so that a leader-down
 * notification is processed before the RequestVotes that it triggers at other peers.
 */
export function deliverySources(
  port: MessagePort,
  rings: IncomingRings,
  deliver: (delivery: Delivery) => void,
): Source[] {
  const receive = (message: unknown) => deliver(message as Delivery);
  const weigh = (message: unknown) => {
    const delivery = message as Delivery;
    return delivery.kind === "packet" ? delivery.bytes.byteLength : 0;
  };
  return [
    { next: messagesOf(port), receive, weigh },
    { next: () => rings.next(), receive, weigh },
  ];
}

/** Another peer, and the ring buffer that it sends to this one through. */
interface Sender {
  readonly id: PeerId;
  readonly reader: RingReader;
  /** The sender's link to itself, which holds its live incarnation; see `LinkMemory.receivers`. */
  readonly selfLink: number;
  readonly tag: number;
}

/** The ring buffers of the links that lead to a peer. */
export class IncomingRings {
  readonly #endpoint: Endpoint;
  readonly #table: LinkTable;
  readonly #header = new PacketHeader();
  #senders: readonly Sender[] = [];
  /** The sender to poll next. Round robin keeps a busy one from starving the others. */
  #cursor = 0;

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
    this.#table = new LinkTable(endpoint.memory, endpoint.roster);
    this.setRoster(endpoint.roster, endpoint.memory);
  }

  /** Follows a change of the peers. */
  setRoster(roster: Roster, memory: LinkMemory): void {
    const { id: to } = this.#endpoint;
    const table = new LinkTable(memory, roster);
    this.#cursor = 0;
    this.#senders = roster
      .filter(({ id }) => id !== to)
      .map(({ id }) => ({
        id,
        reader: table.reader(table.link(id, to), this.#header.bytes),
        selfLink: table.link(id, id),
        tag: table.tag(id, to),
      }));
  }

  /** Dequeues the next packet. @returns undefined if all ring buffers are empty. */
  next(): Delivery | undefined {
    for (let tried = 0; tried < this.#senders.length; tried++) {
      const sender = this.#senders[this.#cursor];
      this.#cursor = (this.#cursor + 1) % this.#senders.length;
      const delivery = sender && this.#nextFrom(sender);
      if (delivery !== undefined) return delivery;
    }
    return undefined;
  }

  #nextFrom({ id: from, reader, selfLink, tag }: Sender): Delivery | undefined {
    const { id: to, incarnation } = this.#endpoint;
    for (let bytes = reader.read(); bytes !== undefined; bytes = reader.read()) {
      const { fromIncarnation, toIncarnation, isQuiet, sentAt: arrivedAt } = this.#header;
      // Another peer had, or now has, one of the two positions.
      if (this.#header.tag !== tag) continue;
      // Drop packets for an earlier incarnation of this peer, and those whose sender has died since.
      if (toIncarnation !== incarnation || fromIncarnation !== this.#table.receiver(selfLink)) continue;
      return { kind: "packet", from, to, fromIncarnation, toIncarnation, isQuiet, bytes, arrivedAt };
    }
    return undefined;
  }
}
