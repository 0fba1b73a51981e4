import { SNAPSHOTTING, type SnapshottedCluster } from "../../../actors/supervision/cluster-snapshot.ts";
import { FirstStart } from "../../../actors/supervision/first-start.ts";
import type { Leadership } from "../../../actors/supervision/leadership.ts";
import type { Operation } from "../../../actors/supervision/operation.ts";
import { StopSnapshot, stoppedWithoutSnapshot } from "../../../actors/supervision/stop-snapshot.ts";
import { RaftError, type Warn } from "../../../base/errors/errors.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import type { PeerId } from "../../../raft/message.ts";
import { stoppedForDeploy } from "../redeploy.ts";
import type { World } from "../simulator/world.ts";
import { loadChoice, type MachineChoice } from "./machine.ts";
import type { ClusterSettings } from "./settings.ts";
import type { SimulatedPeer } from "./simulated-peer.ts";
import type { VirtualTime } from "./virtual-time.ts";

interface Environment {
  readonly settings: ClusterSettings;
  readonly world: World;
  readonly time: VirtualTime;
  readonly peers: ReadonlyMap<PeerId, SimulatedPeer>;
  readonly leadership: Leadership;
  readonly snapshotted: SnapshottedCluster;
  readonly warn: Warn;
  /** See `StoppingCluster.reaches`. */
  readonly reaches: (from: PeerId, to: PeerId) => boolean;
  readonly endQuiescence: () => void;
  /** Runs a procedure, and keeps time moving meanwhile. */
  readonly operate: (name: string, procedure: (operation: Operation) => Promise<void>) => Promise<void>;
  /** Ends the procedures that are running. */
  readonly endOperations: (reason: RaftError) => void;
  /** See `World.deploy`. */
  readonly deploy: (choice: MachineChoice, createMachine: () => AnyStateMachine) => void;
}

/** Stops all peers of a simulated cluster and starts them with another machine, as the supervisor's thread does. */
export class Deploys {
  readonly #environment: Environment;
  /** The procedure that follows the peers' events, if any. */
  #listener: StopSnapshot | FirstStart | undefined;
  #isStopping = false;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  take(event: EventData): void {
    this.#listener?.take(event);
  }

  /** @throws RaftError `ERR_STOPPED` from the beginning of a stop until a machine is admitted. */
  checkMayStart(id: PeerId): void {
    if (!this.#isStopping && !this.#environment.world.tenure.isOver) return;
    throw new RaftError("ERR_STOPPED", `${id} cannot start, since the peers are stopped for a deploy. Call redeploy`);
  }

  /** See `DeployTarget.stopPeers`. */
  async stopPeers(kill: boolean): Promise<void> {
    const { world, leadership, reaches, operate, endOperations } = this.#environment;
    if (world.tenure.isOver) return;
    this.#isStopping = true;
    endOperations(stoppedForDeploy("unknown"));
    await operate(SNAPSHOTTING, async (operation) => {
      if (!kill) {
        await this.#takeSnapshots(operation);
        await leadership.catchUpFollowers();
        await leadership.awaitApplied(reaches);
      }
      await this.#endPeers(kill);
    });
  }

  /** See `DeployTarget.startPeers`. */
  async startPeers(choice: MachineChoice): Promise<void> {
    const { time, operate, deploy } = this.#environment;
    const createMachine = await time.standStill(() => loadChoice(choice));
    await operate("the start", async (operation) => {
      deploy(choice, createMachine);
      try {
        await this.#awaitStart(operation);
        await this.#tellAll();
      } catch (error) {
        await this.#endPeers(true);
        throw error;
      }
    });
  }

  async #takeSnapshots(operation: Operation): Promise<void> {
    const { settings, world, snapshotted, reaches, endQuiescence, warn } = this.#environment;
    if (!world.tenure.closeIntake(settings.snapshotEvery)) return;
    endQuiescence();
    const snapshot = new StopSnapshot({ ...snapshotted, voters: () => settings.peers, reaches });
    this.#listener = snapshot;
    await snapshot.run(operation).catch((cause: RaftError) => {
      // The cluster itself has ended.
      if (cause.code === "ERR_STOPPED") throw cause;
      warn(stoppedWithoutSnapshot(cause));
    });
  }

  async #endPeers(kill: boolean): Promise<void> {
    const { world, peers } = this.#environment;
    this.#listener = undefined;
    await Promise.all(Array.from(peers.values(), (peer) => (kill ? peer.kill() : peer.stop())));
    world.stopPeers();
    this.#isStopping = false;
    await this.#tellAll();
  }

  /** Starts all peers. Waits for a majority, and then for those that can follow. @throws the error of a failed start. */
  async #awaitStart(operation: Operation): Promise<void> {
    const { settings, peers, snapshotted } = this.#environment;
    const start = new FirstStart(settings.peers, settings.restart);
    this.#listener = start;
    let hasMajority = false;
    start.settled.then(
      () => (hasMajority = true),
      (error: RaftError) => operation.end(error),
    );
    const starting = new Set(peers.keys());
    for (const [id, peer] of peers) {
      const onSettled = () => starting.delete(id);
      peer.startDeployed().then(onSettled, onSettled);
    }
    const progress = () => settings.peers.reduce((sum, id) => sum + snapshotted.progressOf(id), 0);
    await operation.until(() => (hasMajority ? undefined : "a majority of the peers to migrate"), progress);
    await operation
      .until(() => [...starting].find((id) => !this.#isCutOff(id)), progress)
      .catch((error: RaftError) => {
        if (error.code !== "ERR_TIMEOUT") throw error;
      });
  }

  /** Whether a peer's migration waits for a leader that it cannot reach. */
  #isCutOff(id: PeerId): boolean {
    const { world, peers, reaches } = this.#environment;
    const leader = world.leader?.id;
    if (!peers.get(id)?.awaitsMigration || leader === id) return false;
    return leader === undefined || !reaches(leader, id) || !reaches(id, leader);
  }

  /** Resolves once the client knows of all that the peers have done. */
  async #tellAll(): Promise<void> {
    await Promise.all(
      Array.from(this.#environment.peers.values(), (peer) => new Promise<void>((told) => peer.tell(told))),
    );
  }
}
