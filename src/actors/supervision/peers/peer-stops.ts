import type { PeerId } from "../../../raft/message.ts";
import type { Leadership } from "./leadership.ts";

type Handovers = Pick<Leadership, "leader" | "handOver">;
type FindPeer = (id: PeerId) => { stop(): Promise<void>; crash(): Promise<void> | void };

/** Stops peers on request. A leader hands over first, and the calls to it that follow wait for that, in order. */
export class PeerStops {
  readonly #leadership: Handovers;
  readonly #peer: FindPeer;
  /** The handovers in progress. Every call waits directly on this promise, which keeps them in order. */
  readonly #handovers = new Map<PeerId, Promise<void>>();

  constructor(leadership: Handovers, peer: FindPeer) {
    this.#leadership = leadership;
    this.#peer = peer;
  }

  stop(id: PeerId): Promise<void> {
    const peer = this.#peer(id);
    if (this.#handovers.has(id) || this.#leadership.leader !== id) return this.after(id, () => peer.stop());
    this.#handovers.set(id, this.#leadership.handOver(id));
    return this.after(id, () => {
      this.#handovers.delete(id);
      return peer.stop();
    });
  }

  /** A crash interrupts a handover, and is repeated after it, where it cancels a start that was waiting. */
  async crash(id: PeerId): Promise<void> {
    const peer = this.#peer(id);
    await Promise.all([peer.crash(), this.#handovers.has(id) && this.after(id, () => peer.crash())]);
  }

  /** Makes a call after the stops that were requested earlier have reached the peer. */
  async after(id: PeerId, call: () => Promise<void> | void): Promise<void> {
    await (this.#handovers.get(id)?.then(call, call) ?? call());
  }
}
