import type { LinkStatus } from "../../actors/app/link-status.ts";
import type { Supervisor } from "../../actors/app/supervisor.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import type { HistogramValue } from "../../cluster/monitoring/metrics.ts";
import type { MessageType } from "../../raft/message.ts";
import { FLOWS } from "./flows.ts";
import type { Flow, Frame, LinkFrame } from "./frame.ts";
import { quantile } from "./quantile.ts";

/** The window over which latencies are aggregated, in milliseconds. A shorter one has too few samples for a p99. */
const LATENCY_MS = 1_000;

/** Samples a supervisor into frames. Each frame describes what has changed since the previous one. */
export class Sampler {
  readonly #supervisor: Supervisor;
  #before: { readonly at: number; readonly commitIndex: number; readonly links: readonly LinkStatus[] };
  #durations: { readonly at: number; readonly values: HistogramValue | undefined } | undefined;
  #latency: Frame["latency"];
  #elections = 0;

  constructor(supervisor: Supervisor) {
    this.#supervisor = supervisor;
    this.#before = { at: monotonicNow(), commitIndex: Number.POSITIVE_INFINITY, links: supervisor.links() };
  }

  /** @param news what happened since the previous frame. @throws RaftError `ERR_STOPPED` */
  async sample(news: Pick<Frame, "moments" | "flights" | "repairing">): Promise<Frame> {
    const began = monotonicNow();
    if (this.#durations === undefined || began - this.#durations.at >= LATENCY_MS) await this.#measure(began);
    // The browser replays the steps after this time on top of the statuses, so nothing slow may come in between.
    const at = monotonicNow();
    const peers = await Promise.all(this.#supervisor.peers.map((peer) => peer.status()));
    const commitIndex = Math.max(...peers.map((peer) => peer.commitIndex));
    const links = this.#supervisor.links();
    const before = this.#before;
    this.#before = { at, commitIndex, links };
    const commits = (Math.max(0, commitIndex - before.commitIndex) / Math.max(1, at - before.at)) * 1_000;
    const earlier = new Map(before.links.map((link) => [`${link.from} ${link.to}`, link]));
    return {
      at,
      peers,
      commits: Math.round(commits),
      latency: this.#latency,
      elections: this.#elections,
      ...news,
      debugStates: [...this.#supervisor.debugStates].filter(([id]) => peers.some((peer) => peer.id === id)),
      links: links.map((link) => linkFrame(link, earlier.get(`${link.from} ${link.to}`))).filter(isOfInterest),
    };
  }

  async #measure(at: number): Promise<void> {
    const metrics = await this.#supervisor.metrics();
    const before = this.#durations?.values;
    let values: HistogramValue | undefined;
    for (const metric of metrics) {
      if (metric.kind === "histogram") {
        if (metric.name === "flotilla_propose_duration_seconds") [values] = metric.values;
      } else if (metric.name === "flotilla_elections_total") {
        this.#elections = metric.values[0]?.value ?? 0;
      }
    }
    this.#durations = { at, values };
    const [p50, p99] = [quantile(values, before, 0.5), quantile(values, before, 0.99)];
    this.#latency = p50 === undefined || p99 === undefined ? undefined : { p50: p50 * 1_000, p99: p99 * 1_000 };
  }
}

function linkFrame({ from, to, fault, lost, byType }: LinkStatus, before: LinkStatus | undefined): LinkFrame {
  const flows: Partial<Record<Flow, number>> = {};
  for (const [type, count] of Object.entries(byType) as [MessageType, number][]) {
    const more = count - (before?.byType[type] ?? 0);
    if (more > 0) flows[FLOWS[type]] = (flows[FLOWS[type]] ?? 0) + more;
  }
  return { from, to, fault, flows, lost: lost - (before?.lost ?? 0) };
}

function isOfInterest({ flows, lost, fault }: LinkFrame): boolean {
  return lost > 0 || fault !== "none" || Object.keys(flows).length > 0;
}
