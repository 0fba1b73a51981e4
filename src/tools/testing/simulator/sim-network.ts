import { type Delivery, forEachFrame, type Packet, packetWith } from "../../../actors/transport/wire.ts";
import { crc32 } from "../../../base/bytes/crc32.ts";
import type { MessageType } from "../../../raft/message.ts";
import type { Draw } from "./draw.ts";
import type { EventQueue } from "./event-queue.ts";
import type { LinkNoise } from "./plan.ts";
import { type CutShape, isCut } from "./shapes.ts";
import type { TraceHash } from "./trace-hash.ts";

/** How late the additional copy of a packet may arrive; see {@link LinkNoise.ghost}. */
const GHOST_MS = [20, 30_000] as const;

/** Noise on all links, besides that of the plan. */
export interface Storm {
  /** The storm affects only packets that contain a message of this type. Undefined: it affects all packets. */
  readonly of: MessageType | undefined;
  readonly loss: number;
  readonly delayMs: number;
}

interface NetworkOptions {
  readonly peers: number;
  readonly queue: EventQueue;
  readonly draw: Draw;
  readonly noise: LinkNoise;
  readonly hash: TraceHash;
  readonly tellsLoss: boolean;
  readonly deliver: (to: number, delivery: Delivery) => void;
}

/** The links between peers, with their delays and faults. Peers are numbered from 0. */
export class SimNetwork {
  readonly #options: NetworkOptions;
  /** How many cuts block each link. */
  readonly #cuts: Int32Array;
  /** Whether each peer is healed. Links between healed peers have no faults any more. */
  readonly #healed: boolean[];
  #storms: Storm[] = [];
  /** The extra delay of deliveries to each peer. */
  readonly #late: Float64Array;
  /** Packets that were sent, delivered or not. */
  sent = 0;
  /** When a packet of each peer last arrived. */
  readonly arrivedAt: number[] = [];

  constructor(options: NetworkOptions) {
    this.#options = options;
    this.#cuts = new Int32Array(options.peers ** 2);
    this.#late = new Float64Array(options.peers);
    this.#healed = Array.from({ length: options.peers }, () => false);
  }

  /** Blocks the links that a shape names. @returns a function that ends the cut. */
  cut(shape: CutShape, order: readonly number[]): () => void {
    const { peers } = this.#options;
    const links: [number, number][] = [];
    for (const [at, from] of order.entries()) {
      for (const [other, to] of order.entries()) {
        if (from !== to && isCut(shape, at, other, peers)) links.push([from, to]);
      }
    }
    return this.block(links);
  }

  /** Blocks links, each in one direction. @returns a function that unblocks them. */
  block(pairs: readonly (readonly [from: number, to: number])[]): () => void {
    const links = pairs.map(([from, to]) => from * this.#options.peers + to);
    const add = (count: number) => {
      for (const link of links) this.#cuts[link] = (this.#cuts[link] ?? 0) + count;
    };
    add(1);
    return () => add(-1);
  }

  /** Delays everything sent to a peer. @returns a function that ends the delay; packets in flight stay delayed. */
  delayTo(to: number, ms: number): () => void {
    this.#late[to] = (this.#late[to] ?? 0) + ms;
    return () => {
      this.#late[to] = (this.#late[to] ?? 0) - ms;
    };
  }

  /** Adds noise to all links. @returns a function that ends it. */
  storm(storm: Storm): () => void {
    this.#storms.push(storm);
    return () => {
      this.#storms = this.#storms.filter((other) => other !== storm);
    };
  }

  /** Removes all faults from the links between these peers, until {@link resumeFaults}. */
  heal(peers: readonly number[]): void {
    for (const peer of peers) this.#healed[peer] = true;
  }

  /** Undoes {@link heal}. */
  resumeFaults(): void {
    this.#healed.fill(false);
  }

  isBlocked(from: number, to: number): boolean {
    return !this.#isHealed(from, to) && (this.#cuts[from * this.#options.peers + to] ?? 0) > 0;
  }

  /** @param at when the packet leaves the sender. This may be later than now, since a loop iteration takes time. */
  send(from: number, to: number, packet: Packet, at: number): void {
    const { hash } = this.#options;
    this.sent++;
    hash.add(from * 16 + to);
    hash.add(crc32(packet.bytes));
    this.#carry(from, to, at, packet);
  }

  /** Notifies a peer that another has died. The notification uses the link from the dead peer, as its packets do. */
  notifyDown(from: number, to: number, delivery: Delivery & { kind: "down" }, at: number): void {
    this.#carry(from, to, at, delivery);
  }

  #isHealed(from: number, to: number): boolean {
    return this.#healed[from] === true && this.#healed[to] === true;
  }

  #carry(from: number, to: number, at: number, delivery: Delivery): void {
    const { draw, noise } = this.#options;
    const isHealed = this.#isHealed(from, to);
    if (this.isBlocked(from, to)) {
      this.#reportLoss(from, to, at);
      return;
    }
    if (isHealed) {
      this.#arrive(from, to, at + draw.between(noise.delayMs), delivery);
      return;
    }
    if (draw.chance(noise.ghost > 0 && isRare(delivery) ? Math.sqrt(noise.ghost) : noise.ghost))
      this.#arrive(from, to, at + draw.skewed(GHOST_MS), copyOf(delivery));
    if (draw.chance(noise.loss)) {
      this.#reportLoss(from, to, at);
      return;
    }
    const copies = draw.chance(noise.duplicate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      let delay = draw.between(noise.delayMs) + (this.#late[to] ?? 0);
      if (draw.chance(noise.hold)) delay += draw.between(noise.heldMs);
      let isLost = false;
      for (const storm of this.#storms) {
        if (!isAffected(storm, delivery)) continue;
        delay += draw.between([0, storm.delayMs]);
        isLost ||= draw.chance(storm.loss);
      }
      // A receiver may write into a packet, so each copy needs its own bytes.
      if (!isLost) this.#arrive(from, to, at + delay, copies > 1 ? copyOf(delivery) : delivery);
    }
  }

  /** Notifies the sender that a packet was lost, if the plan says so. */
  #reportLoss(from: number, to: number, at: number): void {
    const { queue, draw, noise, deliver, tellsLoss } = this.#options;
    if (!tellsLoss) return;
    queue.add(at + draw.between(noise.delayMs), () => deliver(from, { kind: "unreachable", peer: `p${to + 1}` }));
  }

  #arrive(from: number, to: number, at: number, delivery: Delivery): void {
    this.#options.queue.add(at, () => {
      this.arrivedAt[from] = at;
      if (!this.isBlocked(from, to)) this.#options.deliver(to, delivery);
    });
  }
}

/** Whether a storm affects a delivery. */
function isAffected({ of }: Storm, delivery: Delivery): boolean {
  return of === undefined || (delivery.kind === "packet" && hasMessage(delivery, (type) => type === of));
}

/** Whether a packet contains a message of a wanted type. True for deliveries other than packets. */
function hasMessage(delivery: Delivery, isWanted: (type: MessageType) => boolean): boolean {
  if (delivery.kind !== "packet") return true;
  let isFound = false;
  forEachFrame(delivery.bytes, (type) => {
    isFound ||= isWanted(type);
  });
  return isFound;
}

/**
 * Whether a delivery contains anything but replication. Such packets are rarer, and stale copies of them find more
 * bugs.
 */
function isRare(delivery: Delivery): boolean {
  return hasMessage(delivery, (type) => type !== "AppendEntries" && type !== "AppendEntriesReply");
}

/** A copy with its own bytes, for another receiver. */
export function copyOf(delivery: Delivery): Delivery {
  return delivery.kind === "packet" ? packetWith(delivery, delivery.bytes.slice()) : delivery;
}
