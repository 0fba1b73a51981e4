import type { Faults, ScriptedFaults } from "../../../actors/app/fault-control.ts";
import { parseClockFault, parseDiskFault } from "../../../actors/app/fault-options.ts";
import { Holds } from "../../../actors/app/holds.ts";
import { type ChangeOptions, parseChangeOptions } from "../../../actors/app/membership-options.ts";
import type { PeerAction, PeerBackend } from "../../../actors/app/peer-handle.ts";
import { statusReport } from "../../../actors/peer/status-report.ts";
import { diskInForce } from "../../../actors/shared/disk-faults.ts";
import { createStatusTable, type PeerStatus, StatusTable } from "../../../actors/shared/status-table.ts";
import { Operation, OperationQueue, stallMsOf } from "../../../actors/supervision/operation.ts";
import { Leadership, transferringTo } from "../../../actors/supervision/peers/leadership.ts";
import { changeReach, WAKING_EVENTS } from "../../../actors/supervision/peers/peer-events.ts";
import { PeerStops } from "../../../actors/supervision/peers/peer-stops.ts";
import {
  SNAPSHOTTING,
  type SnapshottedCluster,
  snapshotCluster,
} from "../../../actors/supervision/start/cluster-snapshot.ts";
import { ClientNetwork } from "../../../actors/transport/client-network.ts";
import type { FaultCall } from "../../../actors/transport/faults.ts";
import { FaultTable } from "../../../actors/transport/faults.ts";
import { type Counters, Network } from "../../../actors/transport/network.ts";
import { firstRoster } from "../../../actors/transport/roster.ts";
import type { Packet } from "../../../actors/transport/wire.ts";
import { errorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { sleep } from "../../../base/time/clock.ts";
import type { Call } from "../../../cluster/client/call.ts";
import { aborted } from "../../../cluster/client/call-errors.ts";
import type { Proposed, ProposeOptions, QueryOptions } from "../../../cluster/client/call-options.ts";
import { type Backend, Client, findPeer } from "../../../cluster/client/client.ts";
import { PeerFailures, type StallCause } from "../../../cluster/client/stall-cause.ts";
import { type EventData, eventOf } from "../../../cluster/monitoring/cluster-event.ts";
import { LagTracker } from "../../../cluster/monitoring/lag-tracker.ts";
import type { AppliedEntry, TraceStep } from "../../../cluster/monitoring/trace.ts";
import { seedCommands, setCommandSecret, setCommandSeed } from "../../../machine/clock/command-clock.ts";
import type { MachineSpec } from "../../../machine/loading/load.ts";
import { hasMap, kindsCreatedBy } from "../../../machine/release/kinds.ts";
import { secretOfSeed } from "../../../machine/release/secret.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import type { PeerId } from "../../../raft/message.ts";
import { COMMAND_READINGS, withReadings } from "../globals/readings.ts";
import { Draw } from "../simulator/draw.ts";
import type { Reports } from "../simulator/process.ts";
import type { Release } from "../simulator/release.ts";
import { orderedStream, type Stream } from "../simulator/sim-app.ts";
import { World } from "../simulator/world.ts";
import { AwaitedCalls } from "./awaited-calls.ts";
import { Deploys } from "./deploys.ts";
import { isSameCode, kindsOf } from "./machine.ts";
import { type ClusterSettings, planOf } from "./settings.ts";
import { LATENCY_MS, SimulatedPeer } from "./simulated-peer.ts";
import { VirtualTime } from "./virtual-time.ts";

const HANG =
  "a watch waits and an alarm is set, but virtual time does not move for a watch: await cluster.clock.advance(ms) first";
/** A cluster comes to rest within ten seconds, or within this many election timeouts if that is longer. */
const SETTLE = { ms: 10_000, elections: 30 } as const;
/** How long the followers get at the end to apply what is committed, beyond a heartbeat. One that is cut off never does. */
const CATCH_UP_MS = 50;

interface FailureListener {
  /** Called with what a check has thrown. The world cannot go on, so all calls reject with the error that this returns. */
  onViolation(violation: unknown): Error;
  /** Called for each of these calls. */
  onThrown(error: Error): void;
}

/**
 * The backend of a simulated cluster, as `OwnPeers` is that of a supervisor. The peers, their disks and the checks are the
 * world's. The client, the network, the status table and the handover of a leader are those that threads use.
 */
export class SimulatedPeers implements Backend, PeerBackend {
  /** The cluster's id, which follows from the seed. */
  readonly id: string;
  readonly #secret: string;
  readonly client: Client;
  readonly sweeps = true;
  readonly time: VirtualTime;
  readonly awaited: AwaitedCalls;
  readonly deploys: Deploys;
  readonly lag = new LagTracker(
    () => this.time.now,
    () =>
      this.#world.peers.map(({ id, process }) => {
        const { state, commitIndex, lastApplied } = this.status(id);
        return { id, state, commitIndex, lastApplied, isReceiving: process?.raft.isReceivingSnapshot === true };
      }),
  );
  readonly #settings: ClusterSettings;
  readonly #world: World;
  readonly #faults: FaultTable;
  readonly #clientNetwork: ClientNetwork;
  readonly #links: Network;
  readonly #streams = new Map<string, Stream>();
  readonly #peers: readonly { readonly id: PeerId; readonly peer: SimulatedPeer }[];
  readonly #draw: Draw;
  readonly #onViolation: (violation: unknown) => void;
  readonly #statusTable: StatusTable;
  readonly #leadership: Leadership;
  readonly #transfers = new OperationQueue();
  readonly #stops: PeerStops;
  readonly #holds: Holds;
  readonly #peerFailures = new PeerFailures();
  readonly #operations = new Set<Operation>();
  /** Whether a machine of the user's has run, which may read clocks and random numbers. */
  #isCustom: boolean;
  #isHalted = false;

  constructor(settings: ClusterSettings, { onViolation, onThrown }: FailureListener) {
    const { seed, peers: ids, electionMs, machine, createMachine } = settings;
    this.#settings = settings;
    this.#isCustom = machine.module !== undefined;
    this.#onViolation = (violation) => this.#halt(onViolation(violation));
    this.#draw = new Draw(seed, "cluster");
    this.#secret = secretOfSeed(seed);
    this.id = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx".replace(/x/g, () => this.#draw.integer(0, 15).toString(16));
    const supervision = {
      ids,
      send: (packet: Packet, at: number) =>
        this.#stream(`${packet.from} ${packet.to}`)(at, () => this.#links.send(packet)),
      reportsOf: (id: PeerId) => this.#reportsOf(id),
    };
    const plan = planOf(settings);
    const world = this.#asMachine(
      () => new World({ ...this.#releaseOf(machine, createMachine), plan, next: () => ({}), supervision }),
    );
    this.#world = world;
    const time = new VirtualTime({
      queue: world.queue,
      settleMs: Math.max(SETTLE.ms, SETTLE.elections * electionMs[1]),
      run: (until, isDone) => this.#run(until, isDone),
      isAwaited: () => !this.awaited.isEmpty || this.client.watches.isBusy(world.checker.commits.lastIndex),
      awaited: () => this.awaited.list(),
      busyUntil: () => Math.max(...world.peers.map((peer) => peer.delayedUntil)),
      onSkip: (ms) => {
        for (const { clock } of world.peers) clock.jumpWall(ms);
        for (const { clock } of world.peers) clock.skippedMs += ms;
      },
      mayHang: () => this.client.isWatchingAlarm,
      onHang: () => this.client.warn(new RaftError("ERR_TIMEOUT", HANG)),
    });
    this.time = time;
    this.#faults = new FaultTable(ids);
    this.#links = new Network({
      peers: ids,
      faults: this.#faults,
      seed,
      schedule: time.background.after,
      deliver: (to, delivery) => world.deliver(ids.indexOf(to), delivery),
      onHold: (report) => time.emit(() => this.#holds.take(report)),
    });
    this.#clientNetwork = new ClientNetwork(this.#faults, new Draw(seed, "clients").random);
    const drawOwner = () => this.#draw.integer(1, 2 ** 32);
    this.client = new Client({ ...settings, retryMs: electionMs[1] * 2, clock: time.background, drawOwner }, this);
    this.client.watches.onWait = () => time.watchForHang();
    this.awaited = new AwaitedCalls(time, this.client.proposer, seed, onThrown);
    this.#holds = new Holds({
      send: (request) =>
        this.#inOrder(async () => {
          this.#links.hold(request);
          if (!("held" in request)) this.#endQuiescence();
        }),
      wait: (begin) => this.awaited.hold(begin),
      checkPeer: (id) => this.checkPeer(id),
      warn: this.client.warn,
    });
    const roster = firstRoster(ids);
    const statusTable = new StatusTable(createStatusTable(roster), roster);
    this.#statusTable = statusTable;
    const emit = (event: EventData) => this.#emit(event);
    const inWorld = (action: () => void) => this.#inWorld(action);
    const environment = {
      settings,
      world,
      time,
      network: this.#links,
      client: this.client,
      statusTable,
      emit,
      inWorld,
    };
    this.#peers = world.peers.map((peer) => ({ id: peer.id, peer: new SimulatedPeer(peer, environment) }));
    const peers = new Map(this.#peers.map(({ id, peer }) => [id, peer]));
    this.#leadership = new Leadership({
      peers,
      statusTable,
      settings,
      configuration: () => ({ voters: ids }),
      emit,
      clock: time.background,
    });
    this.#stops = new PeerStops(this.#leadership, (id) => this.#peer(id));
    this.deploys = new Deploys({
      ...{ settings, world, time, peers },
      leadership: this.#leadership,
      snapshotted: this.#snapshotted,
      warn: this.client.warn,
      reaches: (from, to) => this.#faults.reaches(from, to),
      endQuiescence: () => this.#endQuiescence(),
      operate: (name, procedure) => this.#operate(name, {}, procedure),
      endOperations: (reason) => {
        for (const operation of this.#operations) operation.end(reason);
      },
      releaseOf: (spec, create, checkReplay) => {
        this.#isCustom ||= spec.module !== undefined;
        return this.#releaseOf(spec, create, checkReplay);
      },
      previousOf: (release) => this.#asMachine(() => world.previousOf(release)),
      deploy: (release) =>
        this.#asMachine(() => {
          const repeatsResults = isSameCode(world.tenure.release.createMachine(), release.createMachine());
          world.deploy({ ...release, repeatsResults });
        }),
    });
  }

  #releaseOf(
    spec: MachineSpec,
    createMachine: () => AnyStateMachine,
    checksCode = this.#settings.checks.code,
  ): Release {
    const { compareResults } = this.#settings;
    const kinds = () => kindsOf(spec, createMachine());
    return { createMachine, compareResults, checksCode, kinds, warn: (warning) => this.client.warn(warning) };
  }

  hasMap(): boolean {
    return hasMap(this.#asMachine(() => kindsCreatedBy(this.#world.tenure.release.createMachine)));
  }

  readonly alarmTimer = (ms: number, task: () => void) => this.time.setAlarmTimer(ms, task);
  readonly deadlineTimer = (ms: number, task: () => void) => this.time.setUserTimer(ms, task);

  /** See `FaultTable.connected`. */
  get connected(): ReadonlySet<PeerId> {
    return this.#faults.connected;
  }

  /** Whether a fault blocks the link from one peer to another. */
  isBlocked(from: PeerId, to: PeerId): boolean {
    return this.#faults.rule(from, to)?.blocked === true;
  }

  /** See `OwnPeers.faultsInForce`. */
  faultsInForce(): FaultCall[] {
    const ofDisks = this.#world.peers.flatMap(({ id, diskFault }) => diskInForce(id, diskFault));
    return [...this.#holds.inForce, ...ofDisks, ...this.#faults.inForce];
  }

  faults(): ScriptedFaults<PeerId> {
    const table = this.#faults;
    // Calls settle in their order, as on threads, although events of one moment run in any.
    let settled: Promise<unknown> = Promise.resolve();
    const reroute = async () => {
      this.client.proposer.reroute();
      this.awaited.onChange();
      // The timer tells the clock that stalled calls have a new chance.
      settled = Promise.all([settled, new Promise<void>((resolve) => this.time.clock.immediate(resolve))]);
      await settled;
    };
    const change =
      <Arguments extends unknown[]>(method: (...values: Arguments) => void) =>
      async (...values: Arguments) => {
        this.#checkRunning();
        try {
          const events = changeReach(table, this.#settings.peers, () => method.apply(table, values));
          for (const event of events) this.client.publish(event);
          this.#endQuiescence();
        } finally {
          await reroute();
        }
      };
    return {
      partition: change<Parameters<Faults<PeerId>["partition"]>>(table.partition),
      isolate: change(table.isolate),
      connect: change(table.connect),
      heal: async () => void (await Promise.all([change(table.heal)(), this.#holds.releaseAll()])),
      link: change(table.link),
      all: change(table.all),
      client: async (name, reach) => {
        table.client(name, reach);
        this.client.injectFaults(this.#clientNetwork);
        await reroute();
      },
      labrpc: change((profile) => table.labrpc(profile)),
      hold: (match) => this.#holds.start(match),
      disk: async (id, fault) => {
        this.#checkRunning();
        this.#peer(id).setDisk(parseDiskFault(fault));
        await reroute();
      },
      clock: async (fault) => {
        this.#checkRunning();
        const offsetMs = parseClockFault(fault);
        for (const { clock } of this.#world.peers) clock.jumpWall(offsetMs - this.time.wallOffsetMs);
        this.time.wallOffsetMs = offsetMs;
        this.client.onClockSet();
        await reroute();
      },
    };
  }

  counters(): Counters {
    this.#checkRunning();
    return this.#links.counters();
  }

  get #snapshotted(): SnapshottedCluster {
    return {
      members: () => this.#settings.peers,
      statusTable: this.#statusTable,
      leadership: this.#leadership,
      snapshot: (id) => this.#peer(id).snapshot(),
      progressOf: (id) => this.status(id).lastIndex + this.status(id).lastApplied,
    };
  }

  /** See `Supervisor.snapshot`. */
  snapshotCluster(options: ChangeOptions): Promise<number> {
    return this.#operate(SNAPSHOTTING, options, (operation) => {
      this.#endQuiescence();
      return snapshotCluster(operation, this.#snapshotted);
    });
  }

  /** See `Supervisor.transferLeadership`. @returns the new leader. */
  transferLeadership(to: PeerId | undefined, options: ChangeOptions): Promise<PeerId> {
    return this.#operate(transferringTo(to), options, async (operation) => {
      const leader = await this.#transfers.run(operation, () => this.#leadership.transfer(operation, to));
      await this.#learnLeader(leader);
      return leader;
    });
  }

  /** See `OwnPeers.learnLeader`. */
  async #learnLeader(id: PeerId): Promise<void> {
    const deadline = this.time.now + this.#settings.electionMs[1];
    const isKnown = () => this.client.proposer.leader === id || this.status(id).role !== "leader";
    while (!isKnown() && this.time.now < deadline) await sleep(this.time.clock, 1);
  }

  /** Runs a procedure of the supervisor's thread, and keeps time moving meanwhile. */
  async #operate<Result>(
    name: string,
    options: ChangeOptions,
    procedure: (operation: Operation) => Promise<Result>,
  ): Promise<Result> {
    const limits = parseChangeOptions(options);
    if (this.client.isStopped) throw new RaftError("ERR_STOPPED", "the supervisor was stopped");
    if (limits.signal?.aborted) throw aborted(limits.signal);
    const operation = new Operation(name, limits, stallMsOf(this.#settings.electionMs), this.time.clock);
    this.#operations.add(operation);
    try {
      return await this.awaited.hold<Result>(({ resolve, reject }) => procedure(operation).then(resolve, reject));
    } finally {
      this.#operations.delete(operation);
      // The wait also ends when the world halts, and the procedure must not outlive it.
      operation.end(new RaftError("ERR_STOPPED", "the cluster was stopped"));
    }
  }

  /** The checks at the end of a run, for the peers that have applied the whole log. */
  checkAtEnd(): void {
    const { checker, peers } = this.#world;
    this.#inWorld(() => {
      this.#catchUp();
      checker.checkRefused();
      if (!this.#settings.compareResults) return;
      for (const { process } of peers) {
        if (process?.lastApplied !== checker.commits.lastIndex) continue;
        const { machine } = process;
        // A machine whose `snapshot` is not written yet can still pass a short test.
        if (unlessThrown(() => machine.image())) checker.compareAtEnd(machine);
      }
    });
  }

  /** Lets the followers apply what is committed. It runs within one slice, so no call or timer of the test settles. */
  #catchUp(): void {
    const world = this.#world;
    const { lastIndex } = world.checker.commits;
    const isDone = () =>
      world.peers.every(({ process, isPaused }) => !process || isPaused || process.lastApplied >= lastIndex);
    if (isDone()) return;
    for (const { peer } of this.#peers) peer.sendDeferred();
    world.run(world.queue.now + this.#settings.heartbeatMs + CATCH_UP_MS, isDone);
  }

  /** Ends all peers, and rejects what is awaited. Timers keep running, so that whatever waits for one ends too. */
  #halt(reason: Error): void {
    this.#isHalted = true;
    this.#links.close();
    // A reader of a hold gets a violation like any other call, but a stop only ends its iteration.
    if (reason instanceof RaftError) this.#holds.stop();
    this.awaited.end(reason);
    this.#holds.stop();
    this.client.proposer.end(new RaftError("ERR_STOPPED", reason.message));
    for (const { peer } of this.#peers) peer.close();
  }

  // What the handles of the peers use.

  propose(command: unknown, options: ProposeOptions | undefined, to: PeerId): Promise<Proposed> {
    return this.client.propose(command, options, to);
  }

  query(query: unknown, options: QueryOptions, to: PeerId): Promise<unknown> {
    return this.client.query(query, options, to);
  }

  status(id: PeerId): PeerStatus {
    return this.#statusTable.status(id);
  }

  control(action: PeerAction, id: PeerId): Promise<void> {
    return this.#request(id, async (peer) => {
      if (action === "stopPeer") await this.#stops.stop(id);
      else if (action === "startPeer") await this.#stops.after(id, () => this.#start(id));
      else if (action === "crash") await this.#stops.crash(id);
      else await this.#stops.after(id, () => peer[action]());
    });
  }

  #start(id: PeerId): Promise<void> {
    this.deploys.checkMayStart(id);
    return this.#peer(id).start();
  }

  snapshot(id: PeerId): Promise<number> {
    return this.#request(id, (peer) => this.#leadership.catchUpFollowers([id]).then(() => peer.snapshot()));
  }

  // What the client uses.

  checkPeer(id: PeerId): void {
    this.#peer(id);
  }

  stallCause(): StallCause {
    return this.#peerFailures.stallCause(this.#settings.peers, this.client.proposer.leader !== undefined);
  }

  givenUpCause(): StallCause {
    return this.#peerFailures.givenUpCause(this.#settings.peers);
  }

  onCall(call: Call): void {
    this.awaited.onCall(call);
  }

  pause(ms: number, signal: AbortSignal): Promise<void> {
    return this.awaited.pause(ms, signal);
  }

  onLeader(peer: PeerId, term: number): void {
    this.client.publish({ type: "leader", peer, term });
  }

  onApplied(peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]): void {
    this.client.publish({ type: "applied", peer, incarnation, entries });
    this.awaited.onChange();
  }

  onTrace(peer: PeerId, incarnation: number, reported: readonly TraceStep[]): void {
    const steps = reported.map((step) => ({ ...step, at: this.time.fromQueueTime(step.at) }));
    const event = { type: "trace", peer, incarnation, steps } as const;
    if (this.#settings.trace === true) this.client.publish(event);
    else this.client.feed.pushToWatchers(event);
  }

  onWatchers(count: number): void {
    for (const { peer } of this.#peers) peer.watch(count > 0);
  }

  async close(): Promise<void> {
    this.#halt(this.client.proposer.stopReason ?? new RaftError("ERR_STOPPED", "the cluster was stopped"));
    this.client.feed.end();
  }

  #peer(id: PeerId): SimulatedPeer {
    return findPeer(this.#peers, id).peer;
  }

  #reportsOf(peer: PeerId): Reports {
    return {
      trace: this.#settings.trace,
      publish: (process) => {
        this.#statusTable.publish(peer, statusReport(process.driver, process.incarnation));
        this.#peer(peer).onProgress(process);
      },
      onSnapshot: ({ index, bytes }, installed) => this.#emit({ type: "snapshot", peer, index, bytes, installed }),
      onSnapshotFailed: (error) => this.#emit({ type: "snapshot-failed", peer, error: errorData(error, error.code) }),
      onFailed: (error) => this.#peer(peer).onExit(error),
    };
  }

  #emit(event: EventData): void {
    if (event.type === "snapshot" && event.installed) this.lag.installed(event.peer);
    const isHidden = this.deploys.hides(event);
    this.#peer(event.peer).tell(() => {
      if (this.#isHalted || isHidden) return;
      const published = eventOf(event);
      this.#peerFailures.note(published);
      this.client.publish(published);
    });
    this.deploys.take(event);
    if (WAKING_EVENTS.has(event.type)) this.#endQuiescence();
  }

  #endQuiescence(): void {
    if (this.#settings.quiesce)
      for (const position of this.#peers.keys()) this.#world.deliver(position, { kind: "wake" });
  }

  /** @throws what a call to the supervisor's thread does after its end, or the error of a violation. */
  #checkRunning(): void {
    if (this.client.isStopped) throw new RaftError("ERR_STOPPED", "the supervisor was stopped", { outcome: "unknown" });
    this.awaited.check();
  }

  /** Acts on a peer. Settles once the client knows of the effects. */
  async #request<Value>(id: PeerId, action: (peer: SimulatedPeer) => Promise<Value>): Promise<Value> {
    this.#checkRunning();
    const peer = this.#peer(id);
    return this.#inOrder(() => action(peer).finally(() => new Promise<void>((told) => peer.tell(told))));
  }

  /** Begins an action after those that were requested earlier. */
  async #inOrder<Value>(action: () => Promise<Value>): Promise<Value> {
    this.#checkRunning();
    this.awaited.onChange();
    return this.awaited.hold<Value>(({ resolve, reject }) => {
      const begin = () => action().then(resolve, reject);
      this.#stream("test")(this.#world.queue.now, () => this.time.emit(() => this.#isHalted || begin()));
    });
  }

  #run(until: number, isDone: () => boolean): void {
    const world = this.#world;
    this.lag.sample();
    if (this.#isHalted) while (world.queue.step(until) && !isDone());
    else this.#inWorld(() => world.run(until, isDone));
  }

  /** Runs code that may call the machine or fail a check, unless the world has halted. */
  #inWorld(action: () => void): void {
    try {
      if (!this.#isHalted) this.#asMachine(action);
    } catch (violation) {
      this.#onViolation(violation);
    }
  }

  /** Runs code that may call the machine, with the clocks and random numbers that the machine must see. */
  #asMachine<Result>(run: () => Result): Result {
    if (!this.#isCustom) return run();
    seedCommands(this.id);
    setCommandSecret(this.#secret);
    try {
      return withReadings(COMMAND_READINGS, run);
    } finally {
      setCommandSeed(0);
      setCommandSecret(undefined);
    }
  }

  #stream(name: string): Stream {
    return this.#streams.getOrInsertComputed(name, () =>
      orderedStream(this.#world.queue, () => this.#draw.between(LATENCY_MS)),
    );
  }
}
