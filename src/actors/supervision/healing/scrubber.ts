import { errorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { type Backoff, backoff } from "../../../base/time/backoff.ts";
import type { EventData, ScrubData } from "../../../cluster/monitoring/cluster-event.ts";
import type { ScrubFinding } from "../../../cluster/monitoring/scrub-report.ts";
import type { ScrubSettings } from "../../../cluster/options/settings.ts";
import type { PeerId } from "../../../raft/message.ts";
import { markDiverged } from "../../../storage/files/divergence.ts";
import { clearTimeout, delay, performance, setTimeout } from "../../../timers.ts";
import type { DigestReport } from "../../shared/digests.ts";
import type { PeerLifecycle } from "../peers/peer-lifecycle.ts";
import { Comparison } from "./comparison.ts";
import { findDamage } from "./find-damage.ts";
import { type Judged, judge, skipped } from "./verdict.ts";

/** The first pass begins no later than this, so that an app that restarts often is scrubbed too. */
const FIRST_PASS_MS = 60_000;
/** The delays before the attempts of `checkSoon`. The first leaves the CPU to the calls that have waited for the start. */
const CHECK_SOON_MS: Backoff = [1_000, FIRST_PASS_MS];
const STARTING_POLL_MS = 20;

/** The cluster as a {@link Scrubber} sees it. The members may change between any two calls. */
export interface ScrubberOptions {
  /** If false, there are passes only on request. */
  readonly settings: ScrubSettings | false;
  readonly peers: () => ReadonlyMap<
    PeerId,
    Pick<PeerLifecycle, "epoch" | "path" | "isUp" | "isStarting" | "start" | "fail" | "ask">
  >;
  readonly voters: () => readonly PeerId[];
  /** Stops a peer, unless the quorum depends on it; see `Leadership.endIfSpare`. @returns whether it did. */
  readonly stopIfSpare: (id: PeerId) => Promise<boolean>;
  readonly emit: (event: EventData) => void;
}

type Finding = Omit<ScrubFinding, "check">;

/**
 * Checks the stores against their checksums, one at a time, and then compares the replicas' states. A peer that fails
 * either check is stopped and marked as failed, unless the quorum depends on it. Passes never overlap.
 */
export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #abort = new AbortController();
  /** Resolves when the last requested pass or check has ended. */
  #idle: Promise<unknown> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;
  /** The peers that have failed a check, and were left running. */
  readonly #faulty = { store: new Set<PeerId>(), state: new Set<PeerId>() };
  #comparison: Comparison | undefined;

  constructor(options: ScrubberOptions) {
    this.#options = options;
  }

  /** Begins to scrub in the background, if the settings say so. */
  start(): void {
    const { settings } = this.#options;
    if (settings !== false) this.#schedule(Math.min(settings.everyMs, FIRST_PASS_MS), settings.everyMs);
  }

  /** Aborts all passes. Resolves when the process that reads a store has ended. */
  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#abort.abort();
    await this.#idle;
  }

  /** Runs a pass after the one in progress. @throws RaftError `ERR_STOPPED` if `stop` is called first. */
  scrub(): Promise<ScrubData> {
    return this.#enqueue(() => this.#pass()).catch((error: unknown) => {
      throw this.#abort.signal.aborted ? new RaftError("ERR_STOPPED", "the supervisor was stopped") : error;
    });
  }

  /**
   * Checks one store in the background as a pass does, whatever the settings are. While its peer is not up, or the
   * store cannot be read, it tries again.
   */
  checkSoon(id: PeerId): void {
    const { peers } = this.#options;
    const { signal } = this.#abort;
    const check = async () => this.#report("store", await this.#checkStore(id));
    const untilChecked = async () => {
      for (let attempt = 0; peers().has(id); attempt++) {
        await delay(backoff(CHECK_SOON_MS, attempt), undefined, { signal });
        if (peers().get(id)?.isUp && (await this.#enqueue(check)).outcome !== "skipped") return;
      }
    };
    // The finding is reported as an event.
    untilChecked().catch(() => {});
  }

  /** Compares the replicas' states once in the background, as a pass does, when no peer is starting any more. */
  compareSoon(): void {
    const { signal } = this.#abort;
    const compare = async () => {
      const isStarting = () => [...this.#options.peers().values()].some((peer) => peer.isStarting);
      for (const until = performance.now() + FIRST_PASS_MS; isStarting() && performance.now() < until;) {
        await delay(STARTING_POLL_MS, undefined, { signal });
      }
      await this.#enqueue(() => this.#checkStates());
    };
    // The findings are reported as events.
    compare().catch(() => {});
  }

  /** Repeats the failed checks when a peer has restarted or left, since that may have removed their cause. */
  recheck(id: PeerId): void {
    if (this.#faulty.store.has(id)) this.checkSoon(id);
    if (this.#faulty.state.has(id)) this.compareSoon();
  }

  /** Handles a peer's report about its digest. */
  take(peer: PeerId, token: string, report: DigestReport): void {
    this.#comparison?.take(peer, token, report);
  }

  #schedule(delayMs: number, everyMs: number): void {
    if (this.#abort.signal.aborted) return;
    const next = () => this.#schedule(everyMs, everyMs);
    // The findings are reported as events.
    this.#timer = setTimeout(() => this.scrub().then(next, next), delayMs);
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#idle.then(work);
    this.#idle = result.catch(() => {});
    return result;
  }

  /** Emits a finding, and marks its peer as failed if it was stopped. */
  #report(check: ScrubFinding["check"], { error, ...finding }: Finding): ScrubData["findings"][number] {
    const data = { ...finding, check, error: error && errorData(error, "ERR_STORAGE_FAILED") };
    if (finding.outcome !== "skipped") {
      if (error && !finding.isStopped) this.#faulty[check].add(finding.peer);
      else this.#faulty[check].delete(finding.peer);
    }
    this.#options.emit({ type: "scrub", ...data });
    if (finding.isStopped && error !== undefined) this.#options.peers().get(finding.peer)?.fail(error);
    return data;
  }

  async #pass(): Promise<ScrubData> {
    const findings: ScrubData["findings"][number][] = [];
    for (const id of [...this.#options.peers().keys()])
      findings.push(this.#report("store", await this.#checkStore(id)));
    const { index, findings: ofStates } = await this.#checkStates();
    findings.push(...ofStates);
    const isSound = findings.every(({ outcome }) => outcome === "sound" || outcome === "skipped");
    return { isSound, index, findings };
  }

  async #checkStates(): Promise<Omit<ScrubData, "isSound">> {
    const { index, judged } = await this.#compare();
    const findings: ScrubData["findings"][number][] = [];
    for (const one of judged)
      findings.push(this.#report("state", { ...one, isStopped: await this.#stopIfDiverged(one) }));
    return { index, findings };
  }

  /**
   * A store that is written to while it is read can seem damaged. So damage counts only if a second reading finds it
   * too, and ends the peer only if a third does, after the peer has closed the store.
   */
  async #checkStore(id: PeerId): Promise<Finding> {
    const { signal } = this.#abort;
    const peer = this.#options.peers().get(id);
    let isStopped = false;
    let damage: RaftError | undefined;
    try {
      if (!peer?.isUp) throw new RaftError("ERR_PEER_DOWN", `the store of ${id} was not checked: it is not up`);
      const read = () => findDamage(id, peer.path, signal);
      damage = (await read()) && (await read());
      if (this.#options.peers().get(id) !== peer) throw new RaftError("ERR_UNKNOWN_PEER", `${id} was removed`);
      if (damage !== undefined && peer.isUp && (await this.#options.stopIfSpare(id))) {
        const { epoch } = peer;
        try {
          damage = await read();
          isStopped = damage !== undefined;
        } finally {
          // A failed start is reported as an event. A peer that the app has stopped meanwhile stays down.
          if (!isStopped && !signal.aborted && peer.epoch === epoch) await peer.start().catch(() => {});
        }
      }
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof RaftError)) throw error;
      if (damage === undefined || error.code === "ERR_UNKNOWN_PEER") {
        return { peer: id, outcome: "skipped", isStopped, error };
      }
    }
    return { peer: id, outcome: damage === undefined ? "sound" : "damaged", isStopped, error: damage };
  }

  async #compare(): Promise<ReturnType<typeof judge>> {
    const { settings, peers, voters } = this.#options;
    const compare = settings === false ? undefined : settings.compare;
    const ids = [...peers().keys()];
    if (compare === false) return { index: undefined, judged: ids.map((id) => skipped(id, "`compare` is false")) };
    this.#comparison = new Comparison({
      isUp: (id) => peers().get(id)?.isUp === true,
      send: (id, request) => peers().get(id)?.ask(request),
    });
    return judge(await this.#comparison.run(ids, compare === true, this.#abort.signal), voters());
  }

  /** @returns whether the peer was stopped. */
  async #stopIfDiverged({ peer: id, outcome, error }: Judged): Promise<boolean> {
    const peer = this.#options.peers().get(id);
    if (outcome !== "diverged" || peer === undefined) return false;
    // A thread that cannot be terminated is reported as `wedged`, and serves nothing either.
    const isStopped = await this.#options.stopIfSpare(id).catch(() => true);
    // Without the marker, the first pass after the next start finds the divergence again.
    if (isStopped) await markDiverged(peer.path, error?.message ?? "").catch(() => {});
    return isStopped;
  }
}
