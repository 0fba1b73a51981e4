import { randomUUID } from "node:crypto";
import type { PeerId } from "../../../raft/message.ts";
import { delay, performance } from "../../../timers.ts";
import type { DigestReport, DigestRequest } from "../../shared/digests.ts";

const POLL_MS = 10;
/** A mark is lost if there is no leader, or if it is replaced before the commit. So it is repeated this often. */
const MARK_EVERY_MS = 500;
/** A peer that reports nothing for this long is left out: it lags, is cut off, or hangs. */
const SILENCE_MS = 10_000;

/** How a peer's part in a comparison has ended. */
export type Digest = Extract<DigestReport, { step: "done" | "skipped" }>;

/** How a comparison reaches the peers. */
export interface ComparedPeers {
  readonly isUp: (peer: PeerId) => boolean;
  /** The request is lost if the peer has no thread. */
  readonly send: (peer: PeerId, request: DigestRequest) => void;
}

/**
 * Collects the digests of the replicas' states at one log index. All peers first confirm that they expect a mark with a
 * random token. Then the leader appends it, and each peer hashes its state as of that entry.
 */
export class Comparison {
  readonly #peers: ComparedPeers;
  readonly #token = randomUUID();
  readonly #reports = new Map<PeerId, DigestReport>();
  readonly #heardAt = new Map<PeerId, number>();

  constructor(peers: ComparedPeers) {
    this.#peers = peers;
  }

  /** Handles a peer's report. */
  take(peer: PeerId, token: string, report: DigestReport): void {
    if (token !== this.#token || hasEnded(this.#reports.get(peer))) return;
    this.#reports.set(peer, report);
    this.#heardAt.set(peer, performance.now());
  }

  /**
   * @param isForced whether to compare state machines that are not known to have canonical snapshots.
   * @throws an AbortError if the signal is aborted.
   */
  async run(ids: readonly PeerId[], isForced: boolean, signal: AbortSignal): Promise<ReadonlyMap<PeerId, Digest>> {
    const token = this.#token;
    const sendAll = (request: DigestRequest) => {
      for (const id of ids) if (this.#peers.isUp(id)) this.#peers.send(id, request);
    };
    try {
      sendAll({ step: "expect", token, isForced });
      await this.#until(ids, (id) => this.#reports.has(id), signal);
      let markAt = 0;
      const markIfDue = () => {
        const hasMark = [...this.#reports.values()].some(({ step }) => step === "hashing" || step === "done");
        if (hasMark || performance.now() < markAt) return;
        markAt = performance.now() + MARK_EVERY_MS;
        sendAll({ step: "mark", token });
      };
      await this.#until(ids, (id) => hasEnded(this.#reports.get(id)), signal, markIfDue);
      return new Map(ids.map((id) => [id, this.#reports.get(id) as Digest]));
    } finally {
      for (const id of ids) this.#peers.send(id, { step: "cancel" });
    }
  }

  /** Polls until all peers are done. One that is down or silent is skipped, which also counts as done. */
  async #until(ids: readonly PeerId[], isDone: (id: PeerId) => boolean, signal: AbortSignal, poll = () => {}) {
    const began = performance.now();
    for (;;) {
      for (const id of ids.filter((id) => !isDone(id))) {
        const skip = (reason: string) => this.#reports.set(id, { step: "skipped", reason });
        const silentMs = performance.now() - Math.max(began, this.#heardAt.get(id) ?? 0);
        if (!this.#peers.isUp(id)) skip("it is not up");
        else if (silentMs > SILENCE_MS) skip(`it has made no progress for ${SILENCE_MS} ms`);
      }
      if (ids.every(isDone)) return;
      poll();
      await delay(POLL_MS, undefined, { signal });
    }
  }
}

function hasEnded(report: DigestReport | undefined): boolean {
  return report?.step === "done" || report?.step === "skipped";
}
