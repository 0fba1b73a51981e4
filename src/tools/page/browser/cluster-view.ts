import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { TraceStep } from "../../../cluster/monitoring/trace.ts";
import type { Moment, PlainEvent } from "../frame.ts";

/** A peer as the page shows it. Only a simulation reports a hang, which may overlap with a pause. */
export type ShownPeer = PeerStatus & { readonly isHanging?: boolean };

/** The status of a peer that has not started yet. */
export function blankPeer(id: string): PeerStatus {
  return {
    id,
    state: "down",
    isLearner: false,
    role: "follower",
    currentTerm: 0,
    votedFor: undefined,
    leader: undefined,
    commitIndex: 0,
    lastApplied: 0,
    firstIndex: 1,
    lastIndex: 0,
    snapshotIndex: 0,
    logBytes: 0,
    incarnation: 0,
  };
}

/** The status of a peer after a moment. */
export function after(peer: ShownPeer, moment: Moment): ShownPeer {
  if (moment.peer !== peer.id) return peer;
  return "step" in moment ? afterStep(peer, moment.step) : afterEvent(peer, moment.event);
}

function afterStep(peer: PeerStatus, step: TraceStep): PeerStatus {
  switch (step.kind) {
    case "start": {
      const { currentTerm, votedFor, firstIndex, lastIndex, snapshotIndex } = step;
      const log = { firstIndex, lastIndex, snapshotIndex, commitIndex: snapshotIndex, lastApplied: snapshotIndex };
      return { ...peer, ...log, state: "up", role: "follower", leader: undefined, currentTerm, votedFor };
    }
    case "role": {
      const { role, currentTerm } = step;
      const isNewTerm = currentTerm !== peer.currentTerm;
      const leader = role === "leader" ? peer.id : isNewTerm || role !== "follower" ? undefined : peer.leader;
      return { ...peer, role, currentTerm, leader, votedFor: isNewTerm ? undefined : peer.votedFor };
    }
    case "vote":
      return { ...peer, votedFor: step.votedFor };
    case "follow":
      return { ...peer, leader: step.leader };
    case "peer-died":
      return step.peer === peer.leader ? { ...peer, leader: undefined } : peer;
    case "commit":
      return { ...peer, commitIndex: step.commitIndex };
    case "truncate":
      return { ...peer, lastIndex: step.from - 1 };
    case "propose":
    case "append":
      return { ...peer, lastIndex: Math.max(peer.lastIndex, step.lastIndex) };
    case "snapshot":
      if (!step.installed) return { ...peer, snapshotIndex: step.index };
      return {
        ...peer,
        snapshotIndex: step.index,
        firstIndex: step.index + 1,
        lastIndex: Math.max(peer.lastIndex, step.index),
        commitIndex: Math.max(peer.commitIndex, step.index),
        lastApplied: Math.max(peer.lastApplied, step.index),
      };
    case "apply":
      return { ...peer, lastApplied: step.lastIndex };
    default:
      return peer;
  }
}

function afterEvent(peer: ShownPeer, event: PlainEvent): ShownPeer {
  const without = { ...peer, role: "follower", leader: undefined } as const;
  switch (event.type) {
    case "up":
      return { ...peer, state: "up" };
    case "crash":
    case "down":
    case "disk-full":
    case "directory-absent":
      return { ...without, state: "down" };
    case "given-up":
    case "wedged":
      return { ...without, state: event.type };
    case "paused":
      return { ...peer, state: "paused" };
    case "hang":
      return { ...peer, isHanging: event["isOver"] !== true };
    case "resumed":
      return { ...peer, state: "up" };
    default:
      return peer;
  }
}
