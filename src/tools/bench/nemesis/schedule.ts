import { invariant } from "../../../base/errors/errors.ts";
import type { Draw } from "../../testing/simulator/draw.ts";
import type { AnyCluster } from "../harness/any-cluster.ts";
import { clockOf, wait } from "../harness/clock.ts";
import { PEER_FAULTS } from "../harness/peer-faults.ts";

/** How long a fault lasts: several election timeouts, and less than the timeout of a call. */
const FAULT_MS = 1_000;
/** The time without a fault, in which the peer catches up. It varies, so that faults meet heartbeats at random. */
const REST_MS = [1_000, 1_300] as const;
const MAX_ELECTION_MS = 20_000;

/** A kind of fault, and the role of the peer that gets it. These are the parameters of a row. */
export type FaultCase = Readonly<{ fault: keyof typeof PEER_FAULTS; of: "leader" | "follower" }>;

/** A fault that has happened. Times are readings of the cluster's clock. */
export interface Episode {
  readonly faultCase: FaultCase;
  readonly peer: string;
  /** When the call that injects it was made. */
  readonly from: number;
  /** When it was undone, and the peer was up. */
  readonly to: number;
  /** When the rest after it ended. What happens until then is attributed to this fault. */
  readonly until: number;
}

export function casesOf(faults: readonly FaultCase["fault"][]): FaultCase[] {
  return faults.flatMap((fault) => {
    const roles = fault === "transfer" ? (["leader"] as const) : (["leader", "follower"] as const);
    return roles.map((of) => ({ fault, of }));
  });
}

/** Injects each fault once, in a random order, and one at a time. The cluster must not restart peers by itself. */
export async function runSchedule(
  cluster: AnyCluster,
  cases: readonly FaultCase[],
  draw: Draw,
  signal: AbortSignal,
): Promise<Episode[]> {
  const { supervisor, incidents } = cluster;
  const clock = clockOf(supervisor);
  const rest = () => wait(clock, draw.between(REST_MS), signal);
  const episodes: Episode[] = [];
  await rest();
  for (const faultCase of draw.shuffled(cases)) {
    const { fault, of } = faultCase;
    const { inject, undo } = PEER_FAULTS[fault];
    const leader = await supervisor.leader({ signal, timeoutMs: MAX_ELECTION_MS });
    const followers = supervisor.peers.filter(({ id }) => id !== leader.id);
    const [peer] = of === "leader" ? [leader] : draw.shuffled(followers);
    invariant(peer !== undefined, () => "the cluster has no follower");
    incidents.isElectionPlanned = of === "leader";
    const from = clock.now();
    try {
      await inject(supervisor, peer.id);
      if (fault !== "transfer") await wait(clock, FAULT_MS, signal);
    } finally {
      await undo?.(supervisor, peer.id);
    }
    await peer.start();
    const to = clock.now();
    // Each kind is observed for as long, however soon it is over.
    if (fault === "transfer") await wait(clock, FAULT_MS, signal);
    await rest();
    episodes.push({ faultCase, peer: peer.id, from, to, until: clock.now() });
  }
  return episodes;
}
