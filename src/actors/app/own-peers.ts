import { MessageChannel, type MessagePort } from "node:worker_threads";
import { fromErrorData } from "../../base/errors/error-data.ts";
import { RaftError, type Warn } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { hashSeed, seededRandom } from "../../base/random.ts";
import { appFlags } from "../../base/system/app-flags.ts";
import { withTimeout } from "../../base/time/with-timeout.ts";
import { type AskArchiver, afterEnd, noArchive } from "../../cluster/client/archived.ts";
import type { CallOptions } from "../../cluster/client/call.ts";
import { aborted } from "../../cluster/client/call-errors.ts";
import type { Proposed, ProposeOptions, QueryOptions } from "../../cluster/client/call-options.ts";
import { AppEnd } from "../../cluster/client/channel-ends.ts";
import { type Backend, Client, findPeer } from "../../cluster/client/client.ts";
import type { PurgeStep } from "../../cluster/client/purge.ts";
import type { LocalMap } from "../../cluster/client/session-options.ts";
import { PeerFailures, replayStall, type StallCause } from "../../cluster/client/stall-cause.ts";
import { checksOf } from "../../cluster/deploy/checks.ts";
import type { MachineFacts } from "../../cluster/deploy/version-admission.ts";
import { type OpenedCluster, recordedMembers } from "../../cluster/directory/open-cluster.ts";
import { storedPeersOf } from "../../cluster/directory/stored-cluster.ts";
import { createWriteCounters, WriteCounters } from "../../cluster/kv/map/write-counters.ts";
import { type ClusterConfiguration, type ClusterEvent, eventOf } from "../../cluster/monitoring/cluster-event.ts";
import type { PeerDebugState } from "../../cluster/monitoring/debug-state.ts";
import { logReport } from "../../cluster/monitoring/logger.ts";
import type { ReplayNotice, ReplayProgress } from "../../cluster/monitoring/replay-tracker.ts";
import type { AppliedEntry, TraceStep } from "../../cluster/monitoring/trace.ts";
import { type ParsedOptions, settingsOf } from "../../cluster/options/supervisor-options.ts";
import { Control } from "../../cluster/threads/control.ts";
import type { ThreadLease } from "../../cluster/threads/idle-threads.ts";
import { createMachineCalls, MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { startRun } from "../../cluster/threads/thread.ts";
import type { PeerId } from "../../raft/message.ts";
import { createFence, Fence } from "../../storage/lock/fence.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { Exchange } from "../attach/exchange.ts";
import { ArchiveCell } from "../shared/archive-cell.ts";
import { DiskFaults, diskInForce } from "../shared/disk-faults.ts";
import { createGates, guardExit } from "../shared/gates.ts";
import { Intake } from "../shared/intake.ts";
import type { HoldNotice, LogLine, Notification, SharedWords } from "../shared/protocol.ts";
import { createStatusTable, type PeerStatus, StatusTable } from "../shared/status-table.ts";
import type { Deploy, SupervisorThreadData } from "../supervision/supervision.ts";
import type { CallLimits, SupervisorApi } from "../supervision/supervisor-thread.ts";
import { ClientNetwork } from "../transport/client-network.ts";
import { type FaultCall, FaultTable } from "../transport/faults.ts";
import { createLinks, LinkTable } from "../transport/link-memory.ts";
import { firstRoster, POSITIONS, type Roster } from "../transport/roster.ts";
import { wake } from "../transport/wakeup.ts";
import { AbortableCalls } from "./abortable-calls.ts";
import { isProposeTraced, publishEvent, tracePropose } from "./diagnostics-channels.ts";
import type { ScriptedFaults } from "./fault-control.ts";
import { parseClockFault, parseDiskFault } from "./fault-options.ts";
import { Holds } from "./holds.ts";
import { type ChangeOptions, parseChangeOptions } from "./membership-options.ts";
import { Peer, type PeerAction, type PeerBackend } from "./peer-handle.ts";

/** How long a stop waits for the supervisor's thread to exit, if an archive's folder or a wedged peer may block it. */
const EXIT_MS = 3_000;

/**
 * The backend of a `Supervisor`. It starts the supervisor's thread, which runs the peers, and follows their channels,
 * events and membership on the app's thread. It releases the directory when it closes.
 */
export class OwnPeers implements Backend, PeerBackend {
  readonly client: Client;
  /** Gets each error that the supervisor's thread logs. */
  onLogged: Warn | undefined;
  /** Calls the procedures of the supervisor's thread. */
  readonly thread: Control<SupervisorApi>;
  readonly directory: OpenedCluster;
  readonly links: LinkTable;
  /** What the peers have reported of a state machine of the user's, as of the last start or deploy. */
  machine: MachineFacts = { version: undefined, hasMap: true };
  readonly exchange = new Exchange((peer) => this.runningQuery(peer));
  readonly reportsExits = true;
  readonly identity = () => ({
    id: this.directory.cluster,
    directories: this.#options.directories ?? [this.directory.path],
  });
  readonly debugStates = new Map<PeerId, PeerDebugState>();
  /** A handle for each slot of the roster. */
  peers: readonly Peer[];
  configuration: ClusterConfiguration;
  /** See `Successions.current`. */
  successors: ReadonlyMap<PeerId, PeerId> = new Map();
  /** The long replays, as of the latest sample. */
  replays: readonly ReplayProgress[] = [];
  /** See `Supervisor.feedRelay`. */
  #beforeStop: (() => Promise<boolean>) | undefined;
  readonly #options: ParsedOptions;
  readonly #supervisor: () => object;
  readonly #worker: ThreadLease;
  readonly #shared: SharedWords;
  readonly #statusTable: StatusTable;
  readonly #fence: Fence;
  readonly #diskFaults: DiskFaults;
  readonly #localMap: LocalMap;
  readonly #clientFaults: FaultTable;
  readonly #clientNetwork: ClientNetwork;
  readonly #peerFailures = new PeerFailures();
  #endExitGuard: () => void;
  readonly #calls: AbortableCalls;
  readonly #holds: Holds;
  readonly #wallOffset: Float64Array;
  #roster: Roster;
  /** Whether a state machine has ever hung in native code. Its peer may have been removed since. */
  #hasHung = false;

  /** @param supervisor returns the object that the messages of the diagnostics channels name. */
  constructor(options: ParsedOptions, directory: OpenedCluster, supervisor: () => object) {
    const ids = directory.peers.map(({ id }) => id);
    const roster = firstRoster(ids);
    const shared = createSharedWords(roster);
    this.#options = options;
    this.directory = directory;
    this.#supervisor = supervisor;
    this.#roster = roster;
    this.peers = ids.map((id) => new Peer(id, this));
    this.configuration = { voters: directory.initial, learners: [], removed: [] };
    this.#shared = shared;
    this.#wallOffset = new Float64Array(shared.wallOffset);
    this.#statusTable = new StatusTable(shared.statusTable, roster);
    this.#fence = new Fence(shared.fence);
    this.#diskFaults = new DiskFaults(shared.diskFaults);
    this.#localMap = {
      counters: new WriteCounters(shared.writes),
      wall: () => this.client.proposer.clock.wall(),
      appliedIfHealthy: () => this.#appliedIfHealthy(),
    };
    this.links = new LinkTable(shared.links, roster);
    this.#clientFaults = new FaultTable(ids);
    this.#clientNetwork = new ClientNetwork(this.#clientFaults, seededRandom(hashSeed(options.seed, "clients")));
    // A dead leader is usually replaced within `retryMs`.
    this.client = new Client({ ...options, peers: ids, retryMs: options.electionMs[1] * 2 }, this);

    const { port1, port2 } = new MessageChannel();
    this.#worker = spawnSupervisor(options, directory, shared, port2);
    this.#endExitGuard = guardExit(new Int32Array(shared.gates));
    this.thread = new Control(port1, this.#worker);
    this.#calls = new AbortableCalls(this.thread);
    this.#holds = new Holds({
      send: (request) => this.thread.call("hold", request),
      wait: (begin) => new Promise((resolve, reject) => begin({ resolve, reject })),
      checkPeer: (id) => this.checkPeer(id),
      warn: this.client.warn,
    });
    // Notifications share the port with the results of calls, so a result arrives after those that were sent before it.
    port1.on("message", (message: Notification | LogLine | HoldNotice | ReplayNotice | { readonly kind?: never }) => {
      if (message.kind !== undefined) this.#onNotification(message);
    });
    // An `exit` follows every `error`.
    let cause: unknown;
    this.#worker.on("error", (error: unknown) => {
      cause = error;
    });
    this.#worker.once("exit", () => {
      if (this.client.isStopped) return;
      const message = `the supervisor's thread has died${cause instanceof Error ? `: ${cause.message}` : ""}`;
      this.client.fail(new RaftError("ERR_STOPPED", message, { outcome: "unknown", cause }));
      this.#markDown();
    });
  }

  /** Whether the cluster is running and is certain to hold its directory's lock right now. */
  get ownsDirectory(): boolean {
    return !this.client.isStopped && this.#fence.isOpen;
  }

  /** It sweeps for the attached processes too. */
  get sweeps(): boolean {
    return !this.#options.isReadOnly;
  }

  get tracesStop(): boolean {
    return this.#options.trace !== false;
  }

  /** See `FaultTable.connected`. */
  get connected(): ReadonlySet<PeerId> {
    return this.#clientFaults.connected;
  }

  /** Whether any peer is currently in a state machine call. */
  get isWorking(): boolean {
    return this.#roster.some(({ id }) => this.callsOf(id).current.call !== "none");
  }

  /** The state machine calls of one of `peers`. */
  callsOf(id: PeerId): MachineCalls {
    return new MachineCalls(this.#shared.calls, findPeer(this.#roster, id).position);
  }

  /** The handle of a peer, which a later change may have removed already. */
  handleOf(id: PeerId): Peer {
    return this.peers.find((peer) => peer.id === id) ?? new Peer(id, this);
  }

  /** The path of a peer's folder. @throws RaftError `ERR_DIRECTORY_ABSENT` */
  async folderOf(id: PeerId): Promise<string> {
    const peer = storedPeersOf(await this.directory.stored()).find((one) => one.id === id);
    if (peer === undefined || peer.absence !== undefined) throw peer?.absence ?? removed(id);
    return peer.path;
  }

  /** The faults between peers are injected in the supervisor's thread, and those of clients in this one, which also tracks isolation and rules. */
  faults(): ScriptedFaults<PeerId> {
    const { thread } = this;
    // Only the supervisor's thread refuses an unknown peer or a wrong rule, so that faults between peers settle in the order of their calls.
    const isTracked = (id: PeerId) => !this.client.isStopped && this.#roster.some((peer) => peer.id === id);
    return {
      partition: (...groups) => thread.call("partition", ...groups),
      isolate: async (id) => {
        if (isTracked(id)) this.#clientFaults.isolate(id);
        await thread.call("isolate", id);
      },
      connect: async (id) => {
        if (isTracked(id)) this.#clientFaults.connect(id);
        await thread.call("connect", id);
      },
      heal: async () => {
        if (!this.client.isStopped) this.#clientFaults.heal();
        this.client.proposer.reroute();
        await Promise.all([thread.call("heal"), this.#holds.releaseAll()]);
      },
      link: (from, to, rule) => {
        unlessThrown(() => this.#clientFaults.link(from, to, rule));
        return thread.call("link", from, to, rule);
      },
      all: (rule) => {
        unlessThrown(() => this.#clientFaults.all(rule));
        return thread.call("all", rule);
      },
      client: async (name, reach) => {
        this.#clientFaults.client(name, reach);
        this.client.injectFaults(this.#clientNetwork);
        this.client.proposer.reroute();
      },
      labrpc: async (profile) => {
        unlessThrown(() => this.#clientFaults.labrpc(profile));
        await thread.call("labrpc", profile);
      },
      hold: (match) => this.#holds.start(match),
      disk: async (id, fault) => {
        this.#checkRunning();
        this.#diskFaults.set(findPeer(this.#roster, id).position, parseDiskFault(fault));
      },
      clock: async (fault) => {
        this.#checkRunning();
        this.#wallOffset[0] = parseClockFault(fault);
        this.client.onClockSet();
      },
    };
  }

  /** The injected faults that neither the peers' states nor the blocked links show. */
  faultsInForce(): FaultCall[] {
    const ofDisks = this.#roster.flatMap(({ id, position }) => diskInForce(id, this.#diskFaults.get(position)));
    return [...this.#holds.inForce, ...ofDisks, ...this.#clientFaults.inForce];
  }

  #checkRunning(): void {
    if (this.client.isStopped) throw new RaftError("ERR_STOPPED", "the supervisor was stopped");
  }

  /** Makes a change, a transfer or a snapshot. When it settles, `peers` and `configuration` show its effects. */
  async change<Result>(
    options: ChangeOptions,
    call: (thread: Control<SupervisorApi>, limits: CallLimits) => Promise<Result>,
  ): Promise<Result> {
    const { signal, timeoutMs } = parseChangeOptions(options);
    this.#checkRunning();
    if (signal?.aborted) throw aborted(signal);
    return this.#calls.call(timeoutMs, signal, call);
  }

  readonly askArchiver: AskArchiver = async (remainingMs, signal, onlyIfBehind) => {
    if (this.#options.archive === undefined) throw noArchive();
    return this.#callUnlessEnded(remainingMs(), signal, (thread, limits) =>
      thread.call("archived", limits, onlyIfBehind),
    );
  };

  readonly purgeStep: PurgeStep = (state, signal) =>
    this.#callUnlessEnded(undefined, signal, (thread, limits) => thread.call("purgeStep", state, limits));

  /** The reason for the cluster's end replaces the error of the call. */
  readonly #callUnlessEnded: AbortableCalls["call"] = async (...call) => {
    this.throwIfEnded();
    return this.#calls.call(...call).catch((error: unknown) => {
      this.throwIfEnded();
      throw error;
    });
  };

  /** @throws RaftError `ERR_ARCHIVE_MISMATCH` after a takeover, and `ERR_STOPPED` after any other end. */
  throwIfEnded(): void {
    const { stopReason } = this.client.proposer;
    if (stopReason !== undefined) throw afterEnd(stopReason);
  }

  /** Waits up to an election timeout until the client knows a new leader, which it learns from the peers' channels. */
  async learnLeader(id: PeerId): Promise<void> {
    const isKnown = () =>
      this.client.proposer.leader === id || this.#isRemoved(id) || this.status(id).role !== "leader";
    if (isKnown()) return;
    const events = this.client.events({});
    const timer = setTimeout(() => events.return?.(), this.#options.electionMs[1]);
    for await (const _event of events) if (isKnown()) break;
    clearTimeout(timer);
  }

  /**
   * Prepares a run of a test cluster's deploy, once the peers have stopped.
   * @param checkReplay the option of this start.
   */
  async prepareDeploy(checkReplay = this.#options.checks.code): Promise<Deploy> {
    const stored = await this.directory.stored();
    this.#checkRunning();
    const ids = this.peers.map(({ id }) => id);
    const gates = createGates();
    this.#endExitGuard();
    this.#endExitGuard = guardExit(new Int32Array(gates));
    // A test's releases lie side by side, and so may have any names.
    const checks = { ...checksOf(checkReplay, !this.directory.temporary), names: false };
    return { checks, members: recordedMembers(stored, ids), gates };
  }

  feedRelay(feed: MessagePort, beforeStop?: () => Promise<boolean>): void {
    this.#beforeStop = beforeStop;
    this.#worker.postMessage(feed, [feed]);
  }

  // What the handles of the peers use.

  propose(command: unknown, options: ProposeOptions | undefined, to?: PeerId): Promise<Proposed> {
    if (to !== undefined && this.#isRemoved(to)) return Promise.reject(removed(to));
    const { client } = this;
    if (!isProposeTraced()) return client.propose(command, options, to);
    const context = { supervisor: this.#supervisor(), command, peer: to };
    return tracePropose(() => client.propose(command, options, to), context);
  }

  query(query: unknown, options: QueryOptions, to: PeerId): Promise<unknown> {
    return this.#isRemoved(to) ? Promise.reject(removed(to)) : this.client.query(query, options, to);
  }

  status(id: PeerId): PeerStatus {
    if (this.#isRemoved(id)) throw removed(id);
    return this.#statusTable.status(id);
  }

  async control(action: PeerAction, id: PeerId): Promise<void> {
    if (this.#isRemoved(id)) throw removed(id);
    // Resolve only once no call is still waiting for the exited thread.
    const ended = action === "crash" || action === "stopPeer" ? this.client.proposer.channelEnd(id) : undefined;
    await this.thread.call(action, id);
    await ended;
  }

  snapshot(id: PeerId): Promise<number> {
    return this.#isRemoved(id) ? Promise.reject(removed(id)) : this.thread.call("snapshot", id);
  }

  // What the client uses.

  checkPeer(id: PeerId): void {
    findPeer(this.peers, id);
  }

  hasMap(): boolean {
    return this.machine.hasMap;
  }

  localMap(): LocalMap {
    return this.#localMap;
  }

  /** See `LocalMap.appliedIfHealthy`. */
  #appliedIfHealthy(): number | undefined {
    const { leader, isSuspended } = this.client.proposer;
    if (leader === undefined || isSuspended || this.#isRemoved(leader) || !this.ownsDirectory) return undefined;
    if (this.links.hasFault || this.#clientFaults.hasClientFaults || this.wallOffsetMs() !== 0) return undefined;
    for (const { id, position } of this.#roster) {
      const isAbsent = this.#statusTable.stateOf(id) !== "up" && this.configuration.voters.includes(id);
      if (isAbsent || this.#diskFaults.has(position)) return undefined;
    }
    return this.#statusTable.lastAppliedOf(leader);
  }

  wallOffsetMs(): number {
    return this.#wallOffset[0] as number;
  }

  runningQuery(id: PeerId): number | undefined {
    return this.#isRemoved(id) ? undefined : this.callsOf(id).queryId;
  }

  stallCause(kind: CallOptions["kind"] = "propose"): StallCause {
    const { leader } = this.client.proposer;
    const ofPeers = this.#peerFailures.stallCause(this.configuration.voters, leader !== undefined);
    return ofPeers ?? replayStall(this.replays, kind, leader);
  }

  givenUpCause(): StallCause {
    return this.#peerFailures.givenUpCause(this.configuration.voters);
  }

  onLeader(peer: PeerId, term: number): void {
    this.#publish({ type: "leader", peer, term });
  }

  onApplied(peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]): void {
    this.#report({ type: "applied", peer, incarnation, entries }, this.#options.trace !== false);
  }

  onTrace(peer: PeerId, incarnation: number, steps: readonly TraceStep[]): void {
    this.#report({ type: "trace", peer, incarnation, steps }, this.#options.trace === true);
  }

  onDebugState(peer: PeerId, debugState: PeerDebugState): void {
    this.debugStates.set(peer, debugState);
  }

  onWatchers(count: number): void {
    Atomics.store(new Int32Array(this.#shared.watchers), 0, count);
    // A quiescent peer would not look until the next probe.
    for (let position = 0; position < POSITIONS; position++) wake(new Int32Array(this.#shared.wakeups), position);
  }

  async close(): Promise<void> {
    this.#holds.stop();
    // A slow disk must not delay the stop.
    this.#diskFaults.clear();
    const isDemanded = this.#beforeStop !== undefined && (await this.#beforeStop());
    await this.thread.call("stop", { isTemporary: this.directory.temporary, isDemanded }).catch(() => {});
    this.client.proposer.endChannels();
    // A thread cannot exit while one of its file operations hangs. Its peers have stopped, so it is safe to abandon.
    const exited = (this.#worker.release?.() ?? this.#worker.terminate()).then(() => true);
    const mayHang = this.#hasHung || this.#options.archive !== undefined;
    const hasExited = await (mayHang ? withTimeout(exited, EXIT_MS) : exited);
    const isStoreOpen = this.#hasHung && !hasExited;
    if (!isStoreOpen) this.#worker.unref();
    this.thread.close();
    this.#endExitGuard();
    this.client.feed.end();
    this.#markDown();
    if (!isStoreOpen) return this.directory.release();
    const message =
      "a peer hangs in native code: until its call returns, the directory stays locked and the process cannot exit";
    this.client.warn(new RaftError("ERR_WEDGED", message));
    exited.then(() => this.directory.release()).catch(this.client.warn);
  }

  /** Marks running peers as down. If the supervisor's thread died without stopping them, they died with it. */
  #markDown(): void {
    for (const { id } of this.peers) {
      const { state } = this.status(id);
      if (state === "up" || state === "paused") this.#statusTable.setState(id, "down");
    }
  }

  #isRemoved(id: PeerId): boolean {
    return !this.#roster.some((slot) => slot.id === id);
  }

  #onNotification(notification: Notification | LogLine | HoldNotice | ReplayNotice): void {
    switch (notification.kind) {
      case "channel": {
        const position = this.#roster.find(({ id }) => id === notification.peer)?.position ?? 0;
        const wakeups = new Int32Array(this.#shared.wakeups);
        const port = new AppEnd(notification.port, notification.memory, () => wake(wakeups, position));
        this.client.proposer.addChannel(notification.peer, this.exchange.share(notification.peer, port));
        break;
      }
      case "event":
        this.#publish(eventOf(notification.event));
        break;
      case "members":
        this.successors = notification.successors;
        this.#setMembers(notification.roster, notification.configuration);
        break;
      case "hold":
        this.#holds.take(notification.report);
        break;
      case "replays":
        this.replays = notification.replays;
        break;
      case "log": {
        const error = fromErrorData(notification.error);
        logReport(this.#options.logger, notification.level, error);
        this.onLogged?.(error);
        break;
      }
      case "lost": {
        const cause = fromErrorData(notification.error);
        this.client.fail(new RaftError("ERR_STOPPED", `the cluster has ended: ${cause.message}`, { cause }));
        break;
      }
      default:
        notification satisfies never;
    }
  }

  #setMembers(roster: Roster, configuration: ClusterConfiguration): void {
    const ids = roster.map(({ id }) => id);
    // A wedged thread reports no exit.
    for (const { id } of this.#roster) if (!ids.includes(id)) this.client.proposer.endChannel(id);
    for (const id of this.debugStates.keys()) if (!ids.includes(id)) this.debugStates.delete(id);
    this.#roster = roster;
    this.configuration = configuration;
    this.peers = ids.map((id) => this.handleOf(id));
    this.#statusTable.setRoster(roster);
    this.links.setRoster(roster);
    this.#clientFaults.setPeers(ids);
    this.client.feed.meter.setPeers(ids);
  }

  #publish(event: ClusterEvent): void {
    if (event.type === "down") this.client.proposer.endChannel(event.peer, "down");
    this.#hasHung ||= event.type === "wedged" && event.error !== undefined;
    this.#peerFailures.note(event);
    this.client.publish(event);
    publishEvent(this.#supervisor(), event);
  }

  /** @param isForAll whether the `trace` option enables the event for all readers, not just for subscribers. */
  #report(event: ClusterEvent, isForAll: boolean): void {
    if (isForAll) this.#publish(event);
    else this.client.feed.pushToWatchers(event);
  }
}

function createSharedWords(roster: Roster): SharedWords {
  const words = (count: number) => new SharedArrayBuffer(count * Int32Array.BYTES_PER_ELEMENT);
  return {
    gates: createGates(),
    statusTable: createStatusTable(roster),
    calls: createMachineCalls(POSITIONS),
    pauses: words(POSITIONS),
    wakeups: words(POSITIONS),
    fence: createFence(),
    links: createLinks(roster.length),
    watchers: words(1),
    writeBackLock: words(1),
    archive: new ArchiveCell().buffer,
    intake: new Intake().buffer,
    diskFaults: new DiskFaults().buffer,
    writes: createWriteCounters(),
    wallOffset: new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT),
  };
}

function spawnSupervisor(options: ParsedOptions, directory: OpenedCluster, shared: SharedWords, control: MessagePort) {
  const { peers, initial, retired, successions, hasChanged, cluster, former } = directory;
  const handover = directory.handOver();
  const workerData: SupervisorThreadData = {
    peers,
    initial,
    retired,
    successions,
    hasChanged,
    cluster,
    former,
    handover,
    settings: settingsOf(options),
    shared,
    preloads: appFlags().preloads,
    control,
  };
  const transferList = [control, ...("disks" in handover ? [handover.disks] : [])];
  const { reuseThreads } = options;
  return startRun("actors/supervision/supervisor-thread", {
    name: "flotilla supervisor",
    workerData,
    transferList,
    reuseThreads,
    // This thread runs no code of the user, and a temporary cluster is seldom the last of its process. Bun cannot tell
    // what a run has left in a thread.
    isReusedByDefault: directory.temporary && process.versions["bun"] === undefined,
  });
}

function removed(id: PeerId): RaftError {
  return new RaftError("ERR_UNKNOWN_PEER", `${id} has been removed from the cluster; use one of supervisor.peers`);
}
