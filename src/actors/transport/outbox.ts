import type { RingWriter } from "../../base/bytes/ring-buffer.ts";
import type { Outgoing } from "../../raft/effects.ts";
import type { Message, PeerId } from "../../raft/message.ts";
import { isQuorum } from "../../raft/quorum.ts";
import { type Endpoint, type LinkMemory, LinkTable } from "./link-memory.ts";
import type { Roster } from "./roster.ts";
import { wake } from "./wakeup.ts";
import { type Bundle, framesBytes, PacketHeader, packetOf, TYPE_CODES, writeFrames } from "./wire.ts";

/*
 * A packet's path between two peers begins here and ends in inbox.ts:
 *
 *     Outbox ─► ThreadLinks ─┬─► the link's ring buffer ───────────────────┬─► Inbox
 *                            └─► network.ts, in the supervisor's thread ───┘
 *
 * The ring buffer is the normal route, as it wakes one thread instead of two. A packet goes through the supervisor's
 * thread if a fault is injected into its link, the incarnation it is addressed to is down, or it does not fit. With
 * `routing: "supervisor"` every packet does. The links then stay open all the same, since `reachesMajority` reads them.
 */

/**
 * Carries a peer's messages to the other peers. It may lose, delay, duplicate and reorder packets, which Raft tolerates
 * (§5.1). It must not corrupt them, and must not deliver a packet
 * - from a dead incarnation, once the receiver has been notified of that death;
 * - to any incarnation of the receiver other than the one the packet names.
 */
export interface Links {
  /** Sends messages, at most one bundle to each peer. */
  send(bundles: readonly Bundle[]): void;
}

export interface OutboxOptions {
  readonly from: PeerId;
  readonly incarnation: number;
  readonly links: Links;
}

/** A bundle that is still being filled. */
interface OpenBundle extends Bundle {
  isQuiet: boolean;
  readonly messages: Message[];
}

/**
 * Groups outgoing messages into one bundle per receiver. A bundle is addressed to the incarnation that this peer last
 * received a packet from, so that it cannot reach a later one.
 */
export class Outbox {
  readonly #options: OutboxOptions;
  readonly #incarnations = new Map<PeerId, number>();

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** Records that a packet has arrived from this incarnation of `peer`. */
  receivedFrom(peer: PeerId, incarnation: number): void {
    this.#incarnations.set(peer, incarnation);
  }

  /** Forgets a dead incarnation of `peer`, unless a later one has already replaced it. @returns false if one has. */
  died(peer: PeerId, incarnation: number): boolean {
    if (this.#incarnations.get(peer) === incarnation) this.#incarnations.delete(peer);
    return (this.#incarnations.get(peer) ?? 0) <= incarnation;
  }

  send(outgoing: readonly Outgoing[]): void {
    if (outgoing.length === 0) return;
    const { from, incarnation: fromIncarnation, links } = this.#options;
    const bundles: OpenBundle[] = [];
    for (const { to, message } of outgoing) {
      const isQuiet = message.type === "AppendEntries" && message.isQuiet;
      const bundle = bundles.find((open) => open.to === to);
      if (bundle === undefined) {
        const toIncarnation = this.#incarnations.get(to) ?? 0;
        bundles.push({ from, to, fromIncarnation, toIncarnation, isQuiet, messages: [message] });
      } else {
        bundle.isQuiet &&= isQuiet;
        bundle.messages.push(message);
      }
    }
    links.send(bundles);
  }
}

export interface ThreadLinksOptions extends Endpoint {
  /** See wakeup.ts. */
  readonly wakeups: Int32Array;
  /** The clock that all threads share. */
  readonly now: () => number;
  /** Whether every packet goes through the supervisor's thread. Default false. */
  readonly relaysAll?: boolean;
}

/** Another peer, and the links to and from it. */
interface Neighbour {
  readonly position: number;
  readonly linkTo: number;
  readonly linkFrom: number;
  readonly tag: number;
  readonly writer: RingWriter;
}

/** The links from a peer's thread to the threads of the other peers. */
export class ThreadLinks implements Links {
  readonly #options: ThreadLinksOptions;
  readonly #table: LinkTable;
  readonly #header = new PacketHeader();
  readonly #neighbours = new Map<PeerId, Neighbour>();

  constructor(options: ThreadLinksOptions) {
    this.#options = options;
    this.#table = new LinkTable(options.memory, options.roster);
    this.setRoster(options.roster, options.memory);
  }

  /** Follows a change of the peers. */
  setRoster(roster: Roster, memory: LinkMemory): void {
    const { id } = this.#options;
    const table = new LinkTable(memory, roster);
    this.#neighbours.clear();
    for (const { id: peer, position } of roster) {
      if (peer === id) continue;
      const [linkTo, linkFrom] = [table.link(id, peer), table.link(peer, id)];
      const writer = table.writer(linkTo, this.#header.bytes);
      this.#neighbours.set(peer, { position, linkTo, linkFrom, tag: table.tag(id, peer), writer });
    }
  }

  send(bundles: readonly Bundle[]): void {
    const relayed = this.#options.relaysAll ? bundles : bundles.filter((bundle) => !this.#sendDirectly(bundle));
    if (relayed.length > 0) this.#sendThroughSupervisor(relayed);
  }

  /**
   * Whether this peer has open links in both directions to enough running voters to form a majority with them.
   * @param isRunning whether the peer at this position is not paused.
   */
  reachesMajority(voters: readonly PeerId[], isRunning: (position: number) => boolean): boolean {
    const { id, incarnation } = this.#options;
    const table = this.#table;
    return isQuorum(voters, (peer) => {
      const neighbour = this.#neighbours.get(peer);
      if (neighbour === undefined) return peer === id;
      const { linkTo, linkFrom, position } = neighbour;
      return table.receiver(linkTo) !== 0 && table.receiver(linkFrom) === incarnation && isRunning(position);
    });
  }

  /** Encodes a bundle into its link's ring buffer. @returns false if the link is closed or the bundle does not fit. */
  #sendDirectly({ to, fromIncarnation, toIncarnation, isQuiet, messages }: Bundle): boolean {
    const neighbour = this.#neighbours.get(to);
    if (neighbour === undefined) return false;
    const { linkTo, writer, position, tag } = neighbour;
    const receiver = this.#table.receiver(linkTo);
    if (receiver === 0 || (toIncarnation !== 0 && toIncarnation !== receiver)) return false;
    const byteLength = framesBytes(messages);
    this.#header.set(tag, fromIncarnation, receiver, isQuiet, isQuiet ? this.#options.now() : 0);
    const at = writer.begin(byteLength);
    if (at === undefined) return false;
    writeFrames(messages, writer.bytes, at);
    writer.commit();
    if (!isQuiet) wake(this.#options.wakeups, position);
    for (const { type } of messages) this.#table.countMessage(linkTo, TYPE_CODES[type]);
    this.#table.countBytes(linkTo, byteLength);
    return true;
  }

  /** Transfers the packets to the supervisor's thread, which hands each to `Network.send`. */
  #sendThroughSupervisor(bundles: readonly Bundle[]): void {
    const packets = bundles.map(packetOf);
    const buffers = packets.map(({ bytes }) => bytes.buffer);
    this.#options.port.postMessage(packets, buffers);
  }
}
