import type { Writable } from "node:stream";
import type { WritableStream } from "node:stream/web";
import type { MessagePort } from "node:worker_threads";
import { RaftError, type Warn } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import type { PeerRef } from "../../base/options/peer-ref.ts";
import { obstacleToFork } from "../../base/system/fork-obstacle.ts";
import { notingTakeover } from "../../cluster/archive/takeover-note.ts";
import { type BackupOptions, type BackupResult, makeBackup } from "../../cluster/backup/make-backup.ts";
import { holdsOutcomes } from "../../cluster/client/archive-hold.ts";
import {
  type ArchivedOptions,
  type ArchiveRequest,
  type AskArchiver,
  isMismatch,
  parseArchivedOptions,
  waitArchived,
} from "../../cluster/client/archived.ts";
import { BaseEngine } from "../../cluster/client/base-engine.ts";
import type { LeaderOptions, Proposed, ProposeOptions } from "../../cluster/client/call-options.ts";
import { findPeer } from "../../cluster/client/client.ts";
import type { Engine } from "../../cluster/client/engine.ts";
import { Purge, type PurgeOptions, type PurgeResult, type PurgeStep } from "../../cluster/client/purge.ts";
import type { LocalMap } from "../../cluster/client/session-options.ts";
import type { TypedCalls, TypedWatches } from "../../cluster/client/typed-calls.ts";
import type { KeptMachine } from "../../cluster/deploy/kept/kept-machine.ts";
import type { DirectoryOptions } from "../../cluster/directory/locked-cluster.ts";
import { type OpenedCluster, openCluster } from "../../cluster/directory/open-cluster.ts";
import type { ClusterCondition } from "../../cluster/monitoring/cluster-condition.ts";
import { type ClusterConfiguration, scrubReportOf } from "../../cluster/monitoring/cluster-event.ts";
import type { PeerDebugState } from "../../cluster/monitoring/debug-state.ts";
import type { Health, HealthOptions } from "../../cluster/monitoring/health-report.ts";
import { logText, warningsTo } from "../../cluster/monitoring/logger.ts";
import type { Metric } from "../../cluster/monitoring/metrics.ts";
import type { ReplayProgress } from "../../cluster/monitoring/replay-tracker.ts";
import type { ScrubReport } from "../../cluster/monitoring/scrub-report.ts";
import { type ParsedOptions, parseOptions, type SupervisorOptions } from "../../cluster/options/supervisor-options.ts";
import { checkHome } from "../../home.ts";
import type { Inferred, InstanceOf, OptionsOf } from "../../machine/class-types.ts";
import type { MachineSpec } from "../../machine/loading/load.ts";
import { kindOfModule } from "../../machine/release/kinds.ts";
import type { PeerId } from "../../raft/message.ts";
import { lazyImport } from "../../storage/files/lazy-import.ts";
import type { Exchange } from "../attach/exchange.ts";
import { SharedEngine } from "../attach/shared-engine.ts";
import type { PeerStatus } from "../shared/status-table.ts";
import type { DeployTerms } from "../supervision/start/test-deploys.ts";
import type { CheckedRule, FaultCall } from "../transport/faults.ts";
import type { Counters } from "../transport/network.ts";
import { archiveMetrics } from "./archive-metrics.ts";
import type { StartHooks } from "./archive-restore.ts";
import { BACKUP } from "./backups.ts";
import type { ScriptedFaults } from "./fault-control.ts";
import { takingHandles } from "./fault-options.ts";
import { type LinkStatus, linkStatuses } from "./link-status.ts";
import {
  type AddPeerOptions,
  type ChangeOptions,
  checkVoterCount,
  type NewPeerOptions,
  parseAddedPeer,
  parseId,
  parseNewPeer,
} from "./membership-options.ts";
import { OwnPeers } from "./own-peers.ts";
import type { Peer, PeerOf } from "./peer-handle.ts";
import { collectMetrics } from "./peer-metrics.ts";
import { awaitRestoredLog } from "./restored-start.ts";

/** Only objects have work to hold back. @throws RaftError `ERR_INVALID_OPTION` */
function checkWait({ archive, machine }: ParsedOptions): void {
  if (archive?.wait !== "work" || kindOfModule(machine.module) === "objects") return;
  const expected = '"all" or "none", since only open() and replicate() have tasks and consumers';
  throw invalidOption("archive.wait", expected, archive.wait);
}

/** A first start reads no store, so without this warning only a later one would show that none can be read. */
function warnIfUnreadable({ directory, directories, verify, archive, logger }: ParsedOptions): void {
  const willRead = archive !== undefined || (verify !== false && (directory ?? directories) !== undefined);
  const obstacle = willRead ? obstacleToFork() : undefined;
  if (obstacle === undefined) return;
  warningsTo(logger)(new RaftError(obstacle.code, `verification and the archive will fail: ${obstacle.message}`));
}

/** Whether a supervisor is running and is certain to hold its directory's lock right now. */
export let ownsDirectory: (supervisor: Supervisor) => boolean;

/**
 * A cluster in this process. Each peer has a thread, and is restarted if it dies. A further thread supervises
 * the peers even while the app blocks, and relays their messages if a link has a fault or a full buffer, or with
 * `routing: "supervisor"`.
 *
 * Calling `terminate()` on a worker thread that holds a supervisor is not supported. Call `stop()` first.
 */
export class Supervisor extends BaseEngine implements Engine {
  static {
    ownsDirectory = (supervisor) => supervisor.#backend.ownsDirectory;
  }

  /** Injects faults into the network, the disks and the clock, for tests. */
  readonly faults: ScriptedFaults;
  /** @internal Passes a warning to the logger. */
  readonly warn: Warn;
  /** @internal Lets a `SharedCluster` use the channels to the peers. */
  readonly exchange: Exchange;
  /** @internal The latest debug state of each peer. They are renewed only while a reader of events asks for `trace`. */
  readonly debugStates: Map<PeerId, PeerDebugState>;
  /** @internal Undefined without the option `archive`. */
  readonly askArchiver: AskArchiver | undefined;
  /** @internal */
  readonly purgeStep: PurgeStep;
  #options: ParsedOptions;
  readonly #backend: OwnPeers;

  /**
   * With `attach: true`, shares the cluster in `directory` or `directories` with other processes: starts it, or attaches
   * to the process that has. Resolves once the owner has started, however long that takes.
   * @throws RaftError with `attach` also `ERR_DIRECTORY_IN_USE` if the owner was started without `attach` or has another
   * protocol version, and `ERR_INVALID_OPTION` if the owner runs another state machine.
   * @typeParam Class as without `attach`.
   */
  static start<Class = unknown>(
    options: SupervisorOptions<OptionsOf<Class>> & { readonly attach: true; readonly machine?: Inferred<Class> },
  ): Promise<SharedClusterFor<Class>>;
  /**
   * Starts a new cluster, or resumes the one in `directory`. Resolves once a majority of the voters is up and, in a
   * restored directory, has applied the restored log. If it rejects, nothing is left running.
   * @throws RaftError `ERR_INVALID_OPTION`, `ERR_DIRECTORY_IN_USE`, `ERR_MACHINE_MODULE`, `ERR_BUNDLED`, or the error
   * that keeps a majority from starting. With `archive` also `ERR_ARCHIVE_MISMATCH` if another directory has written it
   * last, and `ERR_ARCHIVE_FAILED` if the directory is empty and the archive is unreachable.
   * @typeParam Class the state machine's class, which types the commands, queries and results, and the constructor's
   * options. It is inferred if `machine` is the class. With a URL, write `Supervisor.start<typeof Counter>(...)`.
   */
  static start<Class = unknown>(
    options?: SupervisorOptions<OptionsOf<Class>> & { readonly machine?: Inferred<Class> },
  ): Promise<SupervisorFor<Class>>;
  static async start(options: SupervisorOptions = {}): Promise<Supervisor | SharedCluster> {
    return notingTakeover<Supervisor | SharedCluster>((onTakeover) => {
      const startOwner = (own: SupervisorOptions) => Supervisor.startPrepared(own, undefined, { onTakeover });
      return options?.attach === true ? new SharedCluster(options, startOwner).open() : startOwner(options);
    });
  }

  /** @internal Like `start`, with a step that prepares the locked directory. */
  static async startPrepared(
    options: SupervisorOptions,
    prepare: DirectoryOptions["prepare"],
    hooks: StartHooks = {},
  ): Promise<Supervisor> {
    checkHome();
    const parsed = parseOptions(options);
    checkWait(parsed);
    warnIfUnreadable(parsed);
    const peers = options.peers === undefined ? undefined : parsed.peers;
    if (parsed.archive !== undefined) {
      const { restoreForStart } = await lazyImport(() => import("./archive-restore.ts"));
      await restoreForStart(parsed.archive, parsed, peers, hooks);
    }
    const directory = await openCluster({ ...parsed, peers, prepare });
    const supervisor = await Supervisor.#create(parsed, directory);
    await supervisor.#backend.client.eventLog.duringStart(() => supervisor.#startPeers());
    return supervisor;
  }

  /** If it rejects, the supervisor has stopped. */
  async #startPeers(): Promise<void> {
    const backend = this.#backend;
    try {
      await awaitRestoredLog(backend.thread.call("start"), backend, this.#options);
      backend.machine = await backend.thread.call("machine");
      backend.throwIfEnded();
    } catch (error) {
      const cause = this.stopReason?.cause;
      backend.directory.isRefused = true;
      await this.stop();
      throw isMismatch(cause) ? cause : error;
    }
  }

  /** @internal The path of a peer's folder. @throws RaftError `ERR_DIRECTORY_ABSENT` */
  static folderOf(supervisor: Supervisor, id: PeerId): Promise<string> {
    return supervisor.#backend.folderOf(id);
  }

  /** @internal Whether the cluster's directory is removed when it stops. */
  static isTemporary(supervisor: Supervisor): boolean {
    return supervisor.#backend.directory.temporary;
  }

  /** @internal The options with which it runs. */
  static optionsOf(supervisor: Supervisor): ParsedOptions {
    return supervisor.#options;
  }

  /** @internal What counts and times the calls of this process. */
  static callMeter(supervisor: Supervisor) {
    return supervisor.metricSources().calls;
  }

  /** @internal For each peer that is being replaced or was replaced: the member that succeeds it. */
  static successors(supervisor: Supervisor): ReadonlyMap<PeerId, PeerId> {
    return supervisor.#backend.successors;
  }

  /** @internal Resolves once each peer that is starting is up, or has exited. */
  static peersStarted(supervisor: Supervisor): Promise<void> {
    return supervisor.#backend.thread.call("peersStarted");
  }

  /** @internal The steps of a test cluster's `redeploy`; see `DeployTarget`. */
  static deployTarget(supervisor: Supervisor) {
    const backend = supervisor.#backend;
    return {
      client: backend.client,
      parse: (machine: unknown) => parseOptions({ machine }).machine,
      stopPeers: (kill: boolean) => backend.thread.call("stopForDeploy", kill),
      async startPeers(machine: MachineSpec, terms: DeployTerms) {
        const started = await backend.thread.call(
          "deploy",
          await backend.prepareDeploy(terms.checkReplay),
          machine,
          terms,
        );
        if (started.previous !== undefined) return started;
        supervisor.#options = { ...supervisor.#options, machine };
        backend.machine = await backend.thread.call("machine");
        return started;
      },
      runPrevious: async (previous: KeptMachine) =>
        backend.thread.call("deployPrevious", await backend.prepareDeploy(true), previous),
    };
  }

  /** @internal The version under which its peers log commands. Undefined for a built-in state machine. */
  get machineVersion(): number | undefined {
    return this.#backend.machine.version;
  }

  /** @internal See `SessionHost.hasMap`. */
  get hasMap(): boolean {
    return this.#backend.hasMap();
  }

  /** @internal See `SessionHost.localMap`. */
  get localMap(): LocalMap {
    return this.#backend.localMap();
  }

  /** @internal Whether any peer is currently in a state machine call. */
  static isWorking(supervisor: Supervisor): boolean {
    return supervisor.#backend.isWorking;
  }

  /** @throws RaftError `ERR_STOPPED` if no thread can be started, after releasing the directory. */
  static async #create(options: ParsedOptions, directory: OpenedCluster): Promise<Supervisor> {
    try {
      return new Supervisor(options, directory);
    } catch (cause) {
      await directory.release({ isRefused: true });
      throw new RaftError("ERR_STOPPED", `the supervisor cannot be started: ${(cause as Error).message}`, { cause });
    }
  }

  private constructor(options: ParsedOptions, directory: OpenedCluster) {
    if (directory === undefined)
      throw new RaftError("ERR_INVALID_OPTION", "the constructor is private: use `await Supervisor.start(options)`");
    const backend = new OwnPeers(options, directory, () => this);
    super(backend.client);
    this.#options = options;
    this.#backend = backend;
    this.faults = takingHandles(backend.faults());
    this.warn = backend.client.warn;
    this.exchange = backend.exchange;
    this.debugStates = backend.debugStates;
    this.askArchiver = options.archive && backend.askArchiver;
    this.purgeStep = backend.purgeStep;
    if (holdsOutcomes(options)) backend.client.holdUntil((request) => this.requestArchived(request));
  }

  /**
   * All peers, in the order of the `peers` option and then in the order in which they were added. A new peer is listed
   * from its start, and a removed one until it has stopped. Each change makes a new array.
   */
  get peers(): readonly Peer[] {
    return this.#backend.peers;
  }

  /** The committed configuration: the voters, the learners, and the ids of former members. */
  get configuration(): ClusterConfiguration {
    return this.#backend.configuration;
  }

  /** The absolute path of the cluster's folder. With `directories`: one of those that were present at the start. */
  get directory(): string {
    return this.#backend.directory.path;
  }

  /** The cluster's id, generated at random when the directory was created or a backup was restored into it. */
  get cluster(): string {
    return this.#backend.directory.cluster;
  }

  /**
   * Returns the peer with this name.
   * @throws RaftError `ERR_UNKNOWN_PEER` if there is none.
   */
  peer(id: PeerRef): Peer {
    return findPeer(this.peers, id);
  }

  /**
   * Proposes a command. Resolves once a majority has it on disk and the leader has applied it.
   *
   * Until `timeoutMs` expires, the call waits for a leader, and follows leadership changes as long as it is certain
   * that nothing was appended. It never resends a command whose outcome is unknown; use `session` to retry safely.
   * @param command any value that MessagePack can encode, up to `maxCommandBytes`.
   * @throws RaftError whose {@link RaftError.outcome} says whether the command was applied.
   */
  override propose<Result = unknown>(command: unknown, options?: ProposeOptions): Promise<Proposed<Result>> {
    return this.#backend.propose(command, options) as Promise<Proposed<Result>>;
  }

  /**
   * Resolves with the leader as soon as one is known.
   * @throws RaftError `ERR_TIMEOUT` after `timeoutMs`, `ERR_ABORTED` if the signal is aborted, or `ERR_STOPPED` if the
   * supervisor stops first.
   */
  async leader(options: LeaderOptions = {}): Promise<Peer> {
    return this.peer(await this.#backend.client.leader(options));
  }

  /**
   * Makes another voter the leader. Commands wait meanwhile, and none fails. Resolves with the new leader, at once if
   * `to` leads already.
   * @param to default: the voter whose log is furthest ahead.
   * @throws RaftError `ERR_MEMBERSHIP` if `to` is a learner or is not running, or if there is no other voter;
   * `ERR_UNKNOWN_PEER`, `ERR_INVALID_OPTION`, `ERR_TIMEOUT`, `ERR_ABORTED` or `ERR_STOPPED`.
   */
  async transferLeadership(to?: PeerRef, options: ChangeOptions = {}): Promise<Peer> {
    const name = to === undefined ? undefined : parseId("to", to);
    const id = await this.#backend.change(options, (thread, limits) => thread.call("transfer", name, limits));
    const leader = this.peer(id);
    await this.#backend.learnLeader(leader.id);
    return leader;
  }

  /**
   * Starts a new peer as a learner and, unless `learner` is set, makes it a voter once it has caught up. If this fails,
   * the peer is removed again. Changes of the members run one after the other, while calls continue.
   * @throws RaftError `ERR_MEMBERSHIP` if the id was used before or no majority of the voters is running; the error that
   * keeps the peer from starting; `ERR_INVALID_OPTION`, `ERR_TIMEOUT`, `ERR_ABORTED` or `ERR_STOPPED`.
   */
  async addPeer(peer: AddPeerOptions = {}, options: ChangeOptions = {}): Promise<Peer> {
    const parsed = parseAddedPeer(peer);
    const id = await this.#backend.change(options, (thread, limits) => thread.call("add", parsed, limits));
    return this.#backend.handleOf(id);
  }

  /**
   * Makes a learner a voter, once it has caught up. Does nothing for a voter.
   * @throws RaftError `ERR_MEMBERSHIP` if the learner, or a majority of the voters, is not running; `ERR_UNKNOWN_PEER`,
   * `ERR_INVALID_OPTION`, `ERR_TIMEOUT`, `ERR_ABORTED` or `ERR_STOPPED`.
   */
  async promotePeer(id: PeerRef, options: ChangeOptions = {}): Promise<void> {
    const name = parseId("id", id);
    await this.#backend.change(options, (thread, limits) => thread.call("promote", name, limits));
  }

  /**
   * Removes a voter or a learner permanently, stops it and deletes its folder. A leader hands over first. It is
   * idempotent: for a peer that was removed already, it only deletes the folder if that is left.
   * @throws RaftError `ERR_MEMBERSHIP` if it is the only voter, or no majority of the remaining voters is running;
   * `ERR_UNKNOWN_PEER`, `ERR_INVALID_OPTION`, `ERR_TIMEOUT`, `ERR_ABORTED` or `ERR_STOPPED`.
   */
  async removePeer(id: PeerRef, options: ChangeOptions = {}): Promise<void> {
    const name = parseId("id", id);
    await this.#backend.change(options, (thread, limits) => thread.call("remove", name, limits));
  }

  /**
   * Replaces a peer, which need not be running, and deletes its folder. Resolves with the successor: a new peer, the
   * learner that `peer.id` names or, if `peer` is empty, a running learner if there is one. It may be repeated
   * with the same arguments, also after a crash: it then finishes that replacement, and resolves with the same successor.
   *
   * The successor receives no old log, and the change does not wait for the `archive`. Replacing every peer during an outage
   * of that leaves a gap in it, which {@link Supervisor.purge} avoids.
   * @throws RaftError as {@link Supervisor.addPeer} and {@link Supervisor.removePeer} do.
   */
  async replacePeer(id: PeerRef, peer: NewPeerOptions = {}, options: ChangeOptions = {}): Promise<Peer> {
    const name = parseId("id", id);
    const parsed = parseNewPeer(peer);
    const successor = await this.#backend.change(options, (thread, limits) =>
      thread.call("replace", name, parsed, limits),
    );
    return this.#backend.handleOf(successor.id);
  }

  /**
   * Adds or removes voters, one at a time, until there are this many. It promotes running learners before it adds
   * peers. It removes voters that are not running first, and then the newest followers in the directories with the most
   * voters. If it fails, the finished steps remain.
   * @param voters 1 to 64.
   * @throws RaftError as {@link Supervisor.addPeer} and {@link Supervisor.removePeer} do.
   */
  async resize(voters: number, options: ChangeOptions = {}): Promise<void> {
    checkVoterCount(voters);
    await this.#backend.change(options, (thread, limits) => thread.call("resize", voters, limits));
  }

  /**
   * Makes every peer, learners too, take a snapshot with all commands that were acknowledged before the call, to any process
   * and in any earlier run. A command whose outcome was unknown is in the snapshots too, or is never applied. So unless more is
   * proposed, the next start replays no command, and may run a changed state machine.
   *
   * Commands continue meanwhile. It waits for a peer that is starting, lagging, paused or cut off.
   *
   * With `archive` it then uploads a base, so that a restore replays nothing either, and waits while the upload progresses. If
   * the archive fails, or `timeoutMs` is reached during the upload, it still resolves, and warns that the old rules are still needed.
   * @returns the index of the last entry that all the snapshots cover, once they are on disk.
   * @throws RaftError, after which the call may be repeated. The first three name the peer.
   * - `ERR_PEER_DOWN` if a peer is stopped or given up, or exits during its snapshot,
   * - `ERR_MACHINE_THREW` if the state machine's `snapshot` throws,
   * - `ERR_TIMEOUT` after `timeoutMs`, or after 30 seconds without progress,
   * - `ERR_INVALID_OPTION`, `ERR_ABORTED` or `ERR_STOPPED`.
   */
  snapshot(options: ChangeOptions = {}): Promise<number> {
    return this.#backend.change(options, (thread, limits) => thread.call("snapshotCluster", limits));
  }

  /**
   * Resolves when the directory's files hold nothing that had left the state before the call, which also gives its disk space
   * back. It replaces each peer, learners too, with one that has a new id, and deletes the folders of former peers. With
   * `archive` it then uploads a base, so that retention removes the rest after {@link PurgeResult.archivedUntil}.
   *
   * Commands continue meanwhile. While a peer, a directory or the archive is unavailable, it waits. Repeat a purge that was
   * interrupted: the cluster may have one more peer until then.
   * @throws RaftError
   * - `ERR_TIMEOUT`, whose `cause` is what it was waiting for, if it was,
   * - `ERR_STORAGE_FULL` if a disk has no room for about 2.5 times the live data,
   * - `ERR_INVALID_OPTION` if the directory has written to an archive, but was started without `archive`,
   * - `ERR_ARCHIVE_MISMATCH`, `ERR_ABORTED`, and the errors of {@link Supervisor.replacePeer}.
   */
  async purge(options: PurgeOptions = {}): Promise<PurgeResult | undefined> {
    const { logger, isReadOnly } = this.#options;
    if (isReadOnly)
      throw new RaftError("ERR_READ_ONLY", "purge() replaces the stores, but they were opened with readOnly: true");
    const inform = (message: string) => logger && logText(logger, "info", message);
    const stallCause = () => this.#backend.stallCause();
    return Purge.run(options, { inform, stallCause }, async (purge) => {
      await purge.awaitEngine(this.purgeStep);
      await this.session().dropResults(purge.signal);
      return purge.takeSteps(this.purgeStep);
    });
  }

  /**
   * The number of messages and bytes that the peers have sent each other since the start.
   * @throws RaftError `ERR_STOPPED` if the supervisor has stopped.
   */
  counters(): Promise<Counters> {
    return this.#backend.thread.call("counters");
  }

  /** @internal The rule that `faults.all` has set. Empty if there is none. */
  ruleOfAllLinks(): Promise<CheckedRule> {
    return this.#backend.thread.call("ruleOfAllLinks");
  }

  /** The traffic and the injected fault of each link between two peers. Costs nothing until it is called. */
  links(): readonly LinkStatus[] {
    const ids = this.peers.map(({ id }) => id);
    return linkStatuses(this.#backend.links, ids);
  }

  /**
   * Counters and gauges as plain data, for Prometheus or OpenTelemetry; see `examples/metrics.ts`. Counting is always
   * on, so only this call adds any cost. Command durations are measured from the first call onwards. The supervisor of
   * a `SharedCluster` also counts the calls that this process makes through that cluster.
   * @throws RaftError `ERR_STOPPED` if the supervisor has stopped.
   */
  override async metrics(): Promise<readonly Metric[]> {
    const network = await this.counters();
    const statuses = this.peers.map(({ id }) => this.#backend.status(id));
    const metrics = collectMetrics({ ...this.metricSources(), network, statuses });
    if (this.#options.archive === undefined) return metrics;
    return [...metrics, ...archiveMetrics(await this.#backend.thread.call("archiveStatus"))];
  }

  /**
   * Reports the problems of the peers, their disks and the archive, each with advice. The status is "failing" if the
   * cluster has stopped, or cannot serve a linearizable read within `timeoutMs`, as without a connected majority.
   * It never calls the state machine, and writes nothing.
   * @throws RaftError only `ERR_INVALID_OPTION`.
   */
  health(options: HealthOptions = {}): Promise<Health> {
    return this.checkHealth(options, ({ timeoutMs }) => this.condition(timeoutMs));
  }

  /** @internal */
  async condition(timeoutMs: number): Promise<ClusterCondition> {
    const measured = await this.#backend.thread.call("condition", timeoutMs);
    const peers = this.peers.map(({ id }) => this.#backend.status(id));
    return { ...this.incidents(), ...measured, peers, directories: this.#options.directories };
  }

  /**
   * Resolves once every command that was acknowledged before the call is in the archive, so that a restore contains it.
   * It sends them at once, and concurrent calls share the upload.
   * @throws RaftError
   * - `ERR_INVALID_OPTION` if the cluster has no `archive`,
   * - `ERR_TIMEOUT`, whose `cause` is the archive's last failure, if there is one,
   * - `ERR_ARCHIVE_MISMATCH` if another cluster has taken the archive over or written to it,
   * - `ERR_ABORTED` or `ERR_STOPPED`.
   */
  async archived(options: ArchivedOptions = {}): Promise<void> {
    await this.requestArchived(parseArchivedOptions(options));
  }

  /** @internal Implements `archived`. */
  requestArchived(request: ArchiveRequest): Promise<void> {
    return waitArchived(request, this.#backend.askArchiver, () => this.#backend.stallCause());
  }

  /**
   * Writes a backup of the running cluster to a file or a stream. It contains every command that was acknowledged
   * before the call. The `backup` function does the same for a cluster in another process. Like that function it reads
   * the stores by itself, so `stop` neither ends it nor waits for it: await it first, or abort its signal.
   * @throws RaftError the errors of the `backup` function.
   */
  async backup(target: string | Writable | URL | WritableStream, options: BackupOptions = {}): Promise<BackupResult> {
    BACKUP.check(options);
    return makeBackup(this.directory, target, options, {
      machine: this.#options.machine.module,
      stored: this.#backend.directory.stored,
    });
  }

  /**
   * Scrubs the cluster once, with or without the option `scrub`: checks each store against its checksums, and compares
   * the replicas' states at one log index. Commands continue meanwhile. A peer whose store is damaged, or whose state
   * differs from a majority's, is stopped and marked as failed (`given-up`), unless the quorum depends on it.
   * @throws RaftError `ERR_STOPPED` if the supervisor stops first.
   */
  async scrub(): Promise<ScrubReport> {
    return scrubReportOf(await this.#backend.thread.call("scrub"));
  }

  /**
   * Rejects all pending calls, stops the peers and releases the directory, removing it if it is temporary. With
   * `archive`, it first sends the remaining commands, or warns after a few seconds. Further calls return the same promise.
   *
   * With a state machine of your own, the running peers and the archive first get a snapshot, so that the next start has
   * nothing to replay. None is taken if `snapshotEvery` is 0, the directory is temporary, or the machine's `version` has
   * accepted no command. If the snapshot fails or makes no progress, the stop warns and goes on.
   * @throws RaftError `ERR_STORAGE_FAILED` or `ERR_STORAGE_FULL` if the directory cannot be flushed or removed.
   */
  stop(): Promise<void> {
    return this.#backend.client.stop(new RaftError("ERR_STOPPED", "the supervisor was stopped"));
  }

  /** @internal See `OwnPeers.onLogged`. */
  static onLogged(supervisor: Supervisor, listener: Warn): void {
    supervisor.#backend.onLogged = listener;
  }

  /** @internal See `Proposer.explainTimeout`. */
  explainTimeouts(explain: () => string): void {
    this.#backend.client.proposer.explainTimeout = explain;
  }

  /** @internal What a test has done to the cluster. */
  get outage(): {
    readonly peers: readonly PeerStatus[];
    readonly faults: readonly FaultCall[];
    readonly seed: number;
  } {
    const backend = this.#backend;
    const peers = this.peers.map(({ id }) => backend.status(id));
    return { peers, faults: backend.faultsInForce(), seed: this.#options.seed };
  }

  /** @internal See `FaultTable.connected`. */
  get connectedPeers(): ReadonlySet<PeerId> {
    return this.#backend.connected;
  }

  /** @internal See `OwnPeers.replays`. */
  get replays(): readonly ReplayProgress[] {
    return this.#backend.replays;
  }

  /** @internal The error with which it rejects its calls, once it has begun to stop. */
  get stopReason(): RaftError | undefined {
    return this.#backend.client.proposer.stopReason;
  }

  /**
   * @internal Makes the supervisor's thread send a relay its own channels to the peers, and all notifications.
   * @param beforeStop see `Listener.prepareStop`.
   */
  feedRelay(feed: MessagePort, beforeStop?: () => Promise<boolean>): void {
    this.#backend.feedRelay(feed, beforeStop);
  }
}

/**
 * A cluster that the processes of one machine share; see `SupervisorOptions.attach`. One of them, the owner, runs the
 * peers, and the others send it their calls through a socket in the directory. When the owner ends, another process
 * takes over, and all sessions continue. If the owner ends before it answers a `propose` outside a session, the outcome
 * is unknown. `events()` reports the events of all owners, but without the types `applied` and `trace`.
 *
 * While the owner has another `version` of the state machine, this process's commands wait, and fail with `ERR_MACHINE_MODULE`
 * at their deadlines. Its queries are answered.
 *
 * If this process can neither take over nor attach again, all its calls fail with `ERR_STOPPED`, whose `cause` is the
 * reason. `events()` then reports each peer as `given-up` with that error, and ends.
 */
export class SharedCluster extends SharedEngine<Supervisor> {
  /** @internal Use `Supervisor.start`. */
  constructor(options: SupervisorOptions, startOwner: (options: SupervisorOptions) => Promise<Supervisor>) {
    checkWait(parseOptions(options));
    super(options, async (...given) => {
      const supervisor = await startOwner(...given);
      supervisor.countCallsWith(this);
      return supervisor;
    });
  }

  /**
   * Counts this process's calls, and the events that it has seen under all owners. The owner adds the metrics of its
   * peers, their network and its archive; see {@link Supervisor.metrics}.
   */
  override async metrics(): Promise<readonly Metric[]> {
    // The supervisor may stop, and leave the directory to the next owner.
    const ofSupervisor = (await this.supervisor?.metrics().catch(() => undefined)) ?? [];
    const all = [...ofSupervisor, ...(await super.metrics())];
    return [...new Map(all.map((metric) => [metric.name, metric])).values()];
  }

  /**
   * See {@link Supervisor.health}. Every process finds out whether its calls fail. Only the owner sees all peers, their
   * disks and the archive, and the others say so in `unseen`.
   * @throws RaftError only `ERR_INVALID_OPTION`.
   */
  health(options: HealthOptions = {}): Promise<Health> {
    return this.checkHealth(options, ({ timeoutMs }) => this.condition(timeoutMs));
  }

  /** @internal */
  async condition(timeoutMs: number): Promise<ClusterCondition> {
    const unseen = ["Only the process that owns the directory sees all peers, their disks and the archive."];
    const incidents = this.incidents();
    // No event reports the end of a new peer that has failed before it became a member.
    const failures = new Map([...incidents.failures].filter(([peer]) => this.peers.some(({ id }) => id === peer)));
    return this.supervisor?.condition(timeoutMs) ?? { ...incidents, failures, replays: this.replays, unseen };
  }
}

/** A supervisor whose commands, queries and results are typed by a state machine. */
export interface SupervisorOf<Machine> extends Supervisor {
  propose: TypedCalls<Machine>["propose"];
  query: TypedCalls<Machine>["query"];
  session: TypedCalls<Machine>["session"];
  watch: TypedWatches<Machine>["watch"];
  alarm: TypedWatches<Machine>["alarm"];
  outbox: TypedWatches<Machine>["outbox"];
  readonly peers: readonly PeerOf<Machine>[];
  peer(id: PeerRef): PeerOf<Machine>;
  leader(options?: LeaderOptions): Promise<PeerOf<Machine>>;
  transferLeadership(to?: PeerRef, options?: ChangeOptions): Promise<PeerOf<Machine>>;
  addPeer(peer?: AddPeerOptions, options?: ChangeOptions): Promise<PeerOf<Machine>>;
  replacePeer(id: PeerRef, peer?: NewPeerOptions, options?: ChangeOptions): Promise<PeerOf<Machine>>;
}

/** A shared cluster whose commands, queries and results are typed by a state machine. */
export interface SharedClusterOf<Machine> extends SharedCluster {
  propose: TypedCalls<Machine>["propose"];
  query: TypedCalls<Machine>["query"];
  session: TypedCalls<Machine>["session"];
  watch: TypedWatches<Machine>["watch"];
  alarm: TypedWatches<Machine>["alarm"];
  outbox: TypedWatches<Machine>["outbox"];
  readonly supervisor: SupervisorOf<Machine> | undefined;
}

/**
 * Any cluster of a state machine: a supervisor, a shared cluster, a host, or a test cluster. Code that takes this type runs
 * in production and in tests.
 * @typeParam Machine the state machine or its class, as in `ClusterOf<typeof Counter>`.
 */
export type ClusterOf<Machine> = [InstanceOf<Machine>] extends [never]
  ? ClusterCalls<Machine>
  : ClusterCalls<InstanceOf<Machine>>;

/** The members of a {@link ClusterOf}. */
export type ClusterCalls<Machine> = Pick<
  SupervisorOf<Machine>,
  "propose" | "query" | "session" | "watch" | "alarm" | "outbox" | "cluster" | "events" | "metrics" | "health"
>;

/** The result of `Supervisor.start<Class>`. Without a class, calls accept and return any value. */
export type SupervisorFor<Class> = [InstanceOf<Class>] extends [never] ? Supervisor : SupervisorOf<InstanceOf<Class>>;

/** The same with the option `attach`. */
export type SharedClusterFor<Class> = [InstanceOf<Class>] extends [never]
  ? SharedCluster
  : SharedClusterOf<InstanceOf<Class>>;
