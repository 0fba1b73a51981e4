import type { Outgoing } from "../../raft/effects.ts";
import type { Message, PeerId } from "../../raft/message.ts";
import type { Links } from "./links.ts";
import type { Bundle } from "./wire.ts";

/** The options of an outbox. */
export interface OutboxOptions {
  readonly from: PeerId;
  readonly incarnation: number;
  readonly links: Links;
}

/**
 * Gathers the messages that are sent together in one bundle for each receiver. A bundle names the incarnation of the receiver from
 * which this peer has heard last, so that no later one gets it.
 */
export class Outbox {
  readonly #options: OutboxOptions;
  readonly #incarnations = new Map<PeerId, number>();

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** A packet has arrived from this incarnation of the peer. */
  heard(peer: PeerId, incarnation: number): void {
    this.#incarnations.set(peer, incarnation);
  }

  /** This incarnation of the peer has died. A later one may have been heard already. */
  died(peer: PeerId, incarnation: number): void {
    if (this.#incarnations.get(peer) === incarnation) this.#incarnations.delete(peer);
  }

  send(outgoing: readonly Outgoing[]): void {
    if (outgoing.length === 0) return;
    const { from, incarnation: fromIncarnation, links } = this.#options;
    const bundles: Gathered[] = [];
    for (const { to, message } of outgoing) {
      const isQuiet = message.type === "AppendEntries" && message.isQuiet;
      const bundle = bundles.find((begun) => begun.to === to);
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

/** A bundle to which more messages may be added. */
interface Gathered extends Bundle {
  isQuiet: boolean;
  readonly messages: Message[];
}
