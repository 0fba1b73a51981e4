import {
  type AppMetricSources,
  callMetrics,
  counter,
  eventMetrics,
  gauge,
  type Metric,
} from "../../cluster/monitoring/metrics.ts";
import type { PeerId } from "../../raft/message.ts";
import { type PeerStatus, ROLES, STATES } from "../shared/status-table.ts";
import type { Counters } from "../transport/network.ts";

/** What all metrics of a cluster are computed from. */
export interface MetricSources extends AppMetricSources {
  readonly statuses: readonly PeerStatus[];
  readonly network: Counters;
}

/** The gauges that are a number in a peer's status: the field, the metric's name, its description, and its unit. */
const GAUGES = [
  ["currentTerm", "flotilla_peer_current_term", "The latest term the peer has seen."],
  ["commitIndex", "flotilla_peer_commit_index", "The last entry the peer knows to be committed."],
  ["lastApplied", "flotilla_peer_last_applied", "The last entry the peer has applied."],
  ["firstIndex", "flotilla_peer_first_index", "The first entry in the peer's log."],
  ["lastIndex", "flotilla_peer_last_index", "The last entry in the peer's log."],
  ["snapshotIndex", "flotilla_peer_snapshot_index", "The last entry that the peer's snapshot covers."],
  ["incarnation", "flotilla_peer_incarnation", "How many times the peer's store was opened."],
  ["logBytes", "flotilla_peer_log_bytes", "The size of the peer's log, encoded.", "bytes"],
] as const;

export function collectMetrics(sources: MetricSources): Metric[] {
  return [...peerMetrics(sources), ...eventMetrics(sources), ...networkMetrics(sources), ...callMetrics(sources)];
}

function peerMetrics({ statuses }: MetricSources): Metric[] {
  const each = (value: (status: PeerStatus) => number) =>
    statuses.map((status) => ({ labels: { peer: status.id }, value: value(status) }));
  const oneOf = <Name extends string>(label: string, names: readonly Name[], of: (status: PeerStatus) => Name) =>
    statuses.flatMap((status) =>
      names.map((name) => ({ labels: { peer: status.id, [label]: name }, value: of(status) === name ? 1 : 0 })),
    );
  return [
    gauge(
      "flotilla_peer_state",
      "The state of the peer's thread.",
      oneOf("state", STATES, ({ state }) => state),
    ),
    gauge(
      "flotilla_peer_role",
      "The peer's role in its current term.",
      oneOf("role", ROLES, ({ role }) => role),
    ),
    gauge(
      "flotilla_peer_learner",
      "1 if the peer is a learner, and 0 if it is a voter.",
      each(({ isLearner }) => (isLearner ? 1 : 0)),
    ),
    ...GAUGES.map(([field, name, help, unit]) =>
      gauge(
        name,
        help,
        each((status) => status[field]),
        unit,
      ),
    ),
  ];
}

function networkMetrics({ network }: MetricSources): Metric[] {
  const peers = Object.entries(network.byPeer) as [PeerId, Counters["byPeer"][PeerId]][];
  const each = (value: (counters: Counters["byPeer"][PeerId]) => number) =>
    peers.map(([peer, counters]) => ({ labels: { peer }, value: value(counters) }));
  return [
    counter(
      "flotilla_network_requests_total",
      "Requests the peer sent, delivered or not.",
      each(({ rpcs }) => rpcs),
    ),
    counter(
      "flotilla_network_received_total",
      "Requests that were delivered to the peer.",
      each(({ received }) => received),
    ),
    counter(
      "flotilla_network_bytes_total",
      "Bytes of the requests the peer sent, and of its replies that were delivered.",
      each(({ bytes }) => bytes),
      "bytes",
    ),
    counter(
      "flotilla_network_messages_total",
      "Messages between peers by type: requests sent, replies delivered.",
      Object.entries(network.byType).map(([type, value]) => ({ labels: { type }, value })),
    ),
  ];
}
