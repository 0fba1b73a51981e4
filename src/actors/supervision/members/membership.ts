import type { RaftError } from "../../../base/errors/errors.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import type { Intent, Predecessor, Succession } from "../../../cluster/directory/intents.ts";
import { MAX_PEERS } from "../../../cluster/directory/peer-names.ts";
import type { ClusterConfiguration, EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { Settings } from "../../../cluster/options/settings.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { Configuration } from "../../../raft/entry.ts";
import type { MembershipChange } from "../../../raft/membership.ts";
import type { PeerId } from "../../../raft/message.ts";
import { type Limits, type Operation, OperationQueue } from "../operation.ts";
import { describe, type Leadership, transferringTo, unknownPeer } from "../peers/leadership.ts";
import type { PeerLifecycle } from "../peers/peer-lifecycle.ts";
import type { PeerRoster } from "../peers/peer-roster.ts";
import type { RunningOperations } from "../running-operations.ts";
import { Finisher, type FinisherOptions } from "./finisher.ts";
import { ProvisionalPeers } from "./provisional-peers.ts";
import { type Replaced, type Replacement, Replacer } from "./replacer.ts";
import { type NewPeer, Successions, type SuccessionsOptions } from "./successions.ts";

export type { NewPeer };

/** How long a failed change delays its rejection, so that it is undone by then. Without a leader that takes longer. */
const UNDO_MS = 3_000;
/** How long a removed peer has to open its store, before its folder is kept as a damaged one. */
const OPEN_MS = 5_000;

/** Tells the replacements that a call settles itself, and that are therefore not finished before it. */
type Claim = (record: Succession) => boolean;

export interface MembershipOptions
  extends Pick<SuccessionsOptions, "successions" | "directoryOf">,
    Pick<PeerRoster, "create" | "retire" | "progressOf">,
    Pick<FinisherOptions, "awaitArchive"> {
  readonly leadership: Leadership;
  readonly operations: RunningOperations;
  readonly settings: Pick<Settings, "isReadOnly">;
  /** The voters of the cluster's first configuration. */
  readonly initial: readonly PeerId[];
  readonly peers: ReadonlyMap<PeerId, PeerLifecycle>;
  /** The ids that `cluster.json` had retired at the start. */
  readonly retired: readonly PeerId[];
  /** See `ClusterDirectories.recordIntent`. */
  readonly record: (intent: Intent) => Promise<void>;
  /** See `ClusterDirectories.deleteFolder`. */
  readonly deleteFolder: (id: PeerId) => Promise<void>;
  /** Called when `configuration` has changed. */
  readonly onConfiguration: () => void;
  readonly emit: (event: EventData) => void;
}

/**
 * The procedures that change the members of a running cluster, one change at a time.
 *
 * The log owns the configuration, and the supervisor runs a superset of its members: a peer is recorded before it is
 * added, and retired after its removal is committed. `#reconcile` retires the surplus, whether it stems from a crash of
 * the process or from a change that failed. Every step repeats its request until the committed configuration shows its
 * effect, so it does not matter which attempt, under which leader, has succeeded.
 *
 * The procedures throw RaftError `ERR_MEMBERSHIP` or `ERR_UNKNOWN_PEER` if they refuse, and the errors of
 * {@link Operation}, `ClusterDirectories` and a peer's start.
 */
export class Membership {
  readonly #options: MembershipOptions;
  readonly #leadership: Leadership;
  readonly #operations: RunningOperations;
  #configuration: ClusterConfiguration;
  /** Whether the start is over, so that a later configuration is reported as a change. */
  #hasStarted = false;
  /** The peers that are recorded in `cluster.json`. */
  readonly #recorded: Set<PeerId>;
  readonly #retired: Set<PeerId>;
  readonly #provisional = new ProvisionalPeers();
  /** Those of the queued and the running calls. */
  readonly #claims = new Set<Claim>();
  /** For the peers whose removal was requested, whether their folders are kept. */
  readonly #keepsFolder = new Map<PeerId, boolean>();
  /** The peers that `cluster.json` may list as leaving. `#reconcile` cancels the removals that have not happened. */
  readonly #leaving = new Set<PeerId>();
  readonly #successions: Successions;
  readonly #replacer: Replacer;
  readonly #finisher: Finisher;
  readonly #queues = { changes: new OperationQueue(), transfers: new OperationQueue() };
  /** The change that may be in a log without being committed, and the name of the operation that has requested it. */
  #unsettled: { readonly name: string; readonly change: MembershipChange } | undefined;

  constructor(options: MembershipOptions) {
    const { leadership, operations } = options;
    this.#options = options;
    this.#leadership = leadership;
    this.#operations = operations;
    this.#configuration = { voters: options.initial, learners: [], removed: [] };
    this.#recorded = new Set(options.peers.keys());
    this.#retired = new Set(options.retired);
    const configuration = () => this.#configuration;
    this.#successions = new Successions({ ...options, configuration });
    this.#replacer = new Replacer(this.#successions, this.#provisional, {
      configuration,
      record: (intent) => (operations.stopped ? Promise.reject(operations.stopped) : options.record(intent)),
      newId: (...given) => this.#newId(...given),
      addLearner: (...given) => this.#addLearner(...given),
      admit: (...given) => this.#admit(...given),
      fill: (...given) => this.#fill(...given),
      promote: (...given) => this.#promote(...given),
      expel: (...given) => this.#expel(...given),
      retire: (...given) => this.#retire(...given),
    });
    const finishing = "finishing a replacement";
    this.#finisher = new Finisher({
      successions: this.#successions,
      leadership,
      configuration,
      awaitArchive: options.awaitArchive,
      isClaimed: (record) =>
        this.#isClaimed(record) ||
        this.#provisional.has(record.successor) ||
        this.#provisional.borrowed.has(record.successor),
      run: (limits, procedure) => operations.run(finishing, limits, procedure),
      complete: (operation, record) => this.#replacer.complete(operation, record),
      enqueue: () => this.#change(finishing, {}, async () => {}),
    });
  }

  /** The latest configuration that any peer knows to be committed. */
  get configuration(): ClusterConfiguration {
    return this.#configuration;
  }

  /** See `Successions.current`. */
  get successors(): ReadonlyMap<PeerId, PeerId> {
    return this.#successions.current;
  }

  /** The replacements that were interrupted, and are not finished. */
  get unfinished(): readonly { readonly peer: PeerId; readonly successor: PeerId; readonly isAmbiguous: boolean }[] {
    const successions = this.#successions;
    return successions.pending
      .filter((record) => !this.#isClaimed(record))
      .map((record) => ({
        peer: record.peer,
        successor: record.successor,
        isAmbiguous: successions.isAmbiguous(record),
      }));
  }

  /** The ids that a new peer cannot have. */
  usedIds(): PeerId[] {
    return [...membersOf(this.#configuration), ...this.#configuration.removed, ...this.#recorded, ...this.#retired];
  }

  /** Handles a configuration that a peer knows to be committed. It may be out of date. */
  onCommitted({ voters, learners = [], removed = [] }: Configuration): void {
    const before = this.#configuration;
    const configuration = { voters, learners, removed };
    if (ageOf(configuration) <= ageOf(before)) return;
    this.#configuration = configuration;
    this.#options.onConfiguration();
    if (!this.#hasStarted) return;
    for (const peer of membersOf(configuration)) {
      const wasMember = membersOf(before).includes(peer);
      if (!wasMember) this.#announce(peer, "added");
      if (voters.includes(peer) && !before.voters.includes(peer)) this.#announce(peer, "promoted");
    }
    this.reconcileLater();
  }

  /**
   * Finishes the start of a cluster whose members have changed: waits until a leader has confirmed the configuration,
   * and retires what an interrupted change has left. Nothing but a stop makes it fail.
   */
  recover(): Promise<void> {
    const recover = async (operation: Operation) => {
      await operation.until(async () => describe(await this.#leadership.ask({ type: "settled" }), "a voter"));
      for (const id of this.#recorded) this.#leaving.add(id);
      await this.#reconcile(operation).catch(() => operation.check());
    };
    return this.#run("changes", "the start", {}, recover, Number.POSITIVE_INFINITY);
  }

  /** Call this when the cluster has started. */
  onStarted(): void {
    this.#hasStarted = true;
    if (!this.#options.settings.isReadOnly) this.#finisher.start();
    this.reconcileLater();
  }

  /** Queues the retirement of the peers that are left over, if there are any. A failure is retried by the next call. */
  reconcileLater(): void {
    if (!this.#hasStarted || this.#surplus().length + this.#leaving.size + this.#provisional.borrowed.size === 0)
      return;
    this.#run("changes", "undoing a change", {}, (it) => this.#reconcile(it)).catch(() => {});
  }

  /** Makes another voter the leader. It does not wait for changes of the members. @returns the new leader. */
  transfer(to: PeerId | undefined, limits: Limits = {}): Promise<PeerId> {
    return this.#run("transfers", transferringTo(to), limits, (it) => this.#leadership.transfer(it, to));
  }

  /** Adds a learner and, unless `learner`, promotes it. @returns its id. */
  add(peer: NewPeer & { readonly learner?: boolean | undefined }, limits: Limits = {}): Promise<PeerId> {
    return this.#change(`adding ${peer.id ?? "a peer"}`, limits, async (operation) => {
      const id = this.#newId(operation, peer.id);
      const { directory } = peer;
      if (peer.learner === true) await this.#addLearner(operation, id, directory);
      else await this.#addVoter(operation, id, directory);
      this.#provisional.settle(id);
      return id;
    });
  }

  /** Makes a learner a voter once it has caught up. Does nothing for a voter. */
  promote(id: PeerId, limits: Limits = {}): Promise<void> {
    return this.#change(`promoting ${id}`, limits, async (operation) => {
      await this.#promote(operation, this.#member(id));
      this.#provisional.settle(id);
    });
  }

  /**
   * Removes a member permanently, and deletes its folder. For a peer that was removed already, it only does the latter.
   */
  remove(id: PeerId, { keepFolder = false } = {}, limits: Limits = {}): Promise<string | undefined> {
    const claim: Claim = ({ peer, successor }) => !this.#isRemoved(id) && (peer === id || successor === id);
    const remove = async (operation: Operation) => {
      if (this.#isRemoved(id)) return this.#retire(id, keepFolder);
      const kept = await this.#remove(operation, this.#member(id), keepFolder);
      // Its successor may now be due for promotion.
      if (this.#successions.pending.some(({ peer }) => peer === id)) await this.#finisher.finish(limits);
      return kept;
    };
    return this.#change(`removing ${id}`, limits, remove, claim);
  }

  /**
   * Replaces a member with a new peer, or with a learner that matches `wanted`. If an earlier call has begun or finished
   * that replacement, this one resumes it.
   */
  replace(id: PeerId, wanted: Replacement, limits: Limits = {}): Promise<Replaced> {
    const claim: Claim = ({ peer, successor }) => peer === id || successor === wanted.id;
    return this.#change(
      `replacing ${id}`,
      limits,
      (operation) => this.#replacer.replace(operation, this.#isRemoved(id) ? id : this.#member(id), wanted),
      claim,
    );
  }

  /**
   * Gives a member's place to a new peer in the same directory, or finishes an interrupted replacement of it, and deletes its
   * folder. Unlike {@link replace}, it takes no spare learner, and accepts a peer that has gone meanwhile.
   */
  renew(id: PeerId, hooks: Pick<Replacement, "watch" | "beforeRemoval">, limits: Limits): Promise<void> {
    const claim: Claim = ({ peer }) => peer === id;
    const renew = async (operation: Operation) => {
      const isDue = membersOf(this.#configuration).includes(id) || this.#successions.pending.some(claim);
      await (isDue ? this.#replacer.replace(operation, id, { ...hooks, kind: "purge" }) : this.#retire(id, false));
    };
    return this.#change(`replacing ${id}`, limits, renew, claim);
  }

  /** The running member that an interrupted replacement of this peer has left. */
  successorOf(id: PeerId): PeerId | undefined {
    const successor = this.#successions.repeatedBy(id, {})?.successor;
    const isLeft = successor !== undefined && !this.#provisional.has(successor);
    return isLeft && this.#leadership.isAvailable(successor) ? successor : undefined;
  }

  /** Adds or removes voters until there are `count`. Running learners are promoted before new peers are added. */
  resize(count: number, limits: Limits = {}): Promise<void> {
    return this.#change(`resizing to ${count} voters`, limits, async (operation) => {
      const { voters, learners } = this.#configuration;
      const idle = learners.filter((id) => !this.#leadership.isAvailable(id));
      if (count > voters.length && count + idle.length > MAX_PEERS) {
        throw operation.refusal(`a cluster has at most ${MAX_PEERS} peers. Start or remove ${idle.join(", ")}`);
      }
      while (this.#configuration.voters.length < count) {
        const spare = this.#successions.unpromoted() ?? this.#successions.spareLearner();
        const id = spare ?? this.#nextId();
        await (spare === undefined ? this.#addVoter(operation, id, undefined) : this.#promote(operation, id));
        this.#provisional.settle(id);
      }
      while (this.#configuration.voters.length > count) await this.#remove(operation, this.#leastNeeded(), false);
      await this.#replacer.keepVoters(operation);
    });
  }

  /** Call this once the operations have been stopped. Resolves when no change is still running. */
  async stop(): Promise<void> {
    this.#finisher.stop();
    await withTimeout(this.#queues.changes.idle, UNDO_MS);
  }

  /** Runs a procedure when the earlier ones of its queue are over. */
  #run<Result>(
    queue: "changes" | "transfers",
    name: string,
    limits: Limits,
    procedure: (operation: Operation) => Promise<Result>,
    stallMs?: number,
  ): Promise<Result> {
    const enqueue = (operation: Operation) => this.#queues[queue].run(operation, () => procedure(operation));
    return this.#operations.run(name, limits, enqueue, stallMs);
  }

  /**
   * Queues a change. It begins from a configuration that a leader has confirmed, after the replacements that can be
   * finished, and is undone if it fails.
   */
  #change<Result>(
    name: string,
    limits: Limits,
    procedure: (operation: Operation) => Promise<Result>,
    claim: Claim = () => false,
  ): Promise<Result> {
    this.#claims.add(claim);
    return this.#run("changes", name, limits, async (operation) => {
      await this.#settle(operation);
      // What is left over from another change must not fail this one.
      await this.#reconcile(operation).catch(() => operation.check());
      operation.mayTakeEffect = false;
      try {
        await this.#replacer.updateRecords(operation);
        if (await this.#finisher.finish(limits)) await this.#settle(operation);
        operation.check();
        return await procedure(operation);
      } catch (error) {
        const undo = (undoing: Operation) => this.#reconcile(undoing).catch(() => this.reconcileLater());
        await this.#operations.run(`undoing ${name}`, { timeoutMs: UNDO_MS }, undo, UNDO_MS);
        throw error;
      }
    }).finally(() => {
      this.#claims.delete(claim);
      this.#finisher.schedule();
    });
  }

  #isClaimed(record: Succession): boolean {
    return [...this.#claims].some((claims) => claims(record));
  }

  /** Waits until a leader confirms that `#configuration` is its latest, and that no other can still be committed. */
  async #settle(operation: Operation): Promise<void> {
    await operation.until(async () => {
      this.#checkQuorum(operation);
      return describe(await this.#leadership.ask({ type: "settled" }), "a voter");
    });
    this.#unsettled = undefined;
  }

  /** Checks the quorum. An operation whose change is unsettled, also by an earlier call, cannot be refused any more. */
  #checkQuorum(operation: Operation): void {
    if (this.#unsettled?.name === operation.name) {
      operation.mayTakeEffect = true;
      // A configuration counts from when it is appended (dissertation 4.1), so the error must name its voters.
      this.#leadership.checkQuorum(operation, votersAfter(this.#configuration, this.#unsettled.change));
    }
    this.#leadership.checkQuorum(operation);
  }

  /** The recorded peers that are not members, or should not be. */
  #surplus(): PeerId[] {
    const members = membersOf(this.#configuration);
    return [...this.#recorded].filter((id) => this.#provisional.has(id) || !members.includes(id));
  }

  async #reconcile(operation: Operation): Promise<void> {
    for (const id of this.#surplus()) {
      if (!this.#isRemoved(id)) await this.#settle(operation);
      this.#provisional.settleIfReplaced(id, this.#configuration.removed);
      const isMember = membersOf(this.#configuration).includes(id);
      if (isMember && this.#provisional.has(id)) await this.#remove(operation, id, false);
      else if (isMember) continue;
      // The process has died before it added this successor. A repetition may name it, so its id must stay usable.
      else if (this.#successions.isAwaited(id) && !this.#provisional.has(id) && !this.#isRemoved(id))
        await this.#admit(operation, id);
      else await this.#retire(id, await this.#mayBeDamaged(operation, id));
    }
    if (this.#leaving.size + this.#provisional.borrowed.size === 0) return;
    await this.#settle(operation);
    await this.#replacer.releaseBorrowed();
    await operation.wait(this.#options.record({ type: "stay", peers: membersOf(this.#configuration) }));
    this.#leaving.clear();
  }

  /** Whether to keep the folder of a peer that is left over. An earlier run may have removed it to repair the cluster. */
  async #mayBeDamaged(operation: Operation, id: PeerId): Promise<boolean> {
    if (this.#provisional.has(id) || !this.#configuration.removed.includes(id)) return false;
    const requested = this.#keepsFolder.get(id);
    if (requested !== undefined) return requested;
    // A successor that has failed holds nothing worth examining, and a peer that a repair has replaced does.
    if (this.#successions.isAwaited(id)) return false;
    if (this.#successions.wasRepaired(id)) return true;
    const started = this.#options.peers.get(id)?.start() ?? Promise.resolve();
    await operation.wait(withTimeout(started, OPEN_MS).catch(() => {}));
    return !this.#leadership.isUp(id);
  }

  /** Creates a provisional peer, and makes it a voter. */
  async #addVoter(operation: Operation, id: PeerId, directory: string | undefined): Promise<void> {
    await this.#fill(operation, id, undefined, () => this.#addLearner(operation, id, directory));
    await this.#promote(operation, id);
  }

  /**
   * Waits until a learner has caught up. A provisional one that fails may have filled a disk, and its removal needs
   * space and a quorum, so its folder is deleted first. That is safe only here: the configuration is settled, and no
   * promotion has been requested since.
   * @param add makes it a member.
   */
  async #fill(operation: Operation, id: PeerId, watch: Replacement["watch"], add: () => Promise<void>): Promise<void> {
    const attempt = async () => {
      await watch?.(id);
      this.#checkRunning(operation, id);
      this.#leadership.checkQuorum(operation);
      return this.#leadership.lagOf(id);
    };
    try {
      await add();
      await operation.until(attempt, () => this.#options.progressOf(id));
    } catch (error) {
      const isVoter = this.#configuration.voters.includes(id);
      const isDoomed = this.#provisional.has(id) && !isVoter && this.#operations.stopped === undefined;
      if (isDoomed && (watch !== undefined || !this.#leadership.isAvailable(id))) await this.#discard(id);
      throw error;
    }
  }

  /** If this fails, the folder is deleted when the peer is retired. */
  async #discard(id: PeerId): Promise<void> {
    const discard = async () => {
      const peer = this.#options.peers.get(id);
      // Its removal may have to wait for a quorum, and a start meanwhile would report its store as lost.
      await Promise.all([peer?.stop(false), peer?.retire()]);
      await this.#options.deleteFolder(id);
    };
    await withTimeout(discard(), UNDO_MS).catch(() => {});
  }

  /** Creates a provisional peer and adds it. It starts first, so that one that cannot start never enters the log. */
  async #addLearner(operation: Operation, id: PeerId, directory?: string, replaces?: Predecessor): Promise<void> {
    operation.check();
    await this.#options.create(id, directory, replaces).catch((error: RaftError) => {
      // Some copy of `cluster.json` may have the id.
      if (error.outcome === "unknown") this.#retired.add(id);
      throw error;
    });
    this.#recorded.add(id);
    this.#provisional.add(id, replaces?.peer);
    if (replaces !== undefined) this.#successions.set({ ...replaces, successor: id });
    operation.check();
    const peer = this.#options.peers.get(id);
    let failure: unknown;
    peer?.start().catch((error: unknown) => {
      failure = error;
    });
    const attempt = () => {
      if (failure !== undefined) throw failure;
      return this.#leadership.isUp(id) ? undefined : `${id} to start`;
    };
    // Loading counts as progress, since the peer's watchdog limits it, and allows more time than a step has.
    let progress = 0;
    await operation.until(attempt, () => (peer?.isLoading ? ++progress : progress));
    await this.#admit(operation, id);
  }

  /** @throws RaftError `ERR_MEMBERSHIP` if the id was used before. */
  #newId(operation: Operation, id = this.#nextId()): PeerId {
    if (!this.usedIds().some((used) => used.toLowerCase() === id.toLowerCase())) return id;
    throw operation.refusal(`the id "${id}" is or was that of a peer, and is never used again. Choose another one`);
  }

  #admit(operation: Operation, id: PeerId): Promise<void> {
    return this.#commit(operation, { type: "add", peer: id }, () => membersOf(this.#configuration).includes(id));
  }

  #promote(operation: Operation, id: PeerId): Promise<void> {
    const isDone = () => this.#configuration.voters.includes(id);
    return this.#commit(operation, { type: "promote", peer: id }, isDone, async () => {
      this.#checkRunning(operation, id);
      this.#leadership.checkQuorum(operation, [...this.#configuration.voters, id]);
    });
  }

  async #remove(operation: Operation, id: PeerId, keepFolder: boolean): Promise<string | undefined> {
    await this.#expel(operation, id, keepFolder);
    return this.#retire(id, keepFolder);
  }

  /** Takes a peer out of the configuration. If it is not retired next, `#reconcile` does that. */
  async #expel(operation: Operation, id: PeerId, keepFolder: boolean): Promise<void> {
    const leadership = this.#leadership;
    const isDone = () => this.#configuration.removed.includes(id);
    const check = () => {
      const others = this.#configuration.voters.filter((voter) => voter !== id);
      if (others.length === 0) throw operation.refusal(`${id} is the only voter. Add another one first`);
      leadership.checkQuorum(operation, others);
    };
    check();
    this.#keepsFolder.set(id, keepFolder);
    this.#leaving.add(id);
    await operation.wait(this.#options.record({ type: "leave", peer: id }));
    // The peer gets no more entries once its removal is appended, so it must have answered its calls by then.
    if (leadership.leader !== id && this.#configuration.voters.includes(id)) await operation.wait(leadership.drain(id));
    await this.#commit(operation, { type: "remove", peer: id }, isDone, async () => {
      check();
      while (leadership.leader === id) {
        await leadership.transfer(operation, undefined);
        await operation.wait(leadership.drain(id));
      }
    });
  }

  /** Requests a change until it is committed. @param prepare runs before each request, and may refuse it. */
  async #commit(operation: Operation, change: MembershipChange, isDone: () => boolean, prepare = async () => {}) {
    const leadership = this.#leadership;
    const hadEffect = operation.mayTakeEffect;
    const attempt = async () => {
      if (isDone()) return undefined;
      this.#checkQuorum(operation);
      await prepare();
      // An attempt outlives an operation that was ended.
      operation.check();
      const hasLeader = leadership.leader !== undefined;
      const answer = await leadership.ask(change);
      // "not-leader" also stands for a leader that has not answered.
      if (answer === undefined || (answer === "not-leader" && hasLeader)) {
        operation.mayTakeEffect = true;
        this.#unsettled = { name: operation.name, change };
      }
      return isDone() ? undefined : (describe(answer, change.peer) ?? "a commit");
    };
    await operation.until(attempt, () => (change.type === "promote" ? this.#options.progressOf(change.peer) : 0));
    this.#unsettled = undefined;
    // A learner that was added is removed again if a later step fails. The other steps remain.
    if (change.type === "add") operation.mayTakeEffect = hadEffect;
  }

  /** For a peer that is retired already, this finishes what a crash has left of its folder. */
  async #retire(id: PeerId, keepFolder: boolean): Promise<string | undefined> {
    if (this.#operations.stopped !== undefined) throw this.#operations.stopped;
    const isKnown = this.#recorded.has(id) || this.#retired.has(id);
    const kept = isKnown ? await this.#options.retire(id, keepFolder) : undefined;
    const isNews = !this.#retired.has(id);
    this.#recorded.delete(id);
    this.#retired.add(id);
    this.#provisional.settle(id);
    this.#keepsFolder.delete(id);
    this.#leaving.delete(id);
    this.#successions.forget(id);
    if (isNews && this.#hasStarted && this.#isRemoved(id)) this.#announce(id, "removed");
    return kept;
  }

  #announce(peer: PeerId, change: "added" | "promoted" | "removed"): void {
    this.#options.emit({ type: "membership", peer, change, configuration: this.#configuration });
  }

  /** @throws RaftError `ERR_UNKNOWN_PEER` unless the peer is a member. */
  #member(id: PeerId): PeerId {
    const members = membersOf(this.#configuration);
    if (!members.includes(id)) throw unknownPeer(id, members);
    return id;
  }

  #checkRunning(operation: Operation, id: PeerId): void {
    if (this.#leadership.isAvailable(id)) return;
    const advice = this.#provisional.has(id)
      ? "It is removed again. Its events say why it stopped; its disk may be too full for another store"
      : "Start it, or add another one";
    throw operation.refusal(`the learner ${id} is not running, so it cannot catch up. ${advice}`);
  }

  #isRemoved(id: PeerId): boolean {
    return this.#configuration.removed.includes(id);
  }

  /**
   * The voter to remove first: one that is not running, or else one in a directory with the most voters, so that the rest
   * stay spread over the disks. Among those it is the newest follower. While a peer votes beside its successor, it is one
   * of these two.
   */
  #leastNeeded(): PeerId {
    const { voters } = this.#configuration;
    const pairs = this.#successions.pending.map(({ peer, successor }) => [peer, successor]);
    const candidates = pairs.find((pair) => pair.every((id) => voters.includes(id))) ?? voters;
    const leadership = this.#leadership;
    const { leader } = leadership;
    const idle =
      candidates.findLast((id) => !leadership.isAvailable(id)) ?? candidates.findLast((id) => !leadership.isUp(id));
    const { directoryOf } = this.#options;
    const sharing = (id: PeerId) => voters.filter((other) => directoryOf(other) === directoryOf(id)).length;
    const followers = candidates.filter((id) => id !== leader);
    const most = Math.max(...followers.map(sharing));
    return idle ?? (followers.findLast((id) => sharing(id) === most) as PeerId);
  }

  #nextId(): PeerId {
    const numbers = this.usedIds().map((id) => Number(/^p(\d{1,15})$/i.exec(id)?.[1] ?? 0));
    return `p${numbers.reduce((highest, number) => Math.max(highest, number), 0) + 1}`;
  }
}

function votersAfter({ voters }: ClusterConfiguration, { type, peer }: MembershipChange): readonly PeerId[] {
  if (type === "add") return voters;
  const others = voters.filter((voter) => voter !== peer);
  return type === "promote" ? [...others, peer] : others;
}

/** Grows with every change, since a peer only moves from learner to voter to removed. So it orders committed configurations. */
function ageOf({ voters, learners, removed }: ClusterConfiguration): number {
  return learners.length + 2 * voters.length + 3 * removed.length;
}
