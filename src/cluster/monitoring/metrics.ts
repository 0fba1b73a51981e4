import { type CallMeter, DURATION_BOUNDS, type Durations, type EventMeter, type PeerTally } from "./meter.ts";

/** The fields common to all metrics. Names and labels are valid in both Prometheus and OpenTelemetry. */
interface MetricHead {
  /** Begins with `flotilla_`. The name of a counter ends with `_total`. */
  readonly name: string;
  /** A sentence that says what the metric means. */
  readonly help: string;
  /** The unit of the values. "1" stands for a plain number. */
  readonly unit: "1" | "bytes" | "seconds";
}

/** The labels of a value, such as `{ peer: "p1" }`. */
export type MetricLabels = Readonly<Record<string, string>>;

/** A number with its labels. */
export interface MetricValue {
  readonly labels: MetricLabels;
  readonly value: number;
}

/** The distribution of a quantity. */
export interface HistogramValue {
  readonly labels: MetricLabels;
  readonly count: number;
  readonly sum: number;
  /** Cumulative: `count` is the number of values up to and including `le`. Ascending. The last `le` is Infinity. */
  readonly buckets: readonly { readonly le: number; readonly count: number }[];
}

/**
 * A metric as plain data. A counter starts at 0 with the supervisor and never decreases. A gauge is a current value. An
 * enumeration such as `flotilla_peer_role` is one gauge per name: 1 for the current state and 0 for the others.
 */
export type Metric =
  | (MetricHead & { readonly kind: "counter" | "gauge"; readonly values: readonly MetricValue[] })
  | (MetricHead & { readonly kind: "histogram"; readonly values: readonly HistogramValue[] });

/** What the metrics of an app's thread are computed from. */
export interface AppMetricSources {
  readonly calls: CallMeter;
  readonly events: EventMeter;
  readonly waitingCalls: number;
  readonly waitingBytes: number;
}

/** The metrics that the app's thread counts: events and calls. */
export function appMetrics(sources: AppMetricSources): Metric[] {
  return [...eventMetrics(sources), ...callMetrics(sources)];
}

export function eventMetrics({ events }: AppMetricSources): Metric[] {
  const tallies = [...events.tallies()];
  const each = (value: (tally: PeerTally) => number) =>
    tallies.map(([peer, tally]) => ({ labels: { peer }, value: value(tally) }));
  const split = (label: string, parts: Readonly<Record<string, (tally: PeerTally) => number>>) =>
    tallies.flatMap(([peer, tally]) =>
      Object.entries(parts).map(([part, value]) => ({ labels: { peer, [label]: part }, value: value(tally) })),
    );
  return [
    counter("flotilla_elections_total", "Leader elections that this process observed.", [
      { labels: {}, value: events.elections },
    ]),
    counter("flotilla_leadership_transfers_total", "Times a leader handed over to another voter.", [
      { labels: {}, value: events.transfers },
    ]),
    counter(
      "flotilla_repairs_total",
      "Replacements of damaged peers that were started, are done, or have failed.",
      Object.entries(events.repairs).map(([stage, value]) => ({ labels: { stage }, value })),
    ),
    counter(
      "flotilla_membership_changes_total",
      "Peers that were added as learners, promoted to voters, or removed.",
      Object.entries(events.changes).map(([change, value]) => ({ labels: { change }, value })),
    ),
    counter(
      "flotilla_crashes_total",
      "Times the peer's thread exited, through crash() or for another reason.",
      split("requested", { true: (tally) => tally.requestedCrashes, false: (tally) => tally.crashes }),
    ),
    counter(
      "flotilla_restarts_total",
      "Times the restart policy restarted the peer.",
      each(({ restarts }) => restarts),
    ),
    counter(
      "flotilla_given_up_total",
      "Times the peer was marked as failed.",
      each(({ givenUp }) => givenUp),
    ),
    counter(
      "flotilla_snapshots_total",
      "Snapshots that the peer took, or installed from its leader.",
      split("source", {
        taken: ({ snapshotsTaken }) => snapshotsTaken,
        installed: ({ snapshotsInstalled }) => snapshotsInstalled,
      }),
    ),
    counter(
      "flotilla_snapshot_failures_total",
      "Snapshots that the peer's state machine failed to produce.",
      each(({ snapshotFailures }) => snapshotFailures),
    ),
    gauge(
      "flotilla_snapshot_bytes",
      "The size of the peer's latest snapshot since the start; 0 when there was none, or the saved state stands for it.",
      each(({ snapshotBytes }) => snapshotBytes),
      "bytes",
    ),
    counter(
      "flotilla_scrub_checks_total",
      "Checks of the peer's store and comparisons of its state, by outcome.",
      tallies.flatMap(([peer, { scrubs }]) =>
        Object.entries(scrubs).map(([outcome, value]) => ({ labels: { peer, outcome }, value })),
      ),
    ),
    counter("flotilla_events_dropped_total", "Events that readers of events() did not read in time.", [
      { labels: {}, value: events.dropped },
    ]),
  ];
}

export function callMetrics({ calls, waitingCalls, waitingBytes }: AppMetricSources): Metric[] {
  const outcomes = (kind: "propose" | "query") =>
    Object.entries(calls.counts(kind)).map(([outcome, value]) => ({ labels: { outcome }, value }));
  return [
    counter("flotilla_proposals_total", "Commands that this process proposed, by outcome.", outcomes("propose")),
    counter("flotilla_queries_total", "Queries that this process issued, by outcome.", outcomes("query")),
    gauge("flotilla_waiting_calls", "Commands and queries in flight.", [{ labels: {}, value: waitingCalls }]),
    gauge(
      "flotilla_waiting_bytes",
      "Bytes of the commands and queries in flight; see maxPendingBytes.",
      [{ labels: {}, value: waitingBytes }],
      "bytes",
    ),
    {
      name: "flotilla_propose_duration_seconds",
      kind: "histogram",
      unit: "seconds",
      help: "From propose() to the acknowledgement, of commands since metrics() was first called.",
      values: [histogram(calls.durations())],
    },
  ];
}

function histogram({ counts, sum }: Durations): HistogramValue {
  let count = 0;
  const buckets = counts.map((inBucket, at) => {
    count += inBucket;
    return { le: DURATION_BOUNDS[at] ?? Number.POSITIVE_INFINITY, count };
  });
  return { labels: {}, count, sum, buckets };
}

export function gauge(
  name: string,
  help: string,
  values: readonly MetricValue[],
  unit: MetricHead["unit"] = "1",
): Metric {
  return { name, kind: "gauge", unit, help, values };
}

export function counter(
  name: string,
  help: string,
  values: readonly MetricValue[],
  unit: MetricHead["unit"] = "1",
): Metric {
  return { name, kind: "counter", unit, help, values };
}
