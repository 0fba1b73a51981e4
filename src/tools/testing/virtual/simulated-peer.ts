import { handleAdminRequest } from "../../../actors/peer/admin-requests.ts";
import type { DiskFault } from "../../../actors/shared/disk-faults.ts";
import type { AdminAnswer, AdminRequest } from "../../../actors/shared/protocol.ts";
import type { PeerState, StatusTable } from "../../../actors/shared/status-table.ts";
import {
  INITIAL,
  type LifecycleInput,
  type LifecycleState,
  notStarted,
  type PeerCall,
  transition,
  type WantedState,
  wantedAfter,
} from "../../../actors/supervision/peers/lifecycle-state.ts";
import type { Network } from "../../../actors/transport/network.ts";
import { errorData, errorTagOf, fromErrorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { sleep } from "../../../base/time/clock.ts";
import type { Outcome } from "../../../base/time/outcome.ts";
import type { Client } from "../../../cluster/client/client.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import { Restarter } from "../../../cluster/threads/restarter.ts";
import { Draw } from "../simulator/draw.ts";
import type { Process } from "../simulator/process.ts";
import { orderedStream, portTo, type Stream } from "../simulator/sim-app.ts";
import type { SimPeer } from "../simulator/sim-peer.ts";
import type { World } from "../simulator/world.ts";
import type { ClusterSettings } from "./settings.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The shortest and the longest delay of a message on a link without faults. */
export const LATENCY_MS = [0.02, 0.2] as const;
/** How long a start takes until the store is opened. A stop or a crash that follows at once interrupts it. */
const SPAWN_MS = 1;
/** The longest time that a stop or a pause waits for a slow write. */
const WRITE_TIMEOUT_MS = 5_000;

interface Environment {
  readonly settings: ClusterSettings;
  readonly world: World;
  readonly time: VirtualTime;
  readonly network: Network;
  readonly client: Client;
  readonly statusTable: StatusTable;
  readonly emit: (event: EventData) => void;
  /** Runs code that may call the state machine or fail a check. */
  readonly inWorld: (action: () => void) => void;
}

/**
 * Supervises one peer of the world, as `PeerLifecycle` does a thread: with the same methods, states and restarter. What it
 * tells the client arrives in order, between slices.
 */
export class SimulatedPeer {
  readonly #peer: SimPeer;
  readonly #environment: Environment;
  readonly #toClient: Stream;
  readonly #fromClient: Stream;
  readonly #restarter: Restarter;
  #state: LifecycleState = INITIAL;
  /** Settles when the latest start has succeeded or failed. */
  #up = Promise.withResolvers<void>();
  #cancelSpawn = () => {};
  #isWatched = false;
  /** Whether a deploy has started this peer, and it has not been up since. */
  #isDeploying = false;
  /** The process that is up once it has migrated its state. */
  #migrating: Process | undefined;
  #wanted: WantedState = "down";
  /** The calls of `snapshot` that the current process has not answered. */
  readonly #snapshots = new Set<Outcome<number>>();

  constructor(peer: SimPeer, environment: Environment) {
    this.#peer = peer;
    this.#environment = environment;
    const { settings, world, time, statusTable, emit } = environment;
    const draw = new Draw(settings.seed, "channel", peer.id);
    this.#toClient = orderedStream(world.queue, () => draw.between(LATENCY_MS));
    this.#fromClient = orderedStream(world.queue, () => draw.between(LATENCY_MS));
    this.#restarter = new Restarter({
      id: peer.id,
      restart: settings.restart,
      clock: time.background,
      emit,
      isElecting: () => statusTable.isElecting(peer.id),
      giveUp: (error) => this.#giveUp(error),
      launch: () => this.#spawn(),
    });
  }

  get isUp(): boolean {
    return this.#environment.statusTable.status(this.#peer.id).state === "up";
  }

  get isStarting(): boolean {
    return this.#wanted !== "down" && this.#environment.statusTable.status(this.#peer.id).state === "down";
  }

  get electionTimeoutMs(): number | undefined {
    return this.#peer.process?.raft.electionMs[1];
  }

  /** Whether its process runs, but has not reached the entry at which its state is migrated. */
  get awaitsMigration(): boolean {
    return this.#migrating?.isDead === false;
  }

  /** Like `start`, after a deploy: all peers start together, and each is up only once it has migrated its state. */
  startDeployed(): Promise<void> {
    this.#isDeploying = true;
    return this.start();
  }

  start(): Promise<void> {
    if (this.#state.kind === "stopping") this.#terminate("stop");
    if (this.#state.kind !== "running") {
      this.#want("start");
      this.#restarter.renew();
      this.#spawn();
    }
    return this.#up.promise;
  }

  crash(): void {
    this.#terminate("crash");
  }

  /** Like `stop`, but writes nothing back. */
  kill(): void {
    this.#want("stop");
    this.#restarter.cancel();
    this.#terminate("stop");
  }

  async stop(): Promise<void> {
    this.#want("stop");
    this.#restarter.cancel();
    this.#step({ kind: "stop" });
    const { process } = this.#peer;
    if (this.isUp && process?.suspended) await this.#awaitWrite();
    if (process?.isDead) return;
    if (this.isUp && !process?.suspended) this.#environment.inWorld(() => this.#writeBack());
    this.#terminate("stop");
  }

  async pause(): Promise<void> {
    const up = this.#up;
    if (this.#state.kind === "running") this.#want("pause");
    await this.#whenUp();
    if (this.#peer.process?.suspended) await this.#awaitWrite();
    if (this.#up !== up || this.#state.kind !== "running") throw this.#down("exited before it was paused");
    if (this.#wanted !== "paused" || this.#peer.isPaused) return;
    this.#peer.isPaused = true;
    this.#setStatus("paused");
    this.#environment.emit({ type: "paused", peer: this.#peer.id });
  }

  resume(): void {
    const peer = this.#peer;
    this.#want("resume");
    if (!peer.isPaused) return;
    if (!peer.process?.suspended) peer.process?.driver.resumed();
    peer.resume();
    this.#setStatus("up");
    this.#environment.emit({ type: "resumed", peer: peer.id });
  }

  async snapshot(): Promise<number> {
    await this.#whenUp();
    const snapshot = Promise.withResolvers<number>();
    this.#snapshots.add(snapshot);
    this.#order(({ driver }) =>
      driver.requestSnapshot({
        resolve: (index) => this.tell(() => snapshot.resolve(index)),
        reject: (error) => this.tell(() => snapshot.reject(asReceived(error))),
      }),
    );
    return snapshot.promise.finally(() => this.#snapshots.delete(snapshot));
  }

  administer(request: AdminRequest, term: number, timeoutMs: number): Promise<AdminAnswer> {
    return new Promise((resolve) => {
      this.#environment.time.background.after(timeoutMs, () => resolve("not-leader"));
      this.#order((process) => {
        const answer = handleAdminRequest(process.driver, request, term, process.now());
        this.tell(() => resolve(answer));
      });
    });
  }

  /** See `ScriptedFaults.disk`. */
  setDisk(fault: DiskFault): void {
    this.#peer.diskFault = fault;
  }

  /** See `Driver.sendDeferred`. */
  sendDeferred(): void {
    this.#order(({ driver }) => driver.raft.role === "leader" && driver.sendDeferred());
  }

  /** See `Driver.watch`. It applies to later processes too. */
  watch(isWanted: boolean): void {
    this.#isWatched = isWanted;
    this.#order(({ driver }) => driver.watch(isWanted));
  }

  /** Ends the peer permanently, and tells the client at once. */
  close(): void {
    this.#restarter.cancel();
    this.#cancelSpawn();
    this.#peer.giveUp();
    if (!("phase" in this.#state)) return;
    this.#state = INITIAL;
    this.#setStatus("down");
    this.#environment.client.publish({ type: "down", peer: this.#peer.id });
  }

  /** The process has ended, or could not start. @param thrown undefined if that was requested. */
  onExit(thrown?: RaftError): void {
    const { network, emit } = this.#environment;
    const { id: peer } = this.#peer;
    const error = thrown && asReceived(thrown);
    // Each start opens the store, but a thread reports its incarnation only once it has loaded the state machine.
    const isOpening = "phase" in this.#state && this.#state.phase === "opening";
    const incarnation = isOpening && error?.code !== "ERR_MACHINE_THREW" ? 0 : this.#peer.incarnation;
    const state = transition(this.#state, { kind: "exit", peer, code: 1, error, blame: (reason) => reason });
    this.#state = state;
    this.#peer.isPaused = false;
    this.#want("crash");
    network.down(peer, incarnation);
    this.#setStatus("down");
    if (state.kind === "crashed" || state.kind === "failed") {
      const crash = { peer, incarnation, requested: state.requested, error: error && errorData(error, error.code) };
      if (!this.#restarter.isStillWaiting(error)) emit({ type: "crash", ...crash });
      if (state.kind === "failed") this.#giveUp(state.error);
      else this.#restarter.onExit(error, undefined);
    } else emit({ type: "down", peer });
    this.#up.reject(error ?? this.#down("was terminated while it was starting"));
    for (const { reject } of this.#snapshots)
      this.tell(() => reject(this.#down("exited before its snapshot was complete")));
  }

  /** The process has published its status. */
  onProgress(process: Process): void {
    if (process !== this.#migrating || !process.driver.isMigrated) return;
    this.#migrating = undefined;
    this.#reportUp();
  }

  /** Runs a task between slices, after all that the client has been told so far. */
  tell(task: () => void, at = this.#environment.world.queue.now): void {
    this.#toClient(at, () => this.#environment.time.emit(task));
  }

  #awaitWrite(): Promise<void> {
    const { time, world } = this.#environment;
    return sleep(time.clock, Math.min(this.#peer.delayedUntil - world.queue.now + 1, WRITE_TIMEOUT_MS));
  }

  /** If the disk fails, the next start replays these changes from the log. */
  #writeBack(): void {
    try {
      this.#peer.process?.driver.writeBack();
    } catch (error) {
      if (errorTagOf(error) !== "injected") throw error;
    }
  }

  #spawn(): void {
    const { time, inWorld } = this.#environment;
    this.#step({ kind: "spawn" });
    this.#up = Promise.withResolvers<void>();
    // Nobody awaits a restart, whose failure is an event.
    this.#up.promise.catch(() => {});
    this.#cancelSpawn = time.background.after(SPAWN_MS, () => inWorld(() => this.#open()));
  }

  #open(): void {
    const peer = this.#peer;
    const { world, network, client } = this.#environment;
    peer.isCold = peer.starts === 0 || this.#isDeploying;
    peer.start();
    const { process, id } = peer;
    if (process === undefined) return;
    this.#step({ kind: "progress", phase: "opened" });
    network.up(id, process.incarnation);
    const port = portTo(world, process, this.#fromClient, (at, arrive) => this.tell(arrive, at));
    // The client gets its end before any reply arrives.
    this.tell(() => client.proposer.addChannel(id, port));
    process.driver.watch(this.#isWatched);
    if (this.#isDeploying && !process.driver.isMigrated) this.#migrating = process;
    else this.#reportUp();
  }

  /** A peer is up after its next loop iteration. */
  #reportUp(): void {
    this.#order((process) => this.#environment.time.emit(() => process.isDead || this.#onUp(process)));
  }

  #onUp({ id, incarnation }: Process): void {
    this.#isDeploying = false;
    this.#step({ kind: "progress", phase: "up" });
    this.#restarter.onUp();
    this.#setStatus("up");
    this.#environment.emit({ type: "up", peer: id, incarnation });
    this.#up.resolve();
  }

  #terminate(kind: "crash" | "stop"): void {
    if (!("phase" in this.#state)) return;
    this.#step({ kind });
    this.#cancelSpawn();
    this.#peer.kill();
    this.onExit();
  }

  #giveUp(error: RaftError): void {
    this.#setStatus("given-up");
    this.#environment.emit({ type: "given-up", peer: this.#peer.id, error: errorData(error, error.code) });
  }

  async #whenUp(): Promise<void> {
    if (this.#state.kind !== "running") throw this.#down("is not up");
    await this.#up.promise.catch((cause: RaftError) => Promise.reject(notStarted(this.#peer.id, cause)));
  }

  #want(call: PeerCall): void {
    this.#wanted = wantedAfter(this.#wanted, call, this.#environment.settings.restart !== false);
  }

  #step(input: LifecycleInput): void {
    this.#state = transition(this.#state, input);
  }

  #setStatus(state: PeerState): void {
    this.#environment.statusTable.setState(this.#peer.id, state);
  }

  /** Calls `order` in the next loop iteration of the running process. */
  #order(order: (process: Process) => void): void {
    const { process } = this.#peer;
    if (process === undefined) return;
    process.takeOrder(() => order(process));
    this.#peer.notify(process);
  }

  #down(what: string): RaftError {
    return new RaftError("ERR_PEER_DOWN", `${this.#peer.id} ${what}`);
  }
}

/** An error as it arrives from another thread. */
function asReceived(error: unknown): RaftError {
  return fromErrorData(errorData(error, "ERR_MACHINE_THREW"));
}
