import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import { compareLogs, type LogEnd } from "../../../raft/log-end.ts";
import type { PeerId } from "../../../raft/message.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";

/*
 * Raft trusts stable storage, but a store can lose the end of its log without a trace: a last record that the disk has
 * damaged looks like a record that was never finished. An ordinary election can then lose an acknowledged command,
 * although an intact store still has it:
 *
 * 1. Entry 9 is committed on p1 and p2, while p3 has only entry 8. The process is killed.
 * 2. p2's last record is damaged, so p2 opens with entry 8.
 * 3. p3 campaigns first, wins with p2's vote, and overwrites entry 9 on p1.
 *
 * All peers start in one process, so the supervisor can compare their logs first. No peer sends a message until every
 * store has opened or failed. A peer then campaigns only if its log has reached the minimum, which is the end of the
 * best log among the voters. That log has every committed entry that any voter has (§5.4.3). Once the first leader has
 * committed an entry, a majority is past the minimum, which then excludes nobody who could win.
 *
 * All peers begin to send at the same moment, and three candidates can split the vote, which costs a whole election
 * timeout. So two of the peers that have reached the minimum get a head start.
 *
 * Invariant: the minimum is the log of a voter that can campaign. A voter's setback withdraws its log, so the rule
 * never keeps a majority from electing a leader.
 */

/** After these events, a peer cannot be counted on to campaign soon. */
const SETBACKS: ReadonlySet<string> = new Set([
  ...["crash", "restart", "down", "paused", "wedged", "given-up"],
  ...["disk-full", "directory-absent", "reach"],
]);

/** For how many milliseconds only two peers may campaign. */
const HEAD_START_MS = 100;
const UNREACHABLE: LogEnd = { lastTerm: Number.MAX_SAFE_INTEGER, lastIndex: 0 };

/** Lets the most up-to-date log win the first election after a start. */
export class FirstElection {
  readonly #ready = Promise.withResolvers<void>();
  /** Resolves once every store has opened or failed. */
  readonly ready = this.#ready.promise;
  readonly #awaited: Set<PeerId>;
  readonly #ends = new Map<PeerId, LogEnd>();
  readonly #peers: readonly PeerId[];
  readonly #onLowered: () => void;
  #isHeadStart = true;
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param onLowered called when a minimum may have dropped: the head start is over, or a peer has had one of the
   * `SETBACKS`.
   */
  constructor(peers: readonly PeerId[], onLowered: () => void) {
    this.#peers = peers;
    this.#awaited = new Set(peers);
    this.#onLowered = onLowered;
    void this.ready.then(() => {
      this.#timer = setTimeout(() => this.#endHeadStart(), HEAD_START_MS).unref();
    });
  }

  /** Undefined if the peer may campaign with any log. */
  minLogToCampaign(peer: PeerId): LogEnd | undefined {
    const minLog = [...this.#ends.values()].sort(compareLogs).at(-1);
    if (minLog === undefined || !this.#isHeadStart) return minLog;
    const best = this.#peers.filter((id) => compareLogs(this.#ends.get(id) ?? UNREACHABLE, minLog) === 0);
    return best.indexOf(peer) < 2 ? minLog : UNREACHABLE;
  }

  /** @param end the end of the peer's log. Undefined if that log does not make it a voter. */
  opened(peer: PeerId, end: LogEnd | undefined): void {
    if (end !== undefined && this.#awaited.size > 0) this.#ends.set(peer, end);
    this.#settle(peer);
  }

  take({ type, peer }: EventData): void {
    if (!SETBACKS.has(type)) return;
    this.withdraw(peer);
    // A fault of the network keeps no store from opening.
    if (type !== "reach") this.#settle(peer);
  }

  /** The others need not reach this peer's log, since it may not be able to win. */
  withdraw(peer: PeerId): void {
    if (this.#ends.delete(peer) && this.#awaited.size === 0) this.#onLowered();
  }

  cancel(): void {
    clearTimeout(this.#timer);
  }

  #endHeadStart(): void {
    this.#isHeadStart = false;
    this.#onLowered();
  }

  #settle(peer: PeerId): void {
    this.#awaited.delete(peer);
    if (this.#awaited.size === 0) this.#ready.resolve();
  }
}
