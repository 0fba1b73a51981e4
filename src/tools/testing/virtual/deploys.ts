import type { Operation } from "../../../actors/supervision/operation.ts";
import type { Leadership } from "../../../actors/supervision/peers/leadership.ts";
import { SNAPSHOTTING, type SnapshottedCluster } from "../../../actors/supervision/start/cluster-snapshot.ts";
import { type StoppingCluster, startCluster, stopCluster } from "../../../actors/supervision/start/deploy-sequence.ts";
import { FirstStart } from "../../../actors/supervision/start/first-start.ts";
import { PreviousRun, TRACED_EVENTS } from "../../../actors/supervision/start/previous-run.ts";
import type { DeployTerms } from "../../../actors/supervision/start/test-deploys.ts";
import { RaftError, type Warn } from "../../../base/errors/errors.ts";
import type { Obstacle } from "../../../cluster/deploy/obstacle.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import type { PeerId } from "../../../raft/message.ts";
import { stoppedForDeploy } from "../redeploy.ts";
import type { Release } from "../simulator/release.ts";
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
  readonly operate: <Result>(name: string, procedure: (operation: Operation) => Promise<Result>) => Promise<Result>;
  /** Ends the procedures that are running. */
  readonly endOperations: (reason: RaftError) => void;
  readonly releaseOf: (choice: MachineChoice, createMachine: () => AnyStateMachine, checkReplay?: boolean) => Release;
  readonly previousOf: World["previousOf"];
  readonly deploy: World["deploy"];
}

/** Runs `stopCluster`, `startCluster` and `PreviousRun` on a simulated cluster. Each is one operation, so that time keeps moving. */
export class Deploys {
  readonly #environment: Environment;
  /** The procedure that follows the peers' events, if any. */
  #listener: Pick<FirstStart, "take"> | undefined;
  #previousRun: PreviousRun | undefined;
  #isStopping = false;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  take(event: EventData): void {
    this.#listener?.take(event);
    this.#previousRun?.take(event);
  }

  /** Whether the test must not see an event. */
  hides(event: EventData): boolean {
    return this.#previousRun !== undefined && !TRACED_EVENTS.has(event.type);
  }

  /** @throws RaftError `ERR_STOPPED` from the beginning of a stop until a machine is admitted. */
  checkMayStart(id: PeerId): void {
    if (!this.#isStopping && !this.#environment.world.tenure.isOver) return;
    throw new RaftError("ERR_STOPPED", `${id} cannot start, since the peers are stopped for a deploy. Call redeploy`);
  }

  /** See `DeployTarget.stopPeers`. */
  async stopPeers(kill: boolean): Promise<void> {
    const { world, operate, endOperations } = this.#environment;
    if (world.tenure.isOver) return;
    this.#isStopping = true;
    endOperations(stoppedForDeploy("unknown"));
    await operate(SNAPSHOTTING, (operation) => stopCluster(this.#stopping(operation), kill));
  }

  /** See `DeployTarget.startPeers`. @returns the release to which the start is deferred, if it is. */
  async startPeers(
    choice: MachineChoice,
    { checkReplay, mayDefer, obstacle }: DeployTerms,
  ): Promise<Release | undefined> {
    const { settings, time, operate, releaseOf, previousOf } = this.#environment;
    const createMachine = await time.standStill(() => loadChoice(choice));
    return operate("the deploy", async (operation) => {
      const release = releaseOf(choice, createMachine, checkReplay);
      const previous = mayDefer ? previousOf(release) : undefined;
      if (previous === undefined) await this.#start(operation, { ...release, obstacle }, settings.restart);
      return previous;
    });
  }

  /** See `DeployTarget.runPrevious`. @returns why it has failed, if it has. */
  runPrevious(release: Release): Promise<Obstacle | undefined> {
    return this.#environment.operate("the replay", async (operation) => {
      this.#previousRun = new PreviousRun();
      try {
        const startPeers = () => this.#start(operation, release, false);
        const failure = await this.#previousRun.run({ ...this.#stopping(operation), startPeers });
        return failure && { ...failure, changed: [] };
      } finally {
        this.#previousRun = undefined;
      }
    });
  }

  async #start(operation: Operation, release: Release, restart: ClusterSettings["restart"]): Promise<void> {
    const { settings, peers, snapshotted, deploy } = this.#environment;
    deploy(release);
    const start = new FirstStart(settings.peers, restart);
    this.#listener = start;
    const starting = new Set(peers.keys());
    await startCluster({
      ids: () => settings.peers,
      startPeers: () => {
        for (const [id, peer] of peers) {
          const onSettled = () => starting.delete(id);
          peer.startDeployed().then(onSettled, onSettled);
        }
        return start.settled;
      },
      isAwaited: (id) => starting.has(id) && !this.#isCutOff(id),
      progressOf: snapshotted.progressOf,
      operate: (_name, procedure) => procedure(operation),
      abort: () => this.#endPeers(true),
    });
    await this.#tellAll();
  }

  #stopping(operation: Operation): StoppingCluster {
    const { settings, world, snapshotted, leadership, reaches, endQuiescence, warn } = this.#environment;
    return {
      ...snapshotted,
      voters: () => settings.peers,
      reaches,
      closeIntake: () => world.tenure.closeIntake(settings.snapshotEvery),
      prepare: (snapshot) => {
        endQuiescence();
        this.#listener = snapshot;
      },
      operate: (_name, procedure) => procedure(operation),
      warn: (warning) => {
        // The cluster itself may have ended.
        operation.check();
        warn(warning);
      },
      endPeers: async (kill) => {
        if (!kill) {
          await leadership.catchUpFollowers();
          await leadership.awaitApplied(reaches);
        }
        await this.#endPeers(kill);
      },
    };
  }

  async #endPeers(kill: boolean): Promise<void> {
    const { world, peers } = this.#environment;
    this.#listener = undefined;
    await Promise.all(Array.from(peers.values(), (peer) => (kill ? peer.kill() : peer.stop())));
    world.stopPeers();
    this.#isStopping = false;
    await this.#tellAll();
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
