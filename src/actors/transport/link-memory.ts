import type { MessagePort } from "node:worker_threads";
import type { PeerId } from "../../raft/message.ts";
import { RingReader, RingWriter, ringBufferBytes } from "./ring-buffer.ts";

/*
 * The shared memory of the links between peers: for each link a ring buffer, its state and its counters.
 *
 * The supervisor's thread keeps a link open while both peers are up and no fault applies to it (network.ts). The sender
 * checks this for every packet (outbox.ts).
 */

/** The upper bound for all ring buffers of a cluster together. The OS commits only the pages that are written. */
const MAX_TOTAL_BYTES = 64 << 20;
/** Enough for all entries that a leader may have in flight to one follower. */
const MAX_RING_BYTES = 4 << 20;
/**
 * The counters of each link. The sender writes the first ones: the bytes sent directly, then the number of messages,
 * indexed by type code. The supervisor's thread writes the rest: the link's fault, the number of lost messages, and
 * from `RELAYED` on the number of relayed messages, by type code.
 */
const COUNTERS = 32;
const FAULT = 14;
const LOST = 15;
const RELAYED = 16;

/**
 * The effect of the injected faults on a link: none; some messages are lost, delayed or duplicated; or all are lost.
 * See `Supervisor.faults`.
 */
export type LinkFault = "none" | "disturbed" | "blocked";
const LINK_FAULTS: readonly LinkFault[] = ["none", "disturbed", "blocked"];

/** The memory of the links between the peers of a cluster, one link for each direction. */
export interface LinkMemory {
  /**
   * An Int32 per link: the receiver's incarnation, or 0 if the link is closed. A peer's link to itself holds its live
   * incarnation.
   */
  readonly receivers: SharedArrayBuffer;
  /** BigInt64s, see `COUNTERS`. */
  readonly counters: SharedArrayBuffer;
  /** One per link; see ring-buffer.ts. */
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

/** Allocates the memory, with all links closed. */
export function createLinks(peers: number): LinkMemory {
  const links = peers * peers;
  const ringBytes = Math.min(MAX_RING_BYTES, 2 ** Math.floor(Math.log2(MAX_TOTAL_BYTES / links)));
  return {
    receivers: new SharedArrayBuffer(links * Int32Array.BYTES_PER_ELEMENT),
    counters: new SharedArrayBuffer(links * COUNTERS * BigInt64Array.BYTES_PER_ELEMENT),
    rings: new SharedArrayBuffer(links * ringBufferBytes(ringBytes)),
    ringBytes,
  };
}

/** A view of a cluster's {@link LinkMemory}. */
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

  /** The index of a link. */
  link(from: PeerId, to: PeerId): number {
    return (this.#positions.get(from) ?? 0) * this.#positions.size + (this.#positions.get(to) ?? 0);
  }

  /** The incarnation of the receiver; see {@link LinkMemory.receivers}. */
  receiver(link: number): number {
    return Atomics.load(this.#receivers, link);
  }

  /** Opens a link to an incarnation of the receiver, or closes it with 0. Only the supervisor's thread calls this. */
  setReceiver(link: number, incarnation: number): void {
    Atomics.store(this.#receivers, link, incarnation);
  }

  /** The sender's end of a link's ring buffer. */
  writer(link: number, header: Uint8Array): RingWriter {
    return new RingWriter(this.#rings, link * ringBufferBytes(this.#ringBytes), this.#ringBytes, header);
  }

  /** The receiver's end of a link's ring buffer. */
  reader(link: number, header: Uint8Array): RingReader {
    return new RingReader(this.#rings, link * ringBufferBytes(this.#ringBytes), this.#ringBytes, header);
  }

  countMessage(link: number, type: number): void {
    Atomics.add(this.#counters, link * COUNTERS + type, 1n);
  }

  countBytes(link: number, bytes: number): void {
    Atomics.add(this.#counters, link * COUNTERS, BigInt(bytes));
  }

  /** Records a link's fault. Only the supervisor's thread calls this and the next two methods. */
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

  /** The bytes sent directly over a link, followed by the number of messages, indexed by type code. */
  counts(link: number): number[] {
    const at = link * COUNTERS;
    return Array.from({ length: FAULT }, (_, counter) => Number(Atomics.load(this.#counters, at + counter)));
  }
}
