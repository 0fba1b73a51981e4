import type { PeerId } from "../../raft/message.ts";
import type { Leadership } from "./leadership.ts";

/** Stops peers on request. A leader hands over first, and the starts and stops that follow wait for it, in order. */
export class PeerStops {
  readonly #leadership: Leadership;
  readonly #peer: (id: PeerId) => { stop(): Promise<void> };
  /** The leaders that are handing over before they stop. */
  readonly #stopping = new Map<PeerId, Promise<void>>();

  constructor(leadership: Leadership, peer: (id: PeerId) => { stop(): Promise<void> }) {
    this.#leadership = leadership;
    this.#peer = peer;
  }

  stop(id: PeerId): Promise<void> {
    const peer = this.#peer(id);
    let stopping = this.#stopping.get(id);
    if (stopping !== undefined) return stopping.finally(() => this.stop(id));
    if (this.#leadership.leader !== id) return peer.stop();
    stopping = this.#leadership
      .handOver(id)
      .then(() => peer.stop())
      .finally(() => this.#stopping.delete(id));
    this.#stopping.set(id, stopping);
    return stopping;
  }

  /** Calls `start` after a stop that was requested earlier. */
  after(id: PeerId, start: () => Promise<void>): Promise<void> {
    // Like `stop`, it waits directly on that stop, so that the calls keep their order.
    return this.#stopping.get(id)?.then(start, start) ?? start();
  }
}
