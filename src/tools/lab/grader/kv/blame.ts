import { MAX_MS_PER_COMMAND } from "../../scenarios/kv-scenarios.ts";
import type { LabEvent } from "../events.ts";
import { Failure } from "../failure.ts";
import type { Network } from "../network.ts";
import type { Sandbox } from "../sandbox.ts";
import { AGREEMENT, diagnose, ELECTION } from "../stall.ts";
import { HOP_MS } from "./clerks.ts";
import { failureOf, type Operation } from "./operation.ts";
import { RULES } from "./rules.ts";
import { handledOf } from "./stalled.ts";

// Whether a lack of progress is the fault of the student's Raft. Its other faults break a check of lab 3.

const PROMPT = "The lab: a leader sends a new entry at once, and applies it as soon as it is committed";
/** A Raft that needs longer to elect a leader or to commit a command has stalled. */
const STALLED_MS = 3_000;
/** Fewer commands may all be slow because of the network. */
const MIN_SAMPLES = 30;

/** A failure if Raft has no lasting leader, or that leader does not commit, or always too late for a handler's timeout. */
export function stalledRaft(sandbox: Sandbox, network: Network, operation?: Operation): Failure | undefined {
  const { now } = sandbox;
  const events = sandbox.events.filter(({ kind }) => kind !== "service");
  const peers = Array.from({ length: sandbox.peers }, (_, peer) => peer);
  const isConnected = (peer: number) =>
    2 * peers.filter((other) => network.connects(peer, other)).length > peers.length;
  const elected = events
    .filter((event) => event.kind === "state")
    .findLast(({ peer, isLeader }) => isLeader && isConnected(peer) && sandbox.stateOf(peer).isLeader);
  const failure = (headline: string, general: string, peer?: number) => {
    const states = peers.map((one) => ({ isConnected: isConnected(one), applied: sandbox.appliedBy(one).length }));
    const { rule = general, lines } = diagnose({ events, since: Math.max(0, now - 10_000), now, peers: states });
    return new Failure([`An operation did not end, since ${headline}.`, ...lines].join("\n"), { rule, peer });
  };
  if (elected === undefined || now - elected.at < STALLED_MS) {
    const isApplying = events.some(({ kind, at }) => kind === "apply" && now - at < STALLED_MS);
    return isApplying ? undefined : failure("Raft has no lasting leader", ELECTION);
  }
  const { peer, term } = elected;
  const latencies = latenciesOf(events).sort((one, other) => one - other);
  const [leastMs = 0] = latencies;
  const isTooLate = operation === undefined || handledOf(sandbox, operation).every(({ ms }) => ms < leastMs);
  if (latencies.length >= MIN_SAMPLES && leastMs > MAX_MS_PER_COMMAND && isTooLate) {
    return failure(`Raft always takes ${Math.floor(leastMs)} ms or more from start() to apply()`, PROMPT, peer);
  }
  const started = events
    .filter((event) => event.kind === "start")
    .findLast((one) => one.term === term && now - one.at >= STALLED_MS);
  if (started === undefined || started.index <= sandbox.appliedBy(peer).length) return undefined;
  return failure(
    `the leader, peer ${peer}, has not applied index ${started.index}, which its start() returned`,
    AGREEMENT,
    peer,
  );
}

/** The failure for operations that are too slow. It is Raft's only if a service that adds no delay would be too slow as well. */
export function blameSlowness({ events }: Sandbox, headline: string, last: readonly Operation[]): Failure {
  const latencies = latenciesOf(events);
  const meanMs = latencies.reduce((sum, ms) => sum + ms, 0) / Math.max(1, latencies.length);
  const took = `Raft takes ${meanMs.toFixed(1)} ms from start() to apply()`;
  // A clerk's request and its reply take up to three hops.
  if (meanMs + 3 * HOP_MS > MAX_MS_PER_COMMAND) return new Failure(`${headline}\n${took}.`, { rule: PROMPT });
  return failureOf(RULES.speed, [headline, `${took}, which is within the limit. The service adds the rest.`], last);
}

/** The milliseconds from each `start` to the apply of its index on that peer. */
function latenciesOf(events: readonly LabEvent[]): number[] {
  const startedAt = new Map<string, number>();
  return events.flatMap((event) => {
    if (event.kind === "start") startedAt.set(`${event.peer} ${event.index}`, event.at);
    const at = event.kind === "apply" ? startedAt.get(`${event.peer} ${event.index}`) : undefined;
    return at === undefined ? [] : [event.at - at];
  });
}
