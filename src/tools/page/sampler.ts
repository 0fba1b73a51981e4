import { createHistogram } from "node:perf_hooks";
import type { LinkStatus } from "../../actors/app/link-status.ts";
import { Supervisor } from "../../actors/app/supervisor.ts";
import { sum } from "../../base/quantiles.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import type { MessageType } from "../../raft/message.ts";
import { FLOWS } from "./flows.ts";
import type { Flow, Frame, LinkFrame } from "./frame.ts";

/**
 * The window of rates and latencies, in milliseconds. A shorter one has too few samples for a p99, and turns a single
 * command into several a second.
 */
const WINDOW_MS = 1_000;

/** The counters of a cluster at one time. */
interface Reading {
  readonly at: number;
  /** The highest so far. A peer that restarts learns its commit index anew, which commits nothing. */
  readonly commitIndex: number;
  /** By the names of their two ends. */
  readonly links: ReadonlyMap<string, LinkStatus>;
}

/** Samples a supervisor into frames, until it is disposed of. */
export class Sampler implements Disposable {
  readonly #supervisor: Supervisor;
  readonly #now: () => number;
  /** The latest reading that is a whole window old, if there is one, and all later ones. */
  #readings: readonly Reading[] = [];
  /** The durations of the commands since `#measuredAt`, in microseconds. The metrics' buckets are too coarse. */
  readonly #durations = createHistogram();
  readonly #unwatch: () => void;
  #measuredAt = Number.NEGATIVE_INFINITY;
  #latency: Frame["latency"];
  #elections = 0;

  /** @param now the clock of the frames, in milliseconds. */
  constructor(supervisor: Supervisor, now = monotonicNow) {
    this.#supervisor = supervisor;
    this.#now = now;
    this.#unwatch = Supervisor.callMeter(supervisor).watch((ms) => this.#durations.record(Math.ceil(ms * 1_000) || 1));
  }

  /** @param news what happened since the previous frame. @throws RaftError `ERR_STOPPED` */
  async sample(news: Pick<Frame, "moments" | "flights" | "repairing">): Promise<Frame> {
    if (this.#now() - this.#measuredAt >= WINDOW_MS) await this.#measure();
    // The browser replays the steps after this time on top of the statuses, so nothing slow may come in between.
    const at = this.#now();
    const peers = await Promise.all(this.#supervisor.peers.map((peer) => peer.status()));
    const previous = this.#readings.at(-1);
    const commitIndex = Math.max(previous?.commitIndex ?? 0, ...peers.map((peer) => peer.commitIndex));
    const links = new Map(this.#supervisor.links().map((link) => [`${link.from} ${link.to}`, link]));
    const begin = this.#readings.findLastIndex((reading) => at - reading.at >= WINDOW_MS);
    this.#readings = [...this.#readings.slice(Math.max(0, begin)), { at, commitIndex, links }];
    const oldest = this.#readings[0] as Reading;
    const perSecond = (count: number) => Math.round((count * 1_000) / Math.max(WINDOW_MS, at - oldest.at));
    const linkFrames = [...links].map(([name, link]): LinkFrame => {
      const before = oldest.links.get(name);
      return {
        from: link.from,
        to: link.to,
        fault: link.fault,
        flows: flowsSince((previous ?? oldest).links.get(name), link),
        perSecond: perSecond(sum(Object.values(flowsSince(before, link)))),
        lostPerSecond: perSecond(link.lost - (before?.lost ?? 0)),
      };
    });
    return {
      at,
      peers,
      commits: begin === -1 ? undefined : perSecond(commitIndex - oldest.commitIndex),
      latency: this.#latency,
      elections: this.#elections,
      ...news,
      debugStates: [...this.#supervisor.debugStates].filter(([id]) => peers.some((peer) => peer.id === id)),
      links: linkFrames.filter((link) => link.perSecond > 0 || link.lostPerSecond > 0 || link.fault !== "none"),
    };
  }

  [Symbol.dispose](): void {
    this.#unwatch();
  }

  async #measure(): Promise<void> {
    this.#measuredAt = this.#now();
    const msAt = (percent: number) => this.#durations.percentile(percent) / 1_000;
    this.#latency = this.#durations.count === 0 ? undefined : { p50: msAt(50), p99: msAt(99) };
    this.#durations.reset();
    const elections = (await this.#supervisor.metrics()).find(({ name }) => name === "flotilla_elections_total");
    if (elections?.kind === "counter") this.#elections = elections.values[0]?.value ?? 0;
  }
}

function flowsSince(before: LinkStatus | undefined, { byType }: LinkStatus): LinkFrame["flows"] {
  const flows: Partial<Record<Flow, number>> = {};
  for (const [type, count] of Object.entries(byType) as [MessageType, number][]) {
    const more = count - (before?.byType[type] ?? 0);
    if (more > 0) flows[FLOWS[type]] = (flows[FLOWS[type]] ?? 0) + more;
  }
  return flows;
}
