import type { MessagePort } from "node:worker_threads";
import type { PeerId } from "../../raft/message.ts";
import { queueBytes, RingReader, RingWriter } from "./ring-buffer.ts";

/*
 * The shared memory of direct links, on which peers send each other packets without a stop in the supervisor's thread. A packet that
 * goes through that thread wakes two threads, and one that goes directly wakes one.
 *
 * The supervisor's thread opens a link while both its peers are up and no fault applies to it. A peer looks at this before each
 * packet: see `direct-links.ts` for the peers' side, and `network.ts` for the supervisor's.
 */

/** The most memory that the queues of a cluster take together. The system provides only what is written to. */
const MAX_TOTAL_BYTES = 64 << 20;
/** Room for all entries that a leader sends a follower before it waits for a reply. */
const MAX_RING_BYTES = 4 << 20;
/**
 * For each link: the bytes that went over it directly, and for each type of message, at its code, how many did. Then what the
 * supervisor's thread notes of the link: the fault that applies to it, the messages that were lost, and from `RELAYED` on, for
 * each type, how many messages it passed on.
 */
const COUNTERS = 32;
const FAULT = 14;
const LOST = 15;
const RELAYED = 16;

/**
 * What the injected faults do to a link: nothing, some messages are lost, late or doubled, or all are lost. See
 * `Supervisor.faults`.
 */
export type LinkFault = "none" | "disturbed" | "blocked";
const LINK_FAULTS: readonly LinkFault[] = ["none", "disturbed", "blocked"];

/** The memory of the links between the peers of a cluster, one link for each direction. */
export interface LinkMemory {
  /**
   * An Int32 for each link: the incarnation of the receiver to which packets may go; 0 if the link is closed. The link of a peer to
   * itself has the incarnation of the peer that is up.
   */
  readonly receivers: SharedArrayBuffer;
  /** BigInt64s, see `COUNTERS`. */
  readonly counters: SharedArrayBuffer;
  /** A queue for each link; see ring-buffer.ts. */
  readonly rings: SharedArrayBuffer;
  readonly ringBytes: number;
}

/** How one incarnation of a peer is connected to the others. */
export interface Endpoint {
  readonly memory: LinkMemory;
  readonly peers: readonly PeerId[];
  readonly id: PeerId;
  readonly incarnation: number;
  /** The port to the network in the supervisor's thread. */
  readonly port: MessagePort;
}

/** Creates the memory of links that are all closed. */
export function createLinks(peers: number): LinkMemory {
  const links = peers * peers;
  const ringBytes = Math.min(MAX_RING_BYTES, 2 ** Math.floor(Math.log2(MAX_TOTAL_BYTES / links)));
  return {
    receivers: new SharedArrayBuffer(links * Int32Array.BYTES_PER_ELEMENT),
    counters: new SharedArrayBuffer(links * COUNTERS * BigInt64Array.BYTES_PER_ELEMENT),
    rings: new SharedArrayBuffer(links * queueBytes(ringBytes)),
    ringBytes,
  };
}

/** The links of a cluster, in the memory that all threads share. */
export class LinkTable {
  readonly #positions: ReadonlyMap<PeerId, number>;
  readonly #receivers: Int32Array;
  readonly #counters: BigInt64Array;
  readonly #rings: SharedArrayBuffer;
  readonly #ringBytes: number;

  /** @param peers all peers, in an order that all threads share. */
  constructor({ receivers, counters, rings, ringBytes }: LinkMemory, peers: readonly PeerId[]) {
    this.#positions = new Map(peers.map((peer, position) => [peer, position]));
    this.#receivers = new Int32Array(receivers);
    this.#counters = new BigInt64Array(counters);
    this.#rings = rings;
    this.#ringBytes = ringBytes;
  }

  /** The number of a link. */
  link(from: PeerId, to: PeerId): number {
    return (this.#positions.get(from) ?? 0) * this.#positions.size + (this.#positions.get(to) ?? 0);
  }

  /** The incarnation of the receiver; see {@link LinkMemory.receivers}. */
  receiver(link: number): number {
    return Atomics.load(this.#receivers, link);
  }

  /** Opens a link to an incarnation of the receiver, or closes it with 0. For the supervisor's thread. */
  setReceiver(link: number, incarnation: number): void {
    Atomics.store(this.#receivers, link, incarnation);
  }

  /** The sender's end of a link's ring buffer. */
  writer(link: number, header: Uint8Array): RingWriter {
    return new RingWriter(this.#rings, link * queueBytes(this.#ringBytes), this.#ringBytes, header);
  }

  /** The receiver's end of a link's ring buffer. */
  reader(link: number, header: Uint8Array): RingReader {
    return new RingReader(this.#rings, link * queueBytes(this.#ringBytes), this.#ringBytes, header);
  }

  countMessage(link: number, type: number): void {
    Atomics.add(this.#counters, link * COUNTERS + type, 1n);
  }

  countBytes(link: number, bytes: number): void {
    Atomics.add(this.#counters, link * COUNTERS, BigInt(bytes));
  }

  /** Notes which fault applies to a link. For the supervisor's thread, like the next two methods. */
  setFault(link: number, fault: LinkFault): void {
    Atomics.store(this.#counters, link * COUNTERS + FAULT, BigInt(LINK_FAULTS.indexOf(fault)));
  }

  countRelayed(link: number, type: number): void {
    Atomics.add(this.#counters, link * COUNTERS + RELAYED + type, 1n);
  }

  countLost(link: number): void {
    Atomics.add(this.#counters, link * COUNTERS + LOST, 1n);
  }

  fault(link: number): LinkFault {
    return LINK_FAULTS[Number(Atomics.load(this.#counters, link * COUNTERS + FAULT))] ?? "none";
  }

  lost(link: number): number {
    return Number(Atomics.load(this.#counters, link * COUNTERS + LOST));
  }

  /** How many messages of a type have arrived over a link, directly or through the supervisor's thread. */
  arrived(link: number, type: number): number {
    const at = link * COUNTERS + type;
    return Number(Atomics.load(this.#counters, at) + Atomics.load(this.#counters, at + RELAYED));
  }

  /** The bytes that went over a link directly, and behind them, at its code, the number of messages of each type. */
  counts(link: number): number[] {
    const at = link * COUNTERS;
    return Array.from({ length: FAULT }, (_, counter) => Number(Atomics.load(this.#counters, at + counter)));
  }
}
