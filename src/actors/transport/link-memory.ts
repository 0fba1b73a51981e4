import type { MessagePort } from "node:worker_threads";
import { RingReader, RingWriter, ringBufferBytes } from "../../base/bytes/ring-buffer.ts";
import { invariant } from "../../base/errors/errors.ts";
import { fitted } from "../../base/system/memory-limit.ts";
import type { PeerId } from "../../raft/message.ts";
import { POSITIONS, type Roster, type Slot } from "./roster.ts";

/*
 * The shared memory of the links between peers: for each link a ring buffer, its state and its counters.
 *
 * The supervisor's thread keeps a link open while both peers are up and no fault applies to it (network.ts). The sender
 * checks this for every packet (outbox.ts).
 */

/** The upper bound for all ring buffers that a cluster starts with. The OS commits only the pages that are written. */
const MAX_TOTAL_BYTES = fitted(64 << 20);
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
/** The word after the links' receivers: 1 while any link has a fault. */
const ANY_FAULT = POSITIONS * POSITIONS;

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
  /**
   * For each position that has been used, the ring buffers between it and the lower ones: to the first, from the first,
   * to the second, and so on. See ring-buffer.ts.
   */
  readonly rings: readonly { readonly memory: SharedArrayBuffer; readonly ringBytes: number }[];
}

/** How one incarnation of a peer is connected to the others. */
export interface Endpoint {
  readonly memory: LinkMemory;
  readonly roster: Roster;
  readonly id: PeerId;
  readonly incarnation: number;
  /** The port to the network in the supervisor's thread. */
  readonly port: MessagePort;
}

/** Allocates the memory for this many peers, with all links closed. */
export function createLinks(peers: number): LinkMemory {
  const links = POSITIONS * POSITIONS;
  const receivers = new SharedArrayBuffer((links + 1) * Int32Array.BYTES_PER_ELEMENT);
  const counters = new SharedArrayBuffer(links * COUNTERS * BigInt64Array.BYTES_PER_ELEMENT);
  return withRingsFor({ receivers, counters, rings: [] }, peers);
}

/** The memory with ring buffers between the first `peers` positions. The more peers, the smaller the new ones are. */
export function withRingsFor(links: LinkMemory, peers: number): LinkMemory {
  const ringBytes = Math.min(MAX_RING_BYTES, 2 ** Math.floor(Math.log2(MAX_TOTAL_BYTES / peers ** 2)));
  const rings = [...links.rings];
  while (rings.length < peers) {
    rings.push({ memory: new SharedArrayBuffer(2 * rings.length * ringBufferBytes(ringBytes)), ringBytes });
  }
  return { ...links, rings };
}

/** A view of a cluster's {@link LinkMemory}. */
export class LinkTable {
  readonly #receivers: Int32Array;
  readonly #counters: BigInt64Array;
  readonly #rings: LinkMemory["rings"];
  #slots: ReadonlyMap<PeerId, Slot> = new Map();

  constructor({ receivers, counters, rings }: LinkMemory, roster: Roster) {
    this.#receivers = new Int32Array(receivers);
    this.#counters = new BigInt64Array(counters);
    this.#rings = rings;
    this.setRoster(roster);
  }

  /** Follows a change of the peers. The ring buffers of new positions need a new table. */
  setRoster(roster: Roster): void {
    this.#slots = new Map(roster.map((slot) => [slot.id, slot]));
  }

  link(from: PeerId, to: PeerId): number {
    return this.#slot(from).position * POSITIONS + this.#slot(to).position;
  }

  /**
   * Distinguishes these two peers from every other pair that uses the same ring buffer, before or after them: whichever
   * of them is replaced, its successor has a higher serial than both.
   */
  tag(from: PeerId, to: PeerId): number {
    return Math.max(this.#slot(from).serial, this.#slot(to).serial);
  }

  /** Closes a link and resets its counters, for the next peer at one of its ends. */
  clear(link: number): void {
    this.setReceiver(link, 0);
    for (let counter = 0; counter < COUNTERS; counter++) Atomics.store(this.#counters, link * COUNTERS + counter, 0n);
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
    return new RingWriter(...this.#ring(link), header);
  }

  /** The receiver's end of a link's ring buffer. */
  reader(link: number, header: Uint8Array): RingReader {
    return new RingReader(...this.#ring(link), header);
  }

  countMessage(link: number, type: number): void {
    Atomics.add(this.#counters, link * COUNTERS + type, 1n);
  }

  countBytes(link: number, bytes: number): void {
    Atomics.add(this.#counters, link * COUNTERS, BigInt(bytes));
  }

  /** Whether any link has a fault. */
  get hasFault(): boolean {
    return Atomics.load(this.#receivers, ANY_FAULT) === 1;
  }

  /** Only the supervisor's thread assigns it. */
  set hasFault(hasFault: boolean) {
    Atomics.store(this.#receivers, ANY_FAULT, Number(hasFault));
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

  #slot(peer: PeerId): Slot {
    const slot = this.#slots.get(peer);
    invariant(slot !== undefined, () => `no link leads to a peer named "${peer}"`);
    return slot;
  }

  #ring(link: number): [memory: SharedArrayBuffer, at: number, ringBytes: number] {
    const [from, to] = [Math.floor(link / POSITIONS), link % POSITIONS];
    const rings = this.#rings[Math.max(from, to)];
    invariant(rings !== undefined, () => `no ring buffer leads from position ${from} to ${to}`);
    const index = from > to ? 2 * to : 2 * from + 1;
    return [rings.memory, index * ringBufferBytes(rings.ringBytes), rings.ringBytes];
  }
}
