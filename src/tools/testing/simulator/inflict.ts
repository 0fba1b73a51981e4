import { isMajorityOf } from "../reference/configuration.ts";
import { type FaultEnvironment, strand, usurp } from "./compound-faults.ts";
import type { Fault, PlannedFault, Victim } from "./faults.ts";
import type { Operator } from "./operator.ts";
import type { SimPeer } from "./sim-peer.ts";

/** How long a crash waits for the victim to pass its point before it is cancelled. */
export const MAX_WAIT_MS = 8_000;
/** The points that a peer passes when it takes a snapshot. */
const SNAPSHOT_POINTS = /freeze|chunk|snapshot|compaction/;

type Operated = FaultEnvironment & { readonly operator: Operator };

/** Injects a fault into a world. Faults with a duration end automatically. */
export function inflict(environment: Operated, fault: PlannedFault): void {
  const { network, clients, operator, rareCrashes: ambush, find, later } = environment;
  if ("victims" in fault) {
    // A peer may have been drawn twice, or both by its number and as the leader.
    for (const peer of new Set(fault.victims.map(find))) {
      if (peer !== undefined) inflictOnEach(environment, peer, fault);
    }
    return;
  }
  switch (fault.kind) {
    case "cut":
      later(fault.forMs, network.cut(fault.shape, fault.order));
      return;
    case "storm":
      later(fault.forMs, network.storm(fault));
      return;
    case "strand":
      strand(environment, fault);
      return;
    case "usurp":
      usurp(environment, fault);
      return;
    case "change":
      operator.change(environment, fault);
      return;
    case "transfer":
      operator.transfer(environment, fault);
      return;
    case "ambush":
      ambush.activate(fault.chance);
      later(fault.forMs, () => ambush.deactivate());
      return;
    case "burst":
      clients.sendUnrecorded(fault.commands, fault.bytes, fault.together);
      return;
    case "giant":
      clients.sendUnrecorded(1, fault.bytes, true);
      return;
    default: {
      const peer = find(fault.victim);
      if (peer !== undefined) inflictOnOne(environment, peer, fault);
    }
  }
}

type FaultOfSeveral = Extract<PlannedFault, { readonly victims: readonly Victim[] }>;

function inflictOnEach({ later }: FaultEnvironment, peer: SimPeer, fault: FaultOfSeveral): void {
  switch (fault.kind) {
    case "crash":
      crash(peer, fault);
      if (fault.point !== "idle") later(MAX_WAIT_MS, () => peer.disarm(), peer);
      return;
    case "clock":
      peer.clock.jump(fault.jumpMs);
      if (peer.process !== undefined) peer.notify(peer.process);
      return;
    case "pause":
      peer.isPaused = true;
      later(fault.forMs, () => peer.resume(), peer);
      return;
    case "stall":
      peer.stalls.set(fault.having, fault.forMs);
      return;
    case "slow machine":
      Object.assign(peer, { applyMs: fault.applyMs, restoreMs: fault.forMs / 2 });
      later(fault.forMs, () => Object.assign(peer, { applyMs: 0, restoreMs: 0 }), peer);
      return;
    default:
      fault satisfies never;
  }
}

type FaultOfOne = Exclude<Extract<PlannedFault, { readonly victim: Victim }>, Fault<"strand">>;

function inflictOnOne(environment: Operated, peer: SimPeer, fault: FaultOfOne): void {
  const { later } = environment;
  switch (fault.kind) {
    case "wall":
      peer.clock.jumpWall(fault.jumpMs);
      return;
    case "slow disk":
      peer.slowMs = fault.saveMs;
      later(fault.forMs, () => Object.assign(peer, { slowMs: 0 }), peer);
      return;
    case "full disk":
      peer.isFull = true;
      later(fault.forMs, () => Object.assign(peer, { isFull: false }), peer);
      return;
    case "failing disk":
      peer.failing = fault;
      return;
    case "flipped bit":
      if (mayDamage(environment, peer) && peer.flipBit(fault.table, fault.place) && fault.isStarted) peer.kill();
      return;
    case "lost disk":
      if (mayDamage(environment, peer)) peer.loseDisk(fault.downMs);
      return;
    case "snapshot":
      peer.process?.driver.requestSnapshot();
      return;
    default:
      fault satisfies never;
  }
}

/** Whether the peer's disk may be damaged. A majority of each configuration must keep what it has saved. */
function mayDamage({ peers, operator }: Operated, peer: SimPeer): boolean {
  const sound = peers.filter((other) => other !== peer && !other.isDamaged).map(({ id }) => id);
  return operator.configurations.every((configuration) => isMajorityOf(configuration, sound));
}

function crash(peer: SimPeer, { point, role, skip, downMs, lingerMs, newsLateMs }: Fault<"crash">): void {
  Object.assign(peer, { downMs, newsLateMs });
  if (point === "idle") {
    peer.kill(lingerMs);
    return;
  }
  peer.arm({ point, role, skip });
  // The peer passes such a point only when it restarts.
  if (point.endsWith("opening")) peer.kill();
  if (SNAPSHOT_POINTS.test(point)) peer.process?.driver.requestSnapshot();
}
