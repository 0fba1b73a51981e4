import { createRaft as createTraced, type RaftFactory } from "../../../actors/recording/traced-raft.ts";
import type { Delivery, Packet } from "../../../actors/transport/wire.ts";
import { crc32 } from "../../../base/bytes/crc32.ts";
import { invariant } from "../../../base/errors/errors.ts";
import type { ChannelReply, ChannelRequest } from "../../../cluster/client/protocol.ts";
import type { TraceStep } from "../../../cluster/monitoring/trace.ts";
import { secretOfSeed } from "../../../machine/release/secret.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { PeerId } from "../../../raft/message.ts";
import { majority } from "../../../raft/quorum.ts";
import { History } from "../history.ts";
import type { Violation as Illegal } from "../linearizability/check.ts";
import type { KeyValueInput } from "../linearizability/key-value.ts";
import { Checker } from "./checks/checker.ts";
import { Leases } from "./checks/leases.ts";
import { Chronicle, type RunListener } from "./chronicle.ts";
import type { FaultEnvironment } from "./compound-faults.ts";
import { describeFault, describePoint } from "./describe-fault.ts";
import { Draw } from "./draw.ts";
import { EventQueue } from "./event-queue.ts";
import type { Victim } from "./faults.ts";
import { inflict } from "./inflict.ts";
import { Operator } from "./operator.ts";
import type { Plan } from "./plan.ts";
import type { Process, Reports } from "./process.ts";
import { Pulse } from "./pulse.ts";
import { RareCrashes } from "./rare-crashes.ts";
import { type Release, type StoppedStore, Tenure } from "./release.ts";
import { type AppOptions, CHANNEL_MS, SimApp } from "./sim-app.ts";
import { Clients, PROBER } from "./sim-client.ts";
import { copyOf, SimNetwork } from "./sim-network.ts";
import { type Death, SimPeer } from "./sim-peer.ts";
import { TraceHash } from "./trace-hash.ts";
import type { NextStep } from "./workload.ts";

/** Follows a run. */
export interface Watcher extends RunListener {
  /** Called between any two events, to look at the faults that are in effect. It must change nothing. */
  observe?(world: World): void;
  /** The clients' history is not linearizable. */
  illegal?(violations: readonly Illegal<KeyValueInput, unknown>[]): void;
}

/** Takes over what a supervisor does for threads: it starts and restarts the peers, and carries their packets. */
interface Supervision {
  /** The peers' names. */
  readonly ids: readonly PeerId[];
  /** Sends a packet, which leaves at the time `at`. */
  send(packet: Packet, at: number): void;
  reportsOf(id: PeerId): Reports;
}

/** The options include the first release. */
export interface WorldOptions extends Release {
  /** With it, the world has no clients of its own, and nothing happens until a peer is started. */
  readonly supervision?: Supervision | undefined;
  readonly plan: Plan;
  readonly next: NextStep;
  /**
   * Creates the algorithm for each incarnation of a peer, which `options.id` and `options.incarnation` identify. With a
   * watcher, it also gets a function to report steps to. Default: creates the plain algorithm, or with a watcher one
   * that reports its steps.
   */
  readonly createRaft?: RaftFactory | undefined;
  readonly watcher?: Watcher | undefined;
  /** Default: inactive until a fault of the plan activates them. */
  readonly rareCrashes?: RareCrashes | undefined;
}

/**
 * A cluster with its disks, network and clients, in one thread and in virtual time. Only the plan decides what happens.
 */
export class World {
  readonly plan: Plan;
  readonly queue: EventQueue;
  readonly history: History<unknown, unknown>;
  readonly peers: readonly SimPeer[];
  readonly #positions: ReadonlyMap<PeerId, number>;
  readonly clients: Clients;
  readonly network: SimNetwork;
  readonly checker: Checker;
  readonly #operator: Operator;
  readonly #leases = new Leases();
  readonly hash = new TraceHash();
  /** Undefined without a watcher. */
  readonly chronicle: Chronicle | undefined;
  /** How often processes died, by crash point and role. */
  readonly deaths = new Map<string, number>();
  readonly #rareCrashes: RareCrashes;
  /** The peers outside the healed part, by position. Their faults are permanent. */
  #frozen: ReadonlySet<number> = new Set();
  /** The events of faults that have fallen due during `pauseFaults`. Undefined at any other time. */
  #postponed: (() => void)[] | undefined;
  readonly #apps: SimApp[] = [];
  /** The receivers of the apps' channels, whose client numbers follow the prober's. */
  readonly #receivers: ((replies: readonly ChannelReply[], at: number) => void)[] = [];
  /** The processes that have run a loop iteration. */
  readonly #started = new WeakSet<Process>();
  #tenure: Tenure;
  #iterations = 0;
  #violation: unknown;
  readonly #draw: Draw;
  readonly #options: WorldOptions;

  constructor(options: WorldOptions) {
    const { plan, next, createRaft, watcher, rareCrashes: ambush, supervision } = options;
    this.#options = options;
    this.#tenure = new Tenure(options);
    this.plan = plan;
    this.queue = new EventQueue(new Draw(plan.seed, "ties").random);
    this.#draw = new Draw(plan.seed, "world");
    this.#rareCrashes = ambush ?? new RareCrashes(new Draw(plan.seed, "ambush", "world"));
    this.history = new History(() => BigInt(Math.round(this.queue.now * 1e6)));
    const ids = supervision?.ids ?? Array.from({ length: plan.peers }, (_, at) => `p${at + 1}`);
    this.#positions = new Map(ids.map((id, position) => [id, position]));
    const chronicle = watcher && new Chronicle(watcher);
    this.chronicle = chronicle;
    const report = (violation: unknown) => {
      if (this.#violation === undefined) chronicle?.fails(violation);
      this.#violation ??= violation;
    };
    // Without automatic snapshots the log has no bound.
    const snapshotEvery = plan.snapshotEvery || Number.POSITIVE_INFINITY;
    this.checker = new Checker(ids, options, { ...plan, snapshotEvery }, report);
    this.#operator = new Operator(this.checker);
    this.network = new SimNetwork({
      peers: plan.peers,
      queue: this.queue,
      noise: plan.noise,
      hash: this.hash,
      tellsLoss: plan.tellsLoss,
      draw: new Draw(plan.seed, "network"),
      deliver: (to, delivery) => this.deliver(to, delivery),
    });
    this.peers = ids.map((id, position): SimPeer => {
      const peer: SimPeer = new SimPeer({
        plan,
        position,
        ids,
        queue: this.queue,
        checker: this.checker,
        tenure: () => this.#tenure,
        ambush: this.#rareCrashes,
        processOf: (other) => this.peers.find((peer) => peer.id === other && !peer.isPaused)?.process,
        draw: new Draw(plan.seed, "peer", id),
        createRaft: chronicle
          ? this.#watched((step) => chronicle.step(id, { ...step, at: peer.now }), createRaft)
          : createRaft,
        chronicle,
        reports: supervision?.reportsOf(id),
        send: supervision?.send ?? ((packet, at) => this.#send(position, packet, at)),
        reply: (client, replies, at) => this.#reply(client, replies, at),
        onDeath: (death) => this.#onDeath(position, death),
        onIteration: (process) => this.#addIteration(position, process),
      });
      return peer;
    });
    this.clients = new Clients({
      plan,
      queue: this.queue,
      next,
      history: this.history,
      report,
      staleLeaders: () => this.#staleLeaders(),
      draw: new Draw(plan.seed, "clients"),
      send: (client, to, request) => this.#request(client, to, request),
      startApp: (appOptions) => this.startApp(appOptions),
    });
    if (supervision !== undefined) return;
    for (const peer of this.peers) this.queue.add(this.#draw.between([0, 5]), () => peer.start());
    for (const fault of plan.faults)
      this.#addFaultEvent(fault.atMs, () => {
        chronicle?.note(undefined, this.queue.now, describeFault(fault, this.leader?.position ?? "none"));
        inflict({ ...this.#environment, operator: this.#operator }, fault);
      });
    this.clients.start();
  }

  /** The number of loop iterations of all peers. */
  get iterations(): number {
    return this.#iterations;
  }

  /**
   * Advances time to `until`, or until `isDone` returns true.
   * @throws Violation as soon as a check fails.
   */
  run(until: number, isDone?: () => boolean): void {
    this.#observe();
    for (;;) {
      Pulse.current.step(this.queue.now);
      const more = this.queue.step(until);
      this.#observe();
      if (this.#violation !== undefined) throw this.#violation;
      if (!more || isDone?.()) return;
    }
  }

  #observe(): void {
    this.chronicle?.advanceTo(this.queue.now);
    this.#options.watcher?.observe?.(this);
  }

  /** The release that runs, or that ran until the peers were stopped. */
  get tenure(): Tenure {
    return this.#tenure;
  }

  /** Whether a process has applied the first entry of the deployed release, and so has migrated its state. */
  get isMigrated(): boolean {
    return this.peers.some(({ process }) => process !== undefined && process.lastApplied >= this.checker.takenOverAt);
  }

  /** Kills all processes. None starts until `deploy`, and no packet or probe that is in flight arrives. Other faults go on. */
  stopPeers(): void {
    this.#tenure.isOver = true;
    for (const peer of this.peers) peer.stop();
    for (const peer of this.peers) peer.isCold = true;
  }

  /** See `Tenure.previousOf`. Undefined if the peers take no snapshots, since its run would end with one. */
  previousOf(next: Release): Release | undefined {
    if (this.plan.snapshotEvery === 0) return undefined;
    return this.#tenure.previousOf(next, this.#stoppedStores(), this.checker.commits.configurationAt().voters);
  }

  #stoppedStores(): StoppedStore[] {
    invariant(this.#tenure.isOver, () => "a release is deployed while peers run");
    return this.peers.filter(({ isDamaged }) => !isDamaged).map((peer) => peer.copyStore());
  }

  /**
   * Lets the stopped peers start with a release, under the rules of a real start. Without supervision they start at once,
   * except those whose disks are damaged or that the rules leave out, which are marked as failed.
   * @throws RaftError `ERR_MACHINE_MODULE` if the release is refused. Nothing has changed then.
   */
  deploy(release: Release): void {
    const stores = this.#stoppedStores();
    const { seed, ownBytes } = this.plan;
    const deployed = this.#tenure.admit(release, stores, this.checker.commits.configurationAt().voters);
    const { newest, previousVersion, leftOut } = deployed;
    this.#tenure = new Tenure(release, deployed);
    this.checker.deploy(release, { ...newest, previousVersion, ownBytes, secret: secretOfSeed(seed) });
    if (this.#options.supervision !== undefined) return;
    for (const peer of this.peers) peer.isDamaged ||= leftOut.has(peer.id);
    for (const peer of this.failDamaged()) this.#restart(peer, this.#draw.between([0, 5]));
  }

  /** Starts the client side of an app, with a channel to each peer. */
  startApp(options: AppOptions): SimApp {
    const app = new SimApp(this, options);
    this.#apps.push(app);
    return app;
  }

  /** See `AppEnvironment.attach`. */
  attach(process: Process, receive: (replies: readonly ChannelReply[], at: number) => void): number {
    const client = PROBER + this.#receivers.push(receive);
    process.driver.addClient(client);
    this.#peerOf(process)?.notify(process);
    return client;
  }

  /** Sends a request outside any channel. It is lost if the peer is down when it arrives, or after a deploy. */
  #request(client: number, to: number, request: ChannelRequest): void {
    const tenure = this.#tenure;
    this.queue.add(this.queue.now + this.#draw.between(CHANNEL_MS), () => {
      const process = this.peers[to]?.process;
      if (process !== undefined && !tenure.isOver) this.deliverRequest(client, process, request);
    });
  }

  /** See `AppEnvironment.deliverRequest`. */
  deliverRequest(client: number, process: Process, request: ChannelRequest): void {
    const peer = this.#peerOf(process);
    if (peer === undefined) return;
    this.checker.takes(process, client, request);
    process.takeRequest(client, request);
    peer.notify(process);
  }

  /** Undefined if the process has died. */
  #peerOf(process: Process): SimPeer | undefined {
    return this.peers.find((peer) => peer.process === process);
  }

  #reconnectApps(): void {
    this.queue.add(this.queue.now, () => {
      for (const app of this.#apps) app.reconnect();
    });
  }

  /** Adds a remark to the trace. */
  note(text: string): void {
    this.#note(undefined, text);
  }

  /** Ends all faults of these peers and of the links between them. All other faults become permanent. */
  heal(healed: readonly SimPeer[]): void {
    const inside = new Set(healed);
    this.#frozen = new Set(this.peers.filter((peer) => !inside.has(peer)).map(({ position }) => position));
    this.network.heal(healed.map(({ position }) => position));
    this.#rareCrashes.deactivate();
    this.#operator.stop();
    for (const app of this.#apps) app.heal();
    for (const peer of this.peers) {
      peer.disarm();
      peer.stalls.clear();
      if (!inside.has(peer)) continue;
      Object.assign(peer, { slowMs: 0, applyMs: 0, restoreMs: 0, isFull: false, failing: undefined });
      peer.resume();
      this.#restart(peer, this.#draw.between([5, 100]));
    }
    this.#note(undefined, `only ${healed.map(({ id }) => id).join(" ")} are healthy from here on`);
  }

  /** Like {@link heal}, but only for a while, in which no fault begins. @returns a function that lets the faults go on. */
  pauseFaults(healed: readonly SimPeer[]): () => void {
    const postponed: (() => void)[] = [];
    this.#postponed = postponed;
    this.heal(healed);
    return () => {
      this.#postponed = undefined;
      this.#frozen = new Set();
      this.network.resumeFaults();
      this.note("the faults go on");
      for (const event of postponed) this.queue.add(this.queue.now, event);
    };
  }

  /** Fails all peers with damaged disks, whether they have detected the damage or not. @returns the others. */
  failDamaged(): SimPeer[] {
    for (const peer of this.peers) if (peer.isDamaged) peer.giveUp();
    return this.peers.filter((peer) => !peer.isDamaged);
  }

  /**
   * Draws a majority of the voters. None of them has a damaged disk. While a membership change is pending, the logs
   * determine which majority can elect a leader, so the result has all such voters of the old and the new
   * configurations.
   */
  drawMajority(): SimPeer[] {
    const { configurations } = this.#operator;
    const sound = this.peers.filter(
      ({ id, isDamaged }) => !isDamaged && configurations.some(({ voters }) => voters.includes(id)),
    );
    return configurations.length > 1
      ? sound
      : this.#draw.shuffled(sound).slice(0, majority(configurations[0].voters.length));
  }

  /** The peers of the last committed configuration. No leader keeps the others up to date. */
  get members(): SimPeer[] {
    const members = membersOf(this.checker.commits.configurationAt());
    return this.peers.filter(({ id }) => members.includes(id));
  }

  /** Whether the live processes of all members have answered every call that they accepted. */
  get hasAnswered(): boolean {
    const living = this.members.flatMap(({ process }) => process ?? []);
    return this.checker.haveAnswered(new Set(living));
  }

  /** The peer that leads in the latest term. */
  get leader(): SimPeer | undefined {
    let found: SimPeer | undefined;
    for (const peer of this.peers) {
      if (peer.process?.raft.role !== "leader") continue;
      if (found === undefined || peer.process.raft.currentTerm > (found.process?.raft.currentTerm ?? 0)) found = peer;
    }
    return found;
  }

  /** Makes a factory whose instances report their steps. They get a frozen clock, since reading a peer's clock advances it. */
  #watched(tell: (step: TraceStep) => void, create: RaftFactory = createTraced): RaftFactory {
    return (options, stored, reader, clock) => {
      const now = clock.now();
      return create(options, stored, reader, { now: () => now }, tell);
    };
  }

  #send(from: number, packet: Packet, at: number): void {
    this.network.send(from, this.#positions.get(packet.to) ?? from, packet, at);
  }

  /** Puts a delivery into the inbox of the peer at this position. */
  deliver(to: number, delivery: Delivery): void {
    const peer = this.peers[to];
    if (peer === undefined) return;
    if (delivery.kind === "packet" && this.#isFromBeforeStop(delivery)) return;
    const { process, lingering } = peer;
    if (delivery.kind === "packet" && this.plan.fenced) {
      const { from, fromIncarnation, toIncarnation } = delivery;
      const sender = this.peers[this.#positions.get(from) ?? to]?.process;
      if (sender?.incarnation !== fromIncarnation) return;
      if (process === undefined) return;
      if (toIncarnation !== 0 && toIncarnation !== process.incarnation) {
        this.#notifyOfRestart(peer, delivery);
        return;
      }
    }
    // A receiver may write into a packet, so each gets a copy of its own.
    const copy = lingering === undefined || this.plan.fenced ? undefined : copyOf(delivery);
    if (process?.take(delivery)) peer.notify(process);
    if (copy !== undefined && lingering?.take(copy)) peer.notify(lingering);
  }

  /** Such a packet could carry commands that the start of the next release has not seen. */
  #isFromBeforeStop({ from, fromIncarnation }: Packet): boolean {
    return fromIncarnation <= (this.peers[this.#positions.get(from) ?? -1]?.stoppedIncarnation ?? 0);
  }

  /**
   * Notifies a sender that the incarnation it addressed is dead, as the real network does. Fixed voters must manage
   * without that, since their pre-votes announce them. A learner sends only replies.
   */
  #notifyOfRestart({ id, position }: SimPeer, { from, toIncarnation: incarnation }: Packet): void {
    if (this.plan.voters === this.plan.peers) return;
    const down = { kind: "down", peer: id, incarnation } as const;
    this.network.notifyDown(position, this.#positions.get(from) ?? position, down, this.queue.now);
  }

  #reply(client: number, replies: readonly ChannelReply[], at: number): void {
    for (const reply of replies) this.checker.replies(client, reply);
    if (client === 0) return;
    for (const reply of replies) {
      this.hash.addText(reply.kind);
      if (reply.kind === "results") this.hash.add(crc32(reply.results));
      if (reply.kind === "answers") this.hash.add(crc32(reply.answers));
    }
    if (client !== PROBER) this.#receivers[client - PROBER - 1]?.(replies, at);
    else {
      this.queue.add(at + this.#draw.between(CHANNEL_MS), () => {
        for (const reply of replies) this.clients.receive(reply);
      });
    }
  }

  #addIteration(position: number, process: Process): void {
    const { raft, lastApplied } = process;
    this.#iterations++;
    if (!this.#started.has(process)) this.#reconnectApps();
    this.#started.add(process);
    const { hash } = this;
    if (this.plan.leases && raft.role === "leader") this.#checkLeases(process);
    // A candidate that takes a snapshot passes crash points that processes seldom pass in this role.
    if (this.#rareCrashes.isActive && raft.role.endsWith("candidate")) process.driver.requestSnapshot();
    hash.add(this.queue.now);
    hash.add(position);
    hash.addText(raft.role);
    for (const value of [raft.currentTerm, raft.commitIndex, raft.log.lastIndex, lastApplied]) hash.add(value);
  }

  /** Checks the leases of all leaders but those that are in the middle of a loop iteration. */
  #checkLeases(iterating: Process): void {
    const { now } = this.queue;
    this.#leases.committed(this.checker.commits.lastIndex, iterating.busyUntil);
    for (const { process, clock } of this.peers) {
      if (process?.raft.role !== "leader" || (process !== iterating && process.busyUntil > now)) continue;
      this.#leases.check(process, process.raft.leaseIndex(clock.now()), now);
    }
  }

  /** A process has died. Its peer starts again after a while, unless it is marked as failed. */
  #onDeath(position: number, { process, role, point }: Death): void {
    const peer = this.peers[position];
    if (peer === undefined) return;
    const key = `${point} / ${role}`;
    this.deaths.set(key, (this.deaths.get(key) ?? 0) + 1);
    this.hash.addText(key);
    this.#reconnectApps();
    if (process !== undefined) this.checker.died(process);
    const { newsLateMs } = peer;
    peer.newsLateMs = 0;
    if (this.peers.every((each) => each.process === undefined && each.lingering === undefined)) {
      for (const each of this.peers) each.isCold = true;
    }
    const cause = point === "disk" ? "on an error, such as a failed write" : describePoint(point);
    this.chronicle?.dies(peer.id, this.queue.now);
    this.#note(peer, `** dies: ${cause}${peer.isGivenUp ? ", and is marked as failed" : ""}`);
    if (process !== undefined && this.plan.news) {
      const down = { kind: "down", peer: peer.id, incarnation: process.incarnation } as const;
      for (const other of this.peers) {
        if (other !== peer && other.isUp)
          this.network.notifyDown(position, other.position, down, this.queue.now + newsLateMs);
      }
    }
    const downMs = peer.downMs > 0 ? peer.downMs : this.#draw.between([10, 500]);
    peer.downMs = 0;
    if (this.#options.supervision === undefined) this.#restart(peer, downMs);
  }

  #restart(peer: SimPeer, delayMs: number): void {
    if (peer.isGivenUp || peer.isUp) return;
    this.queue.add(this.queue.now + delayMs, () => {
      if (this.#tenure.isOver || this.#frozen.has(peer.position) || peer.isGivenUp || peer.isUp) return;
      this.#note(peer, "** starts");
      peer.start();
    });
  }

  /** The positions of peers that consider themselves leader though another leads in a later term. */
  #staleLeaders(): number[] {
    const latest = this.leader?.process?.raft.currentTerm ?? 0;
    const positions: number[] = [];
    for (const { process, position } of this.peers) {
      if (process?.raft.role === "leader" && process.raft.currentTerm < latest) positions.push(position);
    }
    return positions;
  }

  #find(victim: Victim): SimPeer | undefined {
    return victim === "leader" ? this.leader : this.peers[victim];
  }

  get #environment(): FaultEnvironment {
    const { peers, network, clients, queue } = this;
    return {
      peers,
      network,
      clients,
      queue,
      draw: this.#draw,
      rareCrashes: this.#rareCrashes,
      find: (victim) => this.#find(victim),
      later: (ms, then, peer) => this.#later(ms, then, peer),
    };
  }

  /** Calls `then` after `ms`, mostly to end a fault. Does nothing if the fault has become permanent by then. */
  #later(ms: number, then: () => void, peer?: SimPeer): void {
    this.#addFaultEvent(this.queue.now + ms, () => {
      if (peer === undefined ? this.#frozen.size === 0 : !this.#frozen.has(peer.position)) then();
    });
  }

  /** Adds an event that begins, continues or ends a fault. It waits while the faults are paused. */
  #addFaultEvent(at: number, event: () => void): void {
    this.queue.add(at, () => {
      if (this.#postponed === undefined) event();
      else this.#postponed.push(event);
    });
  }

  #note(peer: SimPeer | undefined, text: string): void {
    this.chronicle?.note(peer?.id, this.queue.now, text);
  }
}
