import type { PeerId } from "../../raft/message.ts";
import { isQuorum } from "../../raft/quorum.ts";
import { type LinkMemory, LinkTable } from "./link-memory.ts";
import type { Links } from "./links.ts";
import { RingReader, RingWriter } from "./ring-buffer.ts";
import { wake } from "./wakeup.ts";
import { type Bundle, type Delivery, framesBytes, TYPE_CODES, writeFrames } from "./wire.ts";

/** The fields of a packet that travel in front of its bytes. */
class Header {
  readonly bytes = new Uint8Array(20);
  readonly #view = new DataView(this.bytes.buffer);

  set(fromIncarnation: number, toIncarnation: number, isQuiet: boolean, sentAt: number): void {
    this.#view.setFloat64(0, sentAt);
    this.#view.setInt32(8, fromIncarnation);
    this.#view.setInt32(12, toIncarnation);
    this.#view.setInt32(16, isQuiet ? 1 : 0);
  }

  /** When the packet was sent, if that did not wake the receiver. Only then does it matter how long it lay in the inbox. */
  get sentAt(): number | undefined {
    return this.#view.getFloat64(0) || undefined;
  }

  get fromIncarnation(): number {
    return this.#view.getInt32(8);
  }

  get toIncarnation(): number {
    return this.#view.getInt32(12);
  }

  get isQuiet(): boolean {
    return this.#view.getInt32(16) === 1;
  }
}

export interface DirectLinksOptions {
  readonly memory: LinkMemory;
  readonly peers: readonly PeerId[];
  /** The peer whose thread this is. */
  readonly id: PeerId;
  readonly incarnation: number;
  /** See wakeup.ts. */
  readonly wakeups: Int32Array;
  /** The clock that all threads share. */
  readonly now: () => number;
  /** Takes the messages that cannot go directly: the link is closed, or its queue is full. */
  readonly otherwise: Links;
}

/** Another peer, and the links to it and from it. */
interface Neighbour {
  readonly id: PeerId;
  readonly position: number;
  readonly linkTo: number;
  readonly linkFrom: number;
  readonly writer: RingWriter;
  readonly reader: RingReader;
  /** The neighbour's link to itself; see `LinkMemory.receivers`. */
  readonly itself: number;
}

/** A peer's ends of the direct links; see link-memory.ts. */
export class DirectLinks implements Links {
  readonly #options: DirectLinksOptions;
  readonly #table: LinkTable;
  readonly #header = new Header();
  readonly #neighbours: readonly Neighbour[];
  readonly #byId: ReadonlyMap<PeerId, Neighbour>;
  /** The neighbour whose queue is read next, so that none is left out when there is much to read. */
  #next = 0;

  constructor(options: DirectLinksOptions) {
    const { memory, peers, id } = options;
    const { queues, ringBytes } = memory;
    const { bytes } = this.#header;
    const table = new LinkTable(memory, peers);
    this.#options = options;
    this.#table = table;
    this.#neighbours = peers
      .map((peer, position) => {
        const linkTo = table.link(id, peer);
        const linkFrom = table.link(peer, id);
        const writer = new RingWriter(queues, table.queueAt(linkTo), ringBytes, bytes);
        const reader = new RingReader(queues, table.queueAt(linkFrom), ringBytes, bytes);
        return { id: peer, position, linkTo, linkFrom, writer, reader, itself: table.link(peer, peer) };
      })
      .filter((neighbour) => neighbour.id !== id);
    this.#byId = new Map(this.#neighbours.map((neighbour) => [neighbour.id, neighbour]));
  }

  send(bundles: readonly Bundle[]): void {
    const others = bundles.filter((bundle) => !this.#pass(bundle));
    if (others.length > 0) this.#options.otherwise.send(others);
  }

  /**
   * Whether this peer and those that it can exchange packets with are a majority: they are up, and no fault applies.
   * @param isAwake whether the peer at this position is not paused.
   */
  reachesMajority(isAwake: (position: number) => boolean): boolean {
    const { peers, id, incarnation } = this.#options;
    return isQuorum(peers, (peer) => {
      const neighbour = this.#byId.get(peer);
      if (neighbour === undefined) return peer === id;
      const { linkTo, linkFrom, position } = neighbour;
      return this.#table.receiver(linkTo) !== 0 && this.#table.receiver(linkFrom) === incarnation && isAwake(position);
    });
  }

  /** Takes out the next packet that another peer has sent directly. @returns undefined if there is none. */
  receive(): Delivery | undefined {
    for (let tried = 0; tried < this.#neighbours.length; tried++) {
      const neighbour = this.#neighbours[this.#next];
      this.#next = (this.#next + 1) % this.#neighbours.length;
      const delivery = neighbour && this.#receiveFrom(neighbour);
      if (delivery !== undefined) return delivery;
    }
    return undefined;
  }

  #receiveFrom({ id: from, reader, itself }: Neighbour): Delivery | undefined {
    const { id: to, incarnation } = this.#options;
    const header = this.#header;
    for (let bytes = reader.read(); bytes !== undefined; bytes = reader.read()) {
      const { fromIncarnation, toIncarnation, isQuiet, sentAt: arrivedAt } = header;
      // The packet may be older than this peer's thread, or its sender may have died since.
      if (toIncarnation !== incarnation || fromIncarnation !== this.#table.receiver(itself)) continue;
      return { kind: "packet", from, to, fromIncarnation, toIncarnation, isQuiet, bytes, arrivedAt };
    }
    return undefined;
  }

  /** Sends messages directly. @returns false if that is not possible now. */
  #pass({ to, fromIncarnation, toIncarnation, isQuiet, messages }: Bundle): boolean {
    const neighbour = this.#byId.get(to);
    if (neighbour === undefined) return false;
    const { linkTo, writer, position } = neighbour;
    const receiver = this.#table.receiver(linkTo);
    if (receiver === 0 || (toIncarnation !== 0 && toIncarnation !== receiver)) return false;
    const byteLength = framesBytes(messages);
    this.#header.set(fromIncarnation, receiver, isQuiet, isQuiet ? this.#options.now() : 0);
    const at = writer.begin(byteLength);
    if (at === undefined) return false;
    writeFrames(messages, writer.bytes, at);
    writer.commit();
    if (!isQuiet) wake(this.#options.wakeups, position);
    for (const { type } of messages) this.#table.countMessage(linkTo, TYPE_CODES[type]);
    this.#table.countBytes(linkTo, byteLength);
    return true;
  }
}
