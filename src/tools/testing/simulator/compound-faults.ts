import type { Draw } from "./draw.ts";
import type { EventQueue } from "./event-queue.ts";
import type { Fault, Victim } from "./faults.ts";
import type { RareCrashes } from "./rare-crashes.ts";
import type { Clients } from "./sim-client.ts";
import type { SimNetwork } from "./sim-network.ts";
import type { SimPeer } from "./sim-peer.ts";

/*
 * Compound faults, whose parts rarely coincide by chance: the cluster makes progress without one peer, while clients
 * query that peer for data that only the others have.
 */

/** The parts of a world that faults act on. */
export interface FaultEnvironment {
  readonly peers: readonly SimPeer[];
  readonly network: SimNetwork;
  readonly clients: Clients;
  readonly rareCrashes: RareCrashes;
  readonly queue: EventQueue;
  readonly draw: Draw;
  readonly find: (victim: Victim) => SimPeer | undefined;
  /**
   * Calls `then` after `ms`, unless the faults of the world, or of `peer` if it is given, have become permanent by
   * then.
   */
  readonly later: (ms: number, then: () => void, peer?: SimPeer) => void;
}

/** See the fault `strand`. */
export function strand(environment: FaultEnvironment, fault: Fault<"strand">): void {
  const { peers, network, draw, find, later } = environment;
  const { victim, lateMs, muteAfterMs, pauseMs, crashes, forMs, pressMs } = fault;
  const peer = find(victim);
  if (peer === undefined) return;
  const { position } = peer;
  later(forMs, network.delayTo(position, lateMs));
  later(muteAfterMs ?? 0, () => {
    if (muteAfterMs !== undefined) {
      const others = peers.filter((other) => other !== peer);
      later(forMs, network.block(others.map((other) => [position, other.position] as const)));
    }
    if (pauseMs === 0) return;
    peer.isPaused = true;
    later(pauseMs, () => peer.resume(), peer);
  });
  const crash = () => {
    peer.downMs = draw.between([1, 20]);
    peer.kill();
  };
  for (let count = 0; count < crashes; count++) later(draw.between([0, forMs]), crash, peer);
  keepProbing(environment, position, forMs, pressMs);
}

/** See the fault `usurp`. */
export function usurp(environment: FaultEnvironment, { rival, afterMs, downMs, forMs, pressMs }: Fault<"usurp">): void {
  const { peers, network, clients, queue, find, later } = environment;
  const leader = find("leader")?.position;
  if (leader === undefined || leader === rival) return;
  clients.onlyQueriesUntil = queue.now + afterMs;
  const unblock = network.block([
    [leader, rival],
    [rival, leader],
  ]);
  later(afterMs + forMs, unblock);
  later(afterMs, () => {
    const others = peers.map(({ position }) => position).filter((position) => position !== leader);
    later(forMs, network.cut("one", [leader, ...others]));
    for (const peer of peers) {
      if (peer.position === leader || peer.position === rival) continue;
      peer.downMs = downMs;
      peer.kill();
    }
    keepProbing(environment, leader, forMs, pressMs);
  });
}

/** Clients repeatedly send a command to the leader and then probe this peer. */
function keepProbing(environment: FaultEnvironment, position: number, forMs: number, everyMs: number): void {
  const { clients, find, later } = environment;
  const leader = find("leader")?.position;
  if (leader !== undefined) clients.proposeTo(leader);
  // If this peer still considers itself leader, this makes its log diverge from the new leader's.
  if (leader !== position) clients.proposeTo(position);
  clients.probe(position);
  if (forMs > everyMs) later(everyMs, () => keepProbing(environment, position, forMs - everyMs, everyMs));
}
