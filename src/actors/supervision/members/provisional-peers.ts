import type { PeerId } from "../../../raft/message.ts";

/**
 * The peers that an unfinished change has taken. If the change fails, a provisional peer is removed again, unless the
 * removal of the peer that it replaces is committed by then. A borrowed learner is the app's, and is only released.
 */
export class ProvisionalPeers {
  readonly #provisional = new Map<PeerId, PeerId | undefined>();
  readonly #borrowed = new Set<PeerId>();
  readonly borrowed: ReadonlySet<PeerId> = this.#borrowed;

  has(id: PeerId): boolean {
    return this.#provisional.has(id);
  }

  /** A change has created or adopted the peer. @param replaces its predecessor, if it has one. */
  add(id: PeerId, replaces: PeerId | undefined): void {
    this.#provisional.set(id, replaces);
  }

  /** The peer is no longer provisional: its change has succeeded, or it is retired. */
  settle(id: PeerId): void {
    this.#provisional.delete(id);
  }

  /** Settles a peer whose predecessor is among `removed`, since a removal cannot be undone. */
  settleIfReplaced(id: PeerId, removed: readonly PeerId[]): void {
    if (removed.includes(this.#provisional.get(id) ?? "")) this.settle(id);
  }

  borrow(id: PeerId): void {
    this.#borrowed.add(id);
  }

  /** Releases these borrowed learners. Default: all. */
  release(ids: Iterable<PeerId> = this.#borrowed): void {
    for (const id of ids) this.#borrowed.delete(id);
  }
}
