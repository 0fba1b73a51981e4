import type { MessagePort } from "node:worker_threads";
import { type ErrorData, errorData, fromErrorData } from "../../base/errors/error-data.ts";
import { RaftError, type Warn } from "../../base/errors/errors.ts";
import { warnOnce } from "../../base/errors/warn-once.ts";
import { NODE_CLOCK } from "../../base/time/clock.ts";
import { everyTick } from "../../base/time/ticks.ts";
import { withTimeout } from "../../base/time/with-timeout.ts";
import type { DeployChecks } from "../../cluster/deploy/checks.ts";
import { findKeptMachine, type KeptMachine } from "../../cluster/deploy/kept/kept-machine.ts";
import type { Obstacle } from "../../cluster/deploy/obstacle.ts";
import { type StopFacts, takesStopSnapshot } from "../../cluster/deploy/stop-rules.ts";
import { type MachineFacts, VersionAdmission } from "../../cluster/deploy/version-admission.ts";
import { adoptDirectories } from "../../cluster/directory/adopt-directories.ts";
import type { ClusterDirectories } from "../../cluster/directory/cluster-directories.ts";
import type { Succession } from "../../cluster/directory/intents.ts";
import type { Handover } from "../../cluster/directory/locked-cluster.ts";
import { type RecordedMembers, recordedMembers } from "../../cluster/directory/open-cluster.ts";
import { removeAbandoned } from "../../cluster/directory/temporary-folders.ts";
import type { ClusterCondition } from "../../cluster/monitoring/cluster-condition.ts";
import type { EventData } from "../../cluster/monitoring/cluster-event.ts";
import type { Incidents } from "../../cluster/monitoring/incidents.ts";
import { LagTracker } from "../../cluster/monitoring/lag-tracker.ts";
import { type ReplayNotice, ReplayTracker } from "../../cluster/monitoring/replay-tracker.ts";
import { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { flushOutput } from "../../cluster/threads/output.ts";
import { membersOf } from "../../raft/configurations.ts";
import type { PeerId } from "../../raft/message.ts";
import { Fence } from "../../storage/lock/fence.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { closeGates, guardExit } from "../shared/gates.ts";
import { Intake } from "../shared/intake.ts";
import type { LogLine, Notification, RelayMessage, SupervisorData } from "../shared/protocol.ts";
import type { FaultTable } from "../transport/faults.ts";
import type { HoldRequest } from "../transport/held-packets.ts";
import { Archiving } from "./archiving.ts";
import { Repairer } from "./healing/repairer.ts";
import { ResultComparison } from "./healing/result-comparison.ts";
import { Scrubber } from "./healing/scrubber.ts";
import { SlowDisks } from "./healing/slow-disks.ts";
import { reportsDamage, Verification } from "./healing/verification.ts";
import { Membership } from "./members/membership.ts";
import { Purger } from "./members/purger.ts";
import { type Limits, stallMsOf } from "./operation.ts";
import { BackoffWarning } from "./peers/backoff-warning.ts";
import { Leadership } from "./peers/leadership.ts";
import { changeReach, WAKING_EVENTS } from "./peers/peer-events.ts";
import type { PeerNotice } from "./peers/peer-lifecycle.ts";
import { PeerRoster, type RosterHost } from "./peers/peer-roster.ts";
import { PeerStops } from "./peers/peer-stops.ts";
import { RunningOperations } from "./running-operations.ts";
import { SNAPSHOTTING, type SnapshottedCluster, snapshotCluster } from "./start/cluster-snapshot.ts";
import {
  outwait,
  type StartingCluster,
  type StoppingCluster,
  startCluster,
  stopCluster,
} from "./start/deploy-sequence.ts";
import { FirstElection } from "./start/first-election.ts";
import { FirstStart } from "./start/first-start.ts";
import { PreviousRun, TRACED_EVENTS } from "./start/previous-run.ts";
import { type StopSnapshot, stopStallMs } from "./start/stop-snapshot.ts";
import { type DeployTerms, PastReleases, type Replayed, type Started } from "./start/test-deploys.ts";
import { nextState, type SupervisionInput, type SupervisionState } from "./supervision-state.ts";

/** Other clusters' abandoned folders are removed this long after the start, when the disk is less busy. */
const CLEANUP_AFTER_MS = 1_000;
/** How long `stop` waits for that cleanup. */
const CLEANUP_TIMEOUT_MS = 1_000;
/** A start needs only a majority. For this long after it, a health check waits for the other peers to come up. */
const LAST_PEERS_MS = 1_000;
/** How often the members' lag and replays are sampled. The gates are checked on the same timer. */
const LAG_SAMPLE_MS = 1_000;

/** The `workerData` of the thread. */
export interface SupervisorThreadData extends SupervisorData {
  readonly handover: Handover;
  /** See `OpenedCluster`. */
  readonly successions: readonly Succession[];
}

/** What only the app's thread knows of a stop. */
export type StopRequest = Pick<StopFacts, "isTemporary" | "isDemanded">;

/** What each run of a test cluster's deploy starts with. */
export interface Deploy {
  readonly checks: DeployChecks;
  readonly members: RecordedMembers;
  /** The stop has closed the previous ones. */
  readonly gates: SharedArrayBuffer;
}

/**
 * Starts and stops a cluster, and passes the events of its peers to the procedures that look after it. The run of kept
 * code, and a test cluster's deploy, are a real stop of one instance and a real start of the next, which inherits the
 * directories and the network.
 */
export class Supervision {
  readonly roster: PeerRoster;
  readonly scrubber: Scrubber;
  readonly leadership: Leadership;
  readonly membership: Membership;
  readonly stops: PeerStops;
  readonly #data: SupervisorThreadData;
  readonly #directories: ClusterDirectories;
  readonly #operations: RunningOperations;
  /** See `ClusterDirectories.guard`. */
  readonly #lost: Promise<ErrorData>;
  readonly #gates: Int32Array;
  readonly #endExitGuard: () => void;
  readonly #firstStart: FirstStart;
  readonly #firstElection: FirstElection;
  readonly #repairer: Repairer | undefined;
  readonly #slowDisks: SlowDisks;
  readonly #backoffWarning: BackoffWarning;
  readonly warn: Warn = (warning) => this.#log("warn", warning);
  readonly #warnOnce = warnOnce(this.warn);
  readonly #versions = new VersionAdmission(this.#warnOnce);
  readonly #results = new ResultComparison((event) => this.#emit(event));
  readonly #lag = new LagTracker(NODE_CLOCK.now, () =>
    this.roster.sampleProgress(membersOf(this.membership.configuration)),
  );
  readonly #replays = new ReplayTracker({
    applying: (id, start) => this.#applying(id, start),
    log: (level, line) => this.#log(level, line),
    notify: (notice) => this.#publish(notice),
  });
  /** Replays are sampled from the beginning, since a start that migrates the state includes them. */
  readonly #endSampling = everyTick(LAG_SAMPLE_MS, () => {
    this.#replays.sample();
    if (this.#state === "running") this.#lag.sample();
  });
  /** The feed of the relay, if processes may attach. */
  #relay: MessagePort | undefined;
  readonly archiving: Archiving;
  #state: SupervisionState = "starting";
  /** The result of the first call of `stop`. */
  #stopped: Promise<void> | undefined;
  #stopSnapshot: Pick<StopSnapshot, "take"> | undefined;
  #hasSuccessor = false;
  /** Whether the app has asked for a stop, so that no instance may follow. */
  #isEnded = false;
  /** Resolves if the start is deferred to kept code. Undefined if this instance runs its machine in any case. */
  #deferral: (PromiseWithResolvers<KeptMachine> & { readonly find: typeof findKeptMachine }) | undefined;
  readonly #past: PastReleases;
  /** Whether the last instance that has started had the same code. */
  #repeatsCode = false;
  /** Whether this instance only prepares the start of the next. The app sees none of its events. */
  #isInterim = false;
  #previousRun: PreviousRun | undefined;
  /** The peers whose stores this instance has verified at its start, and those that the previous ones have. */
  readonly #verified = new Set<PeerId>();
  readonly #verifiedBefore: ReadonlySet<PeerId>;
  #lastPeersStarted: Promise<unknown> = Promise.resolve();
  #cleanupTimer: NodeJS.Timeout | undefined;
  #cleanup: Promise<void> | undefined;

  constructor(data: SupervisorThreadData, previous?: Supervision) {
    const { shared, settings, initial } = data;
    const emit = (event: EventData) => this.#emit(event);
    this.#data = data;
    const directories = previous ? previous.#directories : adoptDirectories(data.handover, settings.durability);
    this.#directories = directories;
    this.#verifiedBefore = previous ? previous.#verified.union(previous.#verifiedBefore) : new Set();
    this.#past = previous ? previous.#past : new PastReleases();
    this.#operations = new RunningOperations(stallMsOf(settings.electionMs));
    this.#backoffWarning = new BackoffWarning(settings.electionMs, NODE_CLOCK, (error) => this.#log("warn", error));
    this.scrubber = new Scrubber({
      settings: settings.scrub,
      peers: () => this.roster.peers,
      voters: () => this.membership.configuration.voters,
      stopIfSpare: (id) => this.leadership.endIfSpare(id, () => this.roster.peer(id).stop()),
      emit,
    });
    const ids = data.peers.map(({ id }) => id);
    const confirm = data.hasChanged
      ? () => this.membership.recover().then(() => this.membership.configuration.voters)
      : undefined;
    this.#firstStart = new FirstStart(
      ids,
      settings.restart,
      confirm,
      (others) => outwait(this.#starting, others),
      (id) => (this.#versions.oneStateOf(id)?.minStateIndex ?? 0) > 0,
    );
    // If `start` was not called yet, a failure must not be an unhandled rejection.
    this.#firstStart.settled.catch(() => {});
    this.#firstElection = new FirstElection(ids, () => {
      for (const peer of this.roster.peers.values()) peer.sendMinLogToCampaign();
    });
    this.#gates = new Int32Array(shared.gates);
    this.#endExitGuard = guardExit(this.#gates);
    const { verify, durability } = settings;
    const verification = verify === false ? undefined : new Verification({ verify, durability, emit });
    const mayJoin = this.#firstElection.ready.then(() => this.#deferIfDue());
    // Each peer that has opened its store reports the refusal.
    mayJoin.catch(() => {});
    const host: RosterHost = {
      firstElection: this.#firstElection,
      mayJoin,
      versions: this.#versions,
      verifierOf: ({ id, born }) => verification && ((signal, at) => this.#verify(verification, id, at, signal, !born)),
      onNotice: (id, notice) => this.#onNotice(id, notice),
      onChange: () => this.#publishMembers(),
      emit,
    };
    this.roster = previous?.roster ?? new PeerRoster(data, directories, host);
    if (previous) this.roster.renew(data, host);
    const { peers, statusTable } = this.roster;
    const configuration = () => this.membership.configuration;
    const leadership = new Leadership({ peers, statusTable, settings, configuration, emit });
    this.leadership = leadership;
    this.membership = new Membership({
      leadership,
      operations: this.#operations,
      peers,
      settings,
      initial,
      retired: data.retired,
      successions: data.successions,
      create: (id, directory, replaces) => this.roster.create(id, directory, replaces),
      record: (intent) => directories.recordIntent(intent),
      deleteFolder: (id) => directories.deleteFolder(id),
      retire: (id, keepFolder) => this.roster.retire(id, keepFolder),
      directoryOf: (id) => this.roster.peerDirectories.get(id),
      progressOf: (id) => this.roster.progressOf(id),
      awaitArchive: (operation) => this.purger.awaitArchive(operation),
      onConfiguration: () => this.#publishMembers(),
      emit,
    });
    this.stops = new PeerStops(leadership, (id) => this.roster.peer(id));
    this.#slowDisks = new SlowDisks(this.membership, leadership);
    this.#repairer = settings.repair
      ? new Repairer({ space: (id) => directories.space(id), peers, membership: this.membership, leadership, emit })
      : undefined;
    this.archiving = new Archiving(data, {
      stored: () => directories.stored(),
      peers: {
        statuses: () => this.roster.ids.map((id) => statusTable.status(id)),
        read: async (id, ...request) => peers.get(id)?.readLog(...request),
      },
      // The next instance takes up what an interim one has not sent.
      report: (level, error) => void (this.#isInterim || this.#log(level, error)),
      onTakeover: (error) => this.#onTakeover(error),
      isActive: () => this.#state === "starting" || this.#state === "running",
    });
    this.#lost = previous ? previous.#lost : directories.guard(shared.fence);
    void this.#lost.then((error) => {
      if (this.#hasSuccessor) return;
      new Fence(shared.fence).close();
      this.#step("directory-lost");
      void this.#endOperations();
      // The directory's next holder continues the archive.
      void this.archiving.archiver?.stop(false);
      this.#publish({ kind: "lost", error });
    });
  }

  #onNotice(id: PeerId, notice: PeerNotice): void {
    if (notice.kind === "configuration") {
      this.#replays.onReport(id, notice);
      this.#firstStart.report(id, notice);
      this.membership.onCommitted(notice.committed);
    } else if (notice.kind === "digest") this.scrubber.take(id, notice.token, notice.report);
    else if (notice.kind === "disk") this.#slowDisks.take(id, notice.writeMs);
    else if (notice.kind === "election-timeout") this.#backoffWarning.take(notice.maxMs);
    else if (notice.kind === "migrated") this.#onMigrated(id);
    else if (notice.kind === "results") this.#results.take(id, notice.ranges);
    else this.#warnOnce(fromErrorData(notice.warning));
  }

  /** See `ReplayTrackerOptions.applying`. The status is not published between slow commands, but each call is. */
  #applying(id: PeerId, start: number): number | undefined {
    const peer = this.roster.peers.get(id);
    const slot = this.roster.slots.find((slot) => slot.id === id);
    if (slot === undefined || !(peer?.isUp || peer?.isStarting)) return undefined;
    const { call, index } = new MachineCalls(this.#data.shared.calls, slot.position).current;
    if (call === "apply") return index - 1;
    const { lastApplied, commitIndex } = this.roster.statusTable.status(id);
    // With a user's state machine, a thread applies nothing until a leader has committed. That wait is no replay.
    return start < lastApplied && lastApplied < commitIndex ? lastApplied : undefined;
  }

  /**
   * A peer checks the ends and the free list whenever it opens its store, and by default a start waits for no more
   * than that if it is a takeover, or the store is large and not suspect. No call waits for a store that is opened later,
   * as when its disk returns.
   */
  async #verify(verification: Verification, id: PeerId, path: string, signal: AbortSignal, isNew: boolean) {
    const { verify, defersVerification, replacesOwner } = this.#data.settings;
    const directories = this.#directories;
    const isStarting = this.#state === "starting";
    if (isStarting && this.#verifiedBefore.has(id)) return;
    if (defersVerification && isStarting && (replacesOwner || (await directories.mayDeferVerification(id)))) {
      return this.scrubber.checkSoon(id);
    }
    await verification.verify(id, path, signal, isNew);
    if (verify === "full") await directories.setSuspect(id, false);
    if (isStarting) this.#verified.add(id);
  }

  get #members() {
    const { configuration, successors } = this.membership;
    return { kind: "members", roster: this.roster.slots, configuration, successors } as const;
  }

  #publishMembers(): void {
    const members = this.#members;
    for (const { id } of members.roster)
      this.roster.statusTable.setLearner(id, !members.configuration.voters.includes(id));
    this.#publish(members);
  }

  /** See `Supervisor.feedRelay`. */
  feedRelay(feed: MessagePort): void {
    const { cluster, shared, settings } = this.#data;
    this.#relay = feed;
    feed.postMessage({
      kind: "begin",
      cluster,
      archives: settings.archive !== undefined,
      version: this.#versions.version,
      wakeups: shared.wakeups,
      statusTable: shared.statusTable,
      calls: shared.calls,
      members: this.#members,
    } satisfies RelayMessage);
    for (const id of this.roster.ids) this.#openRelayChannel(id);
  }

  #openRelayChannel(peer: PeerId): void {
    const end = this.#relay && this.roster.peers.get(peer)?.openRelayChannel();
    if (end) this.#relay?.postMessage({ kind: "channel", peer, ...end } satisfies RelayMessage, [end.port]);
  }

  get machine(): MachineFacts {
    return this.#versions.facts;
  }

  /** Starts all peers. Resolves when a majority of the voters is up, and rejects when that has become impossible. */
  async start(obstacle?: Obstacle): Promise<void> {
    this.#versions.obstacle = obstacle;
    await this.archiving.open();
    // Failures are reported as events.
    const starts = Promise.allSettled(Array.from(this.roster.peers.values(), (peer) => peer.start()));
    await this.#firstStart.settled;
    this.#repeatsCode = this.#past.follow(this.#versions);
    // Each run of a user's state machine uploads a base, which thus has the migrated state.
    await this.archiving.archiver?.begin(this.#firstStart.hasMigrated);
    this.#step("started");
    if (this.#state !== "running" || this.#isInterim) return;
    this.#past.add(this.#data.settings.machine, this.#versions);
    this.#lastPeersStarted = withTimeout(starts, LAST_PEERS_MS);
    this.scrubber.start();
    if (this.#firstStart.hasMigrated) this.scrubber.compareSoon();
    this.membership.onStarted();
    this.#repairer?.start();
    this.#cleanupTimer = setTimeout(() => this.#cleanUp(), CLEANUP_AFTER_MS);
  }

  /** See `DeployingCluster.startUnlessDeferred`. A read-only start must not write, and some clusters take no snapshots. */
  async startUnlessDeferred(
    find: typeof findKeptMachine | false = this.#data.settings.isLasting === true && findKeptMachine,
    start = () => this.start(),
  ): Promise<KeptMachine | undefined> {
    const { isReadOnly, snapshotEvery } = this.#data.settings;
    const deferral = Promise.withResolvers<KeptMachine>();
    if (find && !isReadOnly && snapshotEvery > 0) this.#deferral = { ...deferral, find };
    const kept = await Promise.race([start().then(() => undefined), deferral.promise]);
    if (kept !== undefined) await this.stop();
    return kept;
  }

  /** Never resolves if the start is deferred, so that no peer sends or applies anything. */
  async #deferIfDue(): Promise<void> {
    const { machine, checks } = this.#data.settings;
    const deferral = this.#deferral;
    if (deferral === undefined) return;
    const previous = this.#versions.previousCode(checks);
    if (previous === undefined || this.#state !== "starting") return;
    const found = deferral.find(previous, machine);
    if ("why" in found) {
      this.#versions.obstacle = found;
      return;
    }
    this.#isInterim = true;
    deferral.resolve(found);
    await new Promise(() => {});
  }

  /** See `PreviousRun.run`. */
  runPrevious(startPeers = () => this.start()): ReturnType<PreviousRun["run"]> {
    this.#log(
      "info",
      new RaftError("ERR_MACHINE_MODULE", "the previous code of the state machine applies its last commands"),
    );
    this.#isInterim = true;
    this.#previousRun = new PreviousRun();
    return this.#previousRun.run({ ...this.#stopping(false), startPeers });
  }

  /**
   * Creates the instance that follows this stopped one within a start.
   * @throws RaftError `ERR_STOPPED` if the cluster has ended meanwhile.
   */
  async nextOfStart(data: SupervisorThreadData): Promise<Supervision> {
    const members = recordedMembers(await this.#directories.stored(), this.roster.ids);
    if (this.#isEnded) throw new RaftError("ERR_STOPPED", "the cluster has ended while it was starting");
    return this.#successor({ ...data, ...members });
  }

  /** Creates the instance that follows this stopped one at a deploy. Its stores stayed locked, so they need no verification. */
  nextOfDeploy(data: SupervisorThreadData, { checks, members, gates }: Deploy): Supervision {
    const settings = { ...data.settings, checks, verify: false as const };
    return this.#successor({ ...data, ...members, settings, shared: { ...data.shared, gates } });
  }

  #successor(data: SupervisorThreadData): Supervision {
    this.#hasSuccessor = true;
    this.#firstElection.cancel();
    this.#endExitGuard();
    const successor = new Supervision({ ...data, shared: { ...data.shared, intake: new Intake().buffer } }, this);
    successor.membership.onCommitted(this.membership.configuration);
    return successor;
  }

  /** See `DeployTarget.startPeers`. */
  async startDeployed({ mayDefer, obstacle }: DeployTerms): Promise<Started<KeptMachine>> {
    const find = mayDefer ? this.#past.find : false;
    const previous = await this.startUnlessDeferred(find, () => this.#startUnderFaults(obstacle));
    if (previous !== undefined) return { previous, isSameCode: true, checksReplay: true };
    return { isSameCode: this.#repeatsCode, checksReplay: this.#data.settings.checks.code };
  }

  /** See `DeployTarget.runPrevious`. */
  async runPreviousDeployed({ changed }: KeptMachine): Promise<Replayed> {
    const failure = await this.runPrevious(() => this.#startUnderFaults());
    return { obstacle: failure && { ...failure, changed }, isSameCode: this.#repeatsCode, checksReplay: true };
  }

  /** See `startCluster`. */
  #startUnderFaults(obstacle?: Obstacle): Promise<void> {
    const { roster } = this;
    void this.#firstElection.ready.then(() => {
      for (const id of roster.ids) if (roster.hasFaultyLink(id)) this.#firstElection.withdraw(id);
    });
    return startCluster({ ...this.#starting, startPeers: () => this.start(obstacle) });
  }

  get #starting(): StartingCluster {
    const { roster } = this;
    return {
      ids: () => roster.ids,
      startPeers: () => this.start(),
      isAwaited: (id) => roster.peers.get(id)?.isStarting === true && !this.#isCutOff(id),
      progressOf: (id) => roster.progressOf(id),
      operate: (name, procedure) => this.#operations.run(name, {}, procedure),
      abort: () => this.stop().finally(flushOutput),
    };
  }

  /** Whether injected faults may keep a starting peer from the entry at which it migrates. */
  #isCutOff(id: PeerId): boolean {
    const { leader } = this.leadership;
    return this.#versions.mayMigrate && this.roster.hasFaultyLink(id, leader === undefined ? undefined : [leader]);
  }

  /** The migrations of the start are compared together, when it is over. */
  #onMigrated(id: PeerId): void {
    if (this.#state === "running") this.scrubber.compareSoon();
    else this.#firstStart.onMigrated(id);
  }

  /** A disk that is absent or does not answer in time is left out. */
  async condition(timeoutMs: number): Promise<Omit<ClusterCondition, keyof Incidents>> {
    const ids = this.roster.ids;
    const directoryOf = (id: PeerId) => this.roster.peerDirectories.get(id) ?? id;
    const measure = async (id: PeerId) => ({ directory: directoryOf(id), ...(await this.#directories.space(id)) });
    const [disks] = await Promise.all([
      Promise.all(ids.map((id) => withTimeout(measure(id), timeoutMs).catch(() => undefined))),
      withTimeout(this.#lastPeersStarted, timeoutMs),
    ]);
    const { configuration, unfinished } = this.membership;
    return {
      voters: configuration.voters.map((id) => ({ id, directory: directoryOf(id) })),
      unfinished,
      lagging: this.#lag.lagging(),
      replays: this.#replays.current(),
      disks: disks.filter((disk) => disk !== undefined),
      archive: this.archiving.condition,
      unseen: ids.filter((_, at) => disks[at] === undefined).map((id) => `The disk of ${id} could not be measured.`),
    };
  }

  #log(level: LogLine["level"], error: RaftError): void {
    this.#data.control.postMessage({ kind: "log", level, error: errorData(error, error.code) } satisfies LogLine);
  }

  /** Stops at once: the app's thread may be blocked, while attached processes make calls. */
  #onTakeover(error: RaftError): void {
    this.#step("archive-lost");
    this.#publish({ kind: "lost", error: errorData(error, error.code) });
    // The app's thread calls `stop` too, and gets the error.
    this.stop().catch(() => {});
  }

  #step(input: SupervisionInput): void {
    this.#state = nextState(this.#state, input);
  }

  get purger(): Purger {
    return new Purger({
      peers: this.roster.peers,
      statusTable: this.roster.statusTable,
      membership: this.membership,
      leadership: this.leadership,
      directories: this.#directories,
      archiving: this.archiving.waits,
      lastArchive: this.archiving.history?.lastUrl,
    });
  }

  /** See `Supervisor.snapshot`. */
  snapshot(limits: Limits): Promise<number> {
    const cluster = this.#snapshotted;
    return this.#operations.run(SNAPSHOTTING, limits, async (operation) => {
      const index = await snapshotCluster(operation, cluster);
      await this.archiving.waits?.sendSnapshot(operation, index);
      return index;
    });
  }

  /** See `stopCluster`. */
  stopCluster(request: StopRequest, isKill = false): Promise<void> {
    this.#isEnded = true;
    const closeIntake = () => this.#closeIntake(request);
    return stopCluster({ ...this.#stopping(request.isDemanded), closeIntake, warn: this.warn }, isKill);
  }

  #stopping(isDemanded: boolean): Omit<StoppingCluster, "closeIntake" | "warn"> {
    const { membership, roster } = this;
    const stallMs = stopStallMs(this.#data.settings);
    return {
      ...this.#snapshotted,
      voters: () => membership.configuration.voters,
      reaches: (from, to) => roster.faults.reaches(from, to),
      prepare: (snapshot) => {
        this.#repairer?.stop();
        if (isDemanded) this.#reviveMembers();
        this.endQuiescence();
        this.#stopSnapshot = snapshot;
      },
      operate: (name, procedure) => this.#operations.run(name, {}, procedure, stallMs),
      archive: (operation, index) => this.archiving.waits?.sendSnapshot(operation, index, true),
      endPeers: (isKill) => this.stop(isKill),
    };
  }

  #closeIntake(request: StopRequest): boolean {
    if (this.#state !== "running" || this.#versions.version === undefined) return false;
    const { settings, shared } = this.#data;
    const hasOwnCommands = new Intake(shared.intake).close() || this.#versions.replaysOwn;
    const wasEmpty = this.#versions.wereEmpty;
    return takesStopSnapshot({ ...request, snapshotEvery: settings.snapshotEvery, hasOwnCommands, wasEmpty });
  }

  /** The takeover of an attached release checks the log of every peer, also of one that was stopped or paused. */
  #reviveMembers(): void {
    for (const id of this.#snapshotted.members()) {
      const { state } = this.roster.statusTable.status(id);
      if (state === "paused") this.roster.peer(id).resume();
      else if (state === "down") this.startPeer(id).catch(() => {});
    }
  }

  get #snapshotted(): SnapshottedCluster {
    const { membership } = this;
    return {
      members: () => membersOf(membership.configuration).filter((id) => this.roster.peers.has(id)),
      statusTable: this.roster.statusTable,
      leadership: this.leadership,
      snapshot: (id) => this.roster.peer(id).snapshot(),
      progressOf: (id) => this.roster.progressOf(id),
    };
  }

  /** Starts a peer, after a stop that was requested earlier. */
  startPeer(id: PeerId): Promise<void> {
    const start = async () => {
      if (this.#stopped !== undefined)
        throw new RaftError("ERR_STOPPED", `the supervisor stopped before ${id} started`);
      await this.roster.peer(id).start();
    };
    return this.stops.after(id, start);
  }

  /** Resolves once each peer that is starting is up, or has exited. */
  async peersStarted(): Promise<void> {
    await Promise.allSettled(Array.from(this.roster.peers.values(), (peer) => peer.whenUp()));
  }

  /** Changes the injected faults, and emits an event for each peer whose set of reachable peers has changed. */
  changeFaults(change: (faults: FaultTable) => void): void {
    const events = changeReach(this.roster.faults, this.roster.ids, change);
    this.roster.network.updateLinks();
    this.endQuiescence();
    for (const event of events) this.#emit(event);
  }

  hold(request: HoldRequest): void {
    this.roster.network.hold(request);
    if (!("held" in request)) this.endQuiescence();
  }

  /** Wakes the cluster, so that it reacts to a change as quickly as if it had not been asleep. */
  endQuiescence(): void {
    if (this.#data.settings.quiesce) for (const peer of this.roster.peers.values()) peer.deliver({ kind: "wake" }, []);
  }

  /**
   * Stops all peers, except wedged ones. The stores are closed, unless another process has taken the directory. Further
   * calls return the same promise.
   * @param isKill whether the peers are terminated at once, with their stores open.
   */
  stop(isKill = false): Promise<void> {
    this.#step("stop");
    this.#stopped ??= this.#stopAll(this.#state === "stopping" && !isKill, isKill);
    return this.#stopped;
  }

  /** @param sendsRest whether the archive and the spare followers first get the commands that they lack. */
  async #stopAll(sendsRest: boolean, isKill: boolean): Promise<void> {
    const archiverStopped = this.archiving.archiver?.stop(sendsRest);
    // The archiver reads the rest from the peers.
    if (sendsRest) await Promise.all([archiverStopped, this.#catchUp()]);
    // The next instance of a start uses the same gates.
    if (!this.#isInterim) closeGates(this.#gates);
    clearTimeout(this.#cleanupTimer);
    this.#endSampling();
    this.#repairer?.stop();
    const changes = this.#endOperations();
    const scrubbed = this.scrubber.stop();
    const [stops] = await Promise.all([
      Promise.allSettled([...this.roster.peers.values()].map((peer) => peer.stop(!isKill && this.#state !== "lost"))),
      withTimeout(this.#cleanUp(), CLEANUP_TIMEOUT_MS),
      withTimeout(scrubbed, CLEANUP_TIMEOUT_MS),
      changes,
      archiverStopped,
    ]);
    await Promise.all([this.roster.watermarks.written, this.archiving.history?.saved]);
    for (const stop of stops) if (stop.status === "rejected") throw stop.reason;
    this.#step("stopped");
  }

  /** Ends all operations, and refuses further ones. Resolves when no change of the members is still running. */
  #endOperations(): Promise<void> {
    this.#operations.stop();
    return this.membership.stop();
  }

  /** A test compares what the peers apply, so a traced cluster waits longer for the followers whose links have no fault. */
  async #catchUp(): Promise<void> {
    const { leadership } = this;
    await leadership.catchUpFollowers();
    if (this.#data.settings.trace === false) return;
    const { links } = this.roster;
    await leadership.awaitApplied((from, to) => links.fault(links.link(from, to)) === "none");
  }

  /** Closes what this cluster has opened, if it has stopped in order. Otherwise only the end of the thread ends everything. */
  endRun(): boolean {
    if (this.#state !== "stopped") return false;
    this.#firstElection.cancel();
    this.#directories.handBack();
    this.#endExitGuard();
    this.#relay?.close();
    this.#data.control.close();
    return true;
  }

  /** Removes other clusters' abandoned folders from the system's temporary directory, once. */
  #cleanUp(): Promise<void> {
    this.#cleanup ??= removeAbandoned();
    return this.#cleanup;
  }

  #emit(event: EventData): void {
    if (event.type === "up") {
      this.#openRelayChannel(event.peer);
      // Its directory may be new, or have been absent.
      void this.archiving.saveHistory();
    }
    if (event.type === "snapshot" && event.installed) this.#lag.installed(event.peer);
    if (event.type === "crash") this.#replays.onExit(event.peer, event.error);
    if (event.type === "down") this.#replays.onExit(event.peer);
    // A restart must not return a damaged store to service.
    if (reportsDamage(event)) void this.#directories.setSuspect(event.peer, true);
    const isTraced = this.#previousRun && this.#data.settings.trace !== false && TRACED_EVENTS.has(event.type);
    if (!this.#isInterim || isTraced) this.#publish({ kind: "event", event });
    if (WAKING_EVENTS.has(event.type)) this.endQuiescence();
    this.#firstElection.take(event);
    this.#firstStart.take(event);
    this.#repairer?.take(event);
    this.#stopSnapshot?.take(event);
    this.#previousRun?.take(event);
    if (event.type === "up" || event.type === "membership") this.scrubber.recheck(event.peer);
    // A change that failed for lack of a quorum can be undone now.
    if (event.type === "up" || event.type === "resumed" || event.type === "reach") this.membership.reconcileLater();
  }

  #publish(notification: Exclude<Notification, { kind: "channel" }> | ReplayNotice): void {
    this.#data.control.postMessage(notification);
    this.#relay?.postMessage(notification);
  }
}
