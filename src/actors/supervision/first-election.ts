import { compareLogs, type LogEnd } from "../../raft/log-end.ts";
import type { PeerId } from "../../raft/message.ts";
import type { EventData } from "../shared/protocol.ts";

/** After these events, a peer cannot be counted on to campaign soon. */
const SETBACKS: ReadonlySet<string> = new Set([
  ...["crash", "restart", "down", "paused", "wedged", "given-up"],
  ...["disk-full", "directory-absent", "reach"],
]);

/**
 * Lets the most up-to-date log win the first election after a start.
 *
 * A store may have lost the end of its log without a trace, and would then form a majority with a peer that lags. So no
 * peer speaks until every store has opened or failed, and a peer campaigns only if its log has reached the floor: the
 * end of the best log among the voters. That log has every committed entry that any of them has (§5.4.3). Once its
 * leader has committed an entry, a majority is past the floor, which then excludes nobody who could win.
 */
export class FirstElection {
  /** Resolves once every store has opened or failed. */
  readonly ready: Promise<void>;
  readonly #awaited: Set<PeerId>;
  readonly #ends = new Map<PeerId, LogEnd>();
  readonly #onLowered: (floor: LogEnd | undefined) => void;
  #onReady = (): void => {};

  /** @param onLowered called when the floor may have dropped, because a peer that could hold it up is in trouble. */
  constructor(peers: readonly PeerId[], onLowered: (floor: LogEnd | undefined) => void) {
    this.#awaited = new Set(peers);
    this.#onLowered = onLowered;
    this.ready = new Promise((resolve) => {
      this.#onReady = resolve;
    });
  }

  /** Undefined if any peer may campaign. */
  get floor(): LogEnd | undefined {
    return [...this.#ends.values()].sort(compareLogs).at(-1);
  }

  /** @param end the end of the peer's log. Undefined if that log does not make it a voter. */
  opened(peer: PeerId, end: LogEnd | undefined): void {
    if (end !== undefined && this.#awaited.size > 0) this.#ends.set(peer, end);
    this.#settle(peer);
  }

  take({ type, peer }: EventData): void {
    if (!SETBACKS.has(type)) return;
    if (this.#ends.delete(peer) && this.#awaited.size === 0) this.#onLowered(this.floor);
    this.#settle(peer);
  }

  #settle(peer: PeerId): void {
    this.#awaited.delete(peer);
    if (this.#awaited.size === 0) this.#onReady();
  }
}
