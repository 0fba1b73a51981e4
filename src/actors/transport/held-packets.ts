import type { MessageType, PeerId } from "../../raft/message.ts";
import type { Packet } from "./wire.ts";

/** The most messages, and bytes of them, that wait in one hold. It drops further ones. */
export const HOLD_LIMIT = { messages: 10_000, bytes: 64 << 20 } as const;

/** Selects messages. An undefined field matches all. */
export interface HoldFilter {
  readonly from: readonly PeerId[] | undefined;
  readonly to: readonly PeerId[] | undefined;
  readonly type: readonly MessageType[] | undefined;
}

/** A packet with one message, and its number among all that were held. */
export interface HeldPacket {
  readonly serial: number;
  readonly packet: Packet;
}

/** What a test asks of the network. The test numbers its holds. */
export type HoldRequest = { readonly hold: number } & (
  | { readonly action: "start"; readonly filter: HoldFilter }
  | { readonly action: "deliver" | "drop"; readonly held: HeldPacket }
  | { readonly action: "release" | "discard" }
);

/** A hold has taken a message. Without `held`, it is full and has dropped its first. */
export interface HoldReport {
  readonly hold: number;
  readonly held?: HeldPacket;
}

interface Waiting {
  readonly filter: HoldFilter;
  /** The messages that were neither delivered nor dropped, by serial and so in order. */
  readonly packets: Map<number, Packet>;
  bytes: number;
  hasDropped: boolean;
}

/** What holds need from their network. */
interface HoldOutlets {
  readonly report: (report: HoldReport) => void;
  readonly deliver: (packet: Packet) => void;
  readonly drop: (packet: Packet) => void;
}

/**
 * The network's side of `faults.hold`; holds.ts is the test's. The test gets a copy of each message, and sends that back
 * to deliver it. So a duplicate needs no state here, and a release delivers the rest before any later message.
 */
export class HeldPackets {
  readonly #outlets: HoldOutlets;
  /** The oldest first. */
  readonly #holds = new Map<number, Waiting>();
  #serial = 0;

  constructor(outlets: HoldOutlets) {
    this.#outlets = outlets;
  }

  /** Whether a hold matches any messages of this link. */
  covers(from: PeerId, to: PeerId): boolean {
    return this.#holds.size > 0 && this.find(from, to) !== undefined;
  }

  /** The number of the oldest hold that matches. */
  find(from: PeerId, to: PeerId, type?: MessageType): number | undefined {
    for (const [hold, { filter }] of this.#holds) {
      if (admits(filter.from, from) && admits(filter.to, to) && (type === undefined || admits(filter.type, type)))
        return hold;
    }
    return undefined;
  }

  /** Keeps a packet with one message in the hold that `find` has returned. */
  keep(hold: number, packet: Packet): void {
    const waiting = this.#holds.get(hold) as Waiting;
    if (waiting.packets.size >= HOLD_LIMIT.messages || waiting.bytes >= HOLD_LIMIT.bytes) {
      if (!waiting.hasDropped) this.#outlets.report({ hold });
      waiting.hasDropped = true;
      this.#outlets.drop(packet);
      return;
    }
    const serial = ++this.#serial;
    waiting.packets.set(serial, packet);
    waiting.bytes += packet.bytes.byteLength;
    this.#outlets.report({ hold, held: { serial, packet: copyOf(packet) } });
  }

  handle(request: HoldRequest): void {
    const { deliver, drop } = this.#outlets;
    const waiting = this.#holds.get(request.hold);
    if (request.action === "start") {
      this.#holds.set(request.hold, { filter: request.filter, packets: new Map(), bytes: 0, hasDropped: false });
    } else if ("held" in request) {
      const { serial, packet } = request.held;
      const wasWaiting = waiting?.packets.delete(serial) === true;
      if (wasWaiting) waiting.bytes -= packet.bytes.byteLength;
      if (request.action === "deliver") deliver(copyOf(packet));
      else if (wasWaiting) drop(packet);
    } else {
      this.#holds.delete(request.hold);
      for (const packet of waiting?.packets.values() ?? []) (request.action === "release" ? deliver : drop)(packet);
    }
  }
}

function admits<Value>(values: readonly Value[] | undefined, value: Value): boolean {
  return values === undefined || values.includes(value);
}

/** A receiver takes over the buffer of a packet. */
function copyOf(packet: Packet): Packet {
  return { ...packet, bytes: packet.bytes.slice() };
}
