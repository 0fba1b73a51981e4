import { statusReport } from "../../../actors/peer/status-report.ts";
import { createStatusTable, StatusTable } from "../../../actors/shared/status-table.ts";
import { Operation, stallMsOf } from "../../../actors/supervision/operation.ts";
import { type StoppingCluster, stopCluster } from "../../../actors/supervision/start/deploy-sequence.ts";
import { firstRoster } from "../../../actors/transport/roster.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { findPeer } from "../../../cluster/client/client.ts";
import type { PeerId } from "../../../raft/message.ts";
import { Scheduler } from "./objects/scheduler.ts";
import type { World } from "./world.ts";

/** How often a request for a snapshot looks whether its process has died, in milliseconds. */
const POLL_MS = 20;

/**
 * Stops the peers of a world without supervision as `Supervisor.stop` does. Faults go on meanwhile.
 * @returns the warning of the stop, if its snapshot has failed.
 * @throws Violation
 */
export async function stopCleanly(world: World): Promise<RaftError | undefined> {
  let warning: RaftError | undefined;
  const scheduler = new Scheduler(world);
  await drive(scheduler, () => stopCluster({ ...stoppingCluster(scheduler), warn: (given) => (warning = given) }));
  return warning;
}

/** Runs the world until a procedure is over. @throws Violation, which the procedure cannot catch. */
export async function drive<Result>(scheduler: Scheduler, procedure: () => Promise<Result>): Promise<Result> {
  let isOver = false;
  const done = procedure().finally(() => {
    isOver = true;
  });
  scheduler.wake();
  await scheduler.run(Number.POSITIVE_INFINITY, () => isOver);
  return done;
}

/** The world as a supervisor would see it, within {@link drive}. A paused peer counts as up, since that fault stands for a hang. */
export function stoppingCluster(scheduler: Scheduler): Omit<StoppingCluster, "warn"> {
  const clock = scheduler.clock((event) => {
    event();
    scheduler.wake();
  });
  const { world } = scheduler;
  const peerOf = (id: PeerId) => findPeer(world.peers, id);
  const roster = firstRoster(world.peers.map(({ id }) => id));
  const table = new StatusTable(createStatusTable(roster), roster);
  const status = (id: PeerId) => {
    const { process } = peerOf(id);
    table.setState(id, process === undefined ? "down" : "up");
    if (process !== undefined) table.publish(id, statusReport(process.driver, process.incarnation));
    return table.status(id);
  };
  return {
    members: () => world.members.map(({ id }) => id),
    voters: () => world.checker.commits.configurationAt().voters,
    reaches: (from, to) => !world.network.isBlocked(peerOf(from).position, peerOf(to).position),
    statusTable: { status },
    leadership: {
      get leader() {
        return world.leader?.id;
      },
      isAvailable: (id) => peerOf(id).isUp,
      // The next heartbeat carries what the leader has deferred.
      catchUpFollowers: async () => {},
    },
    snapshot: (id) => requestSnapshot(scheduler, id),
    progressOf: (id) => status(id).lastIndex + status(id).lastApplied,
    closeIntake: () => world.tenure.closeIntake(world.plan.snapshotEvery),
    prepare: () => {
      for (const { position } of world.peers) world.deliver(position, { kind: "wake" });
    },
    operate: (name, procedure) => procedure(new Operation(name, {}, stallMsOf(world.plan.electionMs), clock)),
    endPeers: () => {
      for (const peer of world.peers) peer.writeBack();
      world.stopPeers();
    },
  };
}

/** See `Peer.snapshot`. */
function requestSnapshot(scheduler: Scheduler, id: PeerId): Promise<number> {
  const peer = findPeer(scheduler.world.peers, id);
  const { process } = peer;
  return new Promise((resolve, reject) => {
    let isAnswered = false;
    const answering =
      <Value>(settle: (value: Value) => void) =>
      (value: Value) => {
        isAnswered = true;
        settle(value);
        scheduler.wake();
      };
    const outcome = { resolve: answering(resolve), reject: answering(reject) };
    const poll = () => {
      if (isAnswered) return;
      if (process !== undefined && peer.process === process) scheduler.after(POLL_MS, poll);
      else outcome.reject(new RaftError("ERR_PEER_DOWN", `${id} exited before its snapshot was complete`));
    };
    poll();
    if (process === undefined) return;
    process.takeOrder(() => process.driver.requestSnapshot(outcome));
    peer.notify(process);
  });
}
