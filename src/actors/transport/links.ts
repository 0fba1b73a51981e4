import type { MessagePort } from "node:worker_threads";
import { type Bundle, packetOf } from "./wire.ts";

/**
 * A way for a peer's messages to the other peers. It may lose, delay, repeat and reorder packets: the algorithm allows for that
 * (§5.1). It must not change them, and must not deliver a packet
 * - from an incarnation that has died, after the receiver was told of that death;
 * - to another incarnation of the receiver than the one that the packet names.
 */
export interface Links {
  /** Sends messages, at most one bundle to each peer. */
  send(bundles: readonly Bundle[]): void;
}

/** Links through the supervisor's thread, where the injected faults apply. */
export class SupervisedLinks implements Links {
  readonly #port: MessagePort;

  constructor(port: MessagePort) {
    this.#port = port;
  }

  send(bundles: readonly Bundle[]): void {
    const packets = bundles.map(packetOf);
    this.#port.postMessage(
      packets,
      packets.map(({ bytes }) => bytes.buffer),
    );
  }
}
