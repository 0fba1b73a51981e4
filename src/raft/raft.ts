import { invariant } from "../base/errors/errors.ts";
import { advanceCommit } from "./commit.ts";
import { extendDeferral, setWaiting } from "./deferral.ts";
import type { Effects, HardState, Save } from "./effects.ts";
import {
  campaign,
  campaignSoon,
  countVote,
  ignoresVoteRequest,
  leaderDied,
  onPreVote,
  onPreVoteReply,
  onRequestVote,
  onRequestVoteReply,
  onTimeoutNow,
  resendVoteRequests,
} from "./election.ts";
import { type Configuration, isConfiguration, stampBatch } from "./entry.ts";
import { initialState, type Stored, type StoreReader } from "./initial-state.ts";
import { Log } from "./log.ts";
import { changeMembership, isCaughtUp, type MembershipChange, type Refusal } from "./membership.ts";
import { type Message, NO_ROUND, type PeerId } from "./message.ts";
import { RAFT_ARGUMENTS, type RaftOptions, resolveOptions } from "./options.ts";
import { stayAwake, wake } from "./quiescence.ts";
import {
  addRead,
  confirmReads,
  dropReadsFrom,
  forwardReads,
  leaseIndex,
  onReadIndex,
  onReadIndexReply,
} from "./reads.ts";
import {
  broadcastReadRound,
  heartbeat,
  onAppendEntries,
  onAppendEntriesReply,
  rejectAppend,
  replicate,
  sendDeferred,
  unreachable,
} from "./replication.ts";
import { becomeFollower } from "./role.ts";
import { completeSnapshot, onInstallSnapshot, onInstallSnapshotReply, stageChunk } from "./snapshot.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";
import type { LogHold } from "./snapshot-tail.ts";
import { awaitedSnapshot, isStale } from "./stale-state.ts";
import { currentTerm, isLeader, type Role, resetElectionTimer, type State } from "./state.ts";
import {
  acceptsCommands,
  continueTransfer,
  retryTransfer,
  stepDownIfRemoved,
  transferIfStale,
  transferLeadership,
} from "./transfer.ts";

/** The position of proposed entries in the log. */
export interface Appended {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
}

/**
 * The Raft algorithm for one peer, as a deterministic state machine. It has no clock, thread, disk or randomness of its
 * own: messages and times go in, effects come out, and the same inputs produce the same effects.
 *
 * The caller passes in all pending messages and the time, then calls `effects` until it returns undefined. See
 * {@link Effects} for how to process them. Every `now` is in milliseconds on a monotonic clock.
 *
 * A method throws {@link InvariantError} if it is called while a save is outstanding, or if it detects a violation of
 * Raft's invariants. The instance must not be used after that.
 */
export class Raft {
  readonly #state: State;
  /** The save that the caller has taken and not yet reported as durable. */
  #saving: { hardState: HardState | undefined; lastIndex: number } | undefined;

  /**
   * @throws RaftError `ERR_INVALID_OPTION` for an invalid option or argument, or if `leaseMs` exceeds the minimum election timeout;
   * InvariantError if the stored log and snapshot are inconsistent.
   */
  constructor(options: RaftOptions, stored: Stored, reader: StoreReader, now: number) {
    const resolved = resolveOptions(options, stored?.incarnation);
    RAFT_ARGUMENTS.check({ stored, now });
    const { cacheBytes, onEvicted } = resolved;
    const { snapshot } = stored;
    const log = new Log(stored, (from, maxBytes) => reader.read(from, maxBytes), cacheBytes, onEvicted);
    invariant(
      snapshot === undefined ? log.firstIndex === 1 : log.termAt(snapshot.index) === snapshot.term,
      () =>
        `a log of ${log.firstIndex}..${log.lastIndex} does not fit ` +
        (snapshot === undefined ? "no snapshot" : `a snapshot of ${snapshot.index} of term ${snapshot.term}`),
    );
    this.#state = initialState(resolved, stored, log, (index, chunk) => reader.readChunk(index, chunk), now);
    const { voters } = this.configuration;
    if (resolved.coldStart) campaignSoon(this.#state, voters, now);
    // A sole voter has no leader to wait for, and campaigns immediately.
    else if (voters.length > 1) resetElectionTimer(this.#state, now);
  }

  get role(): Role {
    return this.#state.role;
  }

  get currentTerm(): number {
    return currentTerm(this.#state);
  }

  get votedFor(): PeerId | undefined {
    return this.#state.hardState.votedFor;
  }

  /** The leader of the current term, if this peer knows it. */
  get leader(): PeerId | undefined {
    return this.#state.leader;
  }

  /** The latest complete snapshot, if there is one. */
  get snapshot(): SnapshotInfo | undefined {
    return this.#state.snapshot;
  }

  /** The configuration that this peer uses: the latest in its log, committed or not. */
  get configuration(): Configuration {
    return this.#state.configurations.latest;
  }

  /** The latest configuration that this peer knows to be committed. */
  get committedConfiguration(): Configuration {
    return this.#state.configurations.at(this.#state.commitIndex);
  }

  /** @internal A leader's view of each follower. Empty for other peers. */
  get followers(): readonly { readonly id: PeerId; readonly nextIndex: number; readonly matchIndex: number }[] {
    const followers = this.#state.leadership?.progress.values() ?? [];
    return Array.from(followers, ({ id, nextIndex, matchIndex }) => ({ id, nextIndex, matchIndex }));
  }

  /**
   * @internal The entry after which this leader's log must continue for a follower, and whether a snapshot comes first.
   */
  progressOf(peer: PeerId): { readonly index: number; readonly needsSnapshot: boolean } | undefined {
    const progress = this.#state.leadership?.progress.get(peer);
    const pending = progress?.pendingSnapshot;
    return progress && { index: pending?.snapshot.index ?? progress.matchIndex, needsSnapshot: pending !== undefined };
  }

  /** The last entry that a leader knows all its followers to have. Infinity for other peers. */
  get replicatedIndex(): number {
    return Math.min(...Array.from(this.#state.leadership?.progress.values() ?? [], ({ matchIndex }) => matchIndex));
  }

  /**
   * Whether a learner can be initialised only from a snapshot, and this peer has none yet. The caller should take one.
   */
  get needsSnapshot(): boolean {
    const { snapshot, log, configurations } = this.#state;
    return snapshot === undefined && !log.beginsAsNew && (configurations.latest.learners?.length ?? 0) > 0;
  }

  /**
   * Whether this peer's state awaits its replacement; see the option `minStateIndex`. The caller must apply no entry until
   * the effects have a `restore` after which this is false.
   */
  get isStale(): boolean {
    return isStale(this.#state);
  }

  /** The entry that stale followers need in a snapshot of this leader, which the caller should then take. 0 if none do. */
  get awaitedSnapshot(): number {
    return awaitedSnapshot(this.#state);
  }

  /** The peer to which this leader is transferring its leadership, if it is. */
  get transferTarget(): PeerId | undefined {
    return this.#state.leadership?.leaderTransfer?.to;
  }

  /** Whether `propose` would append: this peer leads, and is not stale, transferring its leadership or removing itself. */
  get acceptsCommands(): boolean {
    return acceptsCommands(this.#state);
  }

  /** Whether this leader has a member that answers and has caught up, so that it could be promoted or take over. */
  isCaughtUp(peer: PeerId, now: number): boolean {
    return isCaughtUp(this.#state, this.#state.leadership?.progress.get(peer), now);
  }

  /** Whether this leader is sending its snapshot to a live follower. Taking a new one now would restart the sending. */
  isSendingSnapshot(now: number): boolean {
    const { leadership, backoff } = this.#state;
    return [...(leadership?.progress.values() ?? [])].some(
      ({ state, lastContact }) => state === "snapshot" && now - lastContact <= backoff.timeoutMs[1],
    );
  }

  /** Whether the leader is sending its snapshot to this peer. Taking a local snapshot now would discard its chunks. */
  get isReceivingSnapshot(): boolean {
    const { incoming, leader, commitIndex } = this.#state;
    return incoming !== undefined && incoming.from === leader && (incoming.info.index > commitIndex || this.isStale);
  }

  get commitIndex(): number {
    return this.#state.commitIndex;
  }

  get log(): Pick<
    Log,
    | "firstIndexOfTermAt"
    | "firstIndex"
    | "lastIndex"
    | "lastTerm"
    | "lastTime"
    | "bytes"
    | "positionAfter"
    | "termAt"
    | "read"
    | "batchesFrom"
    | "isCached"
  > {
    return this.#state.log;
  }

  /** The time at which this peer's election timer expires; undefined for a leader, which has none. */
  get electionDeadline(): number | undefined {
    return this.#state.role === "leader" ? undefined : this.#state.electionDeadline;
  }

  /** The current bounds of the election timeout: the option `electionMs`, doubled up to `maxElectionBackoff` times. */
  get electionMs(): readonly [number, number] {
    return this.#state.backoff.timeoutMs;
  }

  /** Whether this peer's timers are slowed down, or are about to be, to `probeMs` because the cluster is idle. */
  get isQuiescent(): boolean {
    return this.#state.isQuiescent;
  }

  /** The time at which `advance` must next be called. */
  get wakeAt(): number {
    const state = this.#state;
    if (isLeader(state)) return Math.min(state.leadership.heartbeatAt, state.leadership.deferredAt);
    if (state.role === "follower") return state.electionDeadline;
    return Math.min(state.electionDeadline, state.resendVotesAt);
  }

  /**
   * Handles a message from another peer. The sender need not be in this peer's configuration, which may be out of
   * date (dissertation 4.1), so the transport must keep out the peers of other clusters.
   * @param incarnation the sender's incarnation. Messages from an incarnation older than the latest one seen are
   * ignored.
   */
  step(from: PeerId, incarnation: number, message: Message, now: number): void {
    this.#assertSaved();
    const state = this.#state;
    state.clock = now;
    this.#measureTimerDelay(now);
    if (from === state.options.id || !this.#isCurrent(from, incarnation)) return;
    if (this.isQuiescent && message.type !== (state.role === "leader" ? "AppendEntriesReply" : "AppendEntries")) {
      wake(state);
      // A sleeping follower's stickiness has expired. A live leader renews it before the PreVote is resent.
      if (message.type === "PreVote") return;
    }

    // Figure 2, rules for all servers: a message of a later term makes this peer a follower in that term.
    if (message.term > currentTerm(state) && carriesActualTerm(message)) {
      if (message.type === "RequestVote" && ignoresVoteRequest(state, message, now)) return;
      if (message.type === "RequestVote" && !message.isTransfer) state.backoff.countElection(now);
      becomeFollower(state, message.term, undefined, now);
    }
    const stale = message.term < currentTerm(state);
    switch (message.type) {
      case "PreVote":
        onPreVote(state, from, message, now);
        break;
      case "PreVoteReply":
        onPreVoteReply(state, from, message, now);
        break;
      case "RequestVote":
        if (stale) this.#reply(from, { type: "RequestVoteReply", term: currentTerm(state), voteGranted: false });
        else onRequestVote(state, from, message, now);
        break;
      case "RequestVoteReply":
        if (!stale) onRequestVoteReply(state, from, message, now);
        break;
      case "AppendEntries":
        if (stale) rejectAppend(state, from, { ...message, round: NO_ROUND }, message.prevLogIndex, -1);
        else onAppendEntries(state, from, message, now);
        break;
      case "AppendEntriesReply":
        if (!stale) onAppendEntriesReply(state, from, message, now);
        break;
      case "InstallSnapshot":
        if (stale) {
          const { lastIncludedIndex } = message;
          const rejection = { round: NO_ROUND, lastIncludedIndex, nextChunk: 0, installed: false };
          this.#reply(from, { type: "InstallSnapshotReply", term: currentTerm(state), ...rejection });
        } else onInstallSnapshot(state, from, message, now);
        break;
      case "InstallSnapshotReply":
        if (!stale) onInstallSnapshotReply(state, from, message, now);
        break;
      case "ReadIndex":
        if (stale) {
          const rejection = { token: message.token, granted: false, index: 0 };
          this.#reply(from, { type: "ReadIndexReply", term: currentTerm(state), ...rejection });
        } else onReadIndex(state, from, message);
        break;
      case "ReadIndexReply":
        if (!stale) onReadIndexReply(state, from, message);
        break;
      case "TimeoutNow":
        if (!stale) onTimeoutNow(state, now);
        break;
      default:
        message satisfies never;
    }
  }

  /**
   * Appends a batch from {@link packEntries} to the leader's log. The log stamps the batch in place and takes ownership
   * of it.
   * @param time the wall clock in milliseconds. Entry timestamps never decrease, even if the wall clock does.
   * @returns the position of the entries, or undefined unless {@link acceptsCommands}, in which case nothing was
   * appended.
   */
  propose(packed: Uint8Array, time: number): Appended | undefined {
    this.#assertSaved();
    const state = this.#state;
    invariant(!isConfiguration(packed), () => "a configuration cannot be proposed: call changeMembership");
    if (!isLeader(state) || !acceptsCommands(state)) return undefined;
    stayAwake(state);
    // `replicate` sets the timer again, by which time the clock is current.
    extendDeferral(state, Number.POSITIVE_INFINITY);
    const batch = stampBatch(packed, {
      firstIndex: state.log.lastIndex + 1,
      term: currentTerm(state),
      time: Math.max(time, state.log.lastTime),
    });
    state.log.append(batch);
    return { firstIndex: batch.firstIndex, lastIndex: batch.lastIndex, term: batch.term };
  }

  /**
   * Adds a learner, promotes one or removes a member. The change takes effect when it is appended, and is final once
   * its entry is committed; see {@link committedConfiguration}. Start a new peer with an empty store that has the
   * cluster's first configuration. A removed peer may never learn of it, so stop it yourself.
   * @param time the wall clock in milliseconds.
   * @returns the position of the entry, or why nothing was appended.
   */
  changeMembership(change: MembershipChange, time: number, now: number): Appended | Refusal {
    this.#assertSaved();
    this.#state.clock = now;
    stayAwake(this.#state);
    const batch = changeMembership(this.#state, change, time, now);
    if (typeof batch === "string") return batch;
    return { firstIndex: batch.firstIndex, lastIndex: batch.lastIndex, term: batch.term };
  }

  /**
   * Begins to transfer the leadership; see {@link transferTarget}. Until this peer has stepped down, or has aborted the
   * transfer after the minimum election timeout, it accepts no commands. A transfer to this peer itself does nothing.
   * @param to a voter that has caught up. Default: the one that is furthest ahead.
   * @returns why the transfer has not begun; undefined if it has.
   */
  transferLeadership(to: PeerId | undefined, now: number): Refusal | undefined {
    this.#assertSaved();
    this.#state.clock = now;
    stayAwake(this.#state);
    return transferLeadership(this.#state, to, now);
  }

  /**
   * Requests a linearizable read. `id` later appears in the `reads` or the `refusedReads` of the effects. A follower
   * obtains the read index from its leader, and refuses the read if it has restarted without an `incarnation`.
   * @returns false if no leader is known, in which case `id` is dropped.
   */
  read(id: number): boolean {
    this.#assertSaved();
    const state = this.#state;
    if (isLeader(state)) addRead(state, id);
    else if (state.role === "follower" && state.leader !== undefined) state.unforwarded.push(id);
    else return false;
    return true;
  }

  /**
   * The index at which the leader may serve a linearizable read immediately, because its lease rules out another
   * leader; undefined if it holds no lease (see `leaseMs`).
   * @param now the clock, read just before the call: a thread that was suspended must not use a stale reading.
   */
  leaseIndex(now: number): number | undefined {
    this.#assertSaved();
    return leaseIndex(this.#state, now);
  }

  /**
   * Stages the next chunk of this peer's own snapshot. Chunk 0 begins a new snapshot.
   * @returns false if the leader's snapshot has displaced it. The caller must then abandon its own.
   */
  stageChunk(number: number, data: Uint8Array): boolean {
    this.#assertSaved();
    return stageChunk(this.#state, number, data);
  }

  /**
   * Makes the staged chunks the current snapshot, and compacts the log. It gets the configuration of its index. A
   * snapshot with 0 chunks needs none to be staged, but must be completed right after `effects` has returned undefined.
   * A second snapshot at the index of the current one is ignored.
   * @param hold further entries that stay in the log. Default: none.
   */
  completeSnapshot(info: SnapshotInfo, now: number, hold?: LogHold): void {
    this.#assertSaved();
    completeSnapshot(this.#state, info, now, hold);
  }

  /**
   * Fires the timers that are due. Pass in pending messages first: after a pause, they may show that the leader is
   * alive and no election is needed.
   */
  advance(now: number): void {
    this.#assertSaved();
    const state = this.#state;
    state.clock = now;
    this.#measureTimerDelay(now);
    if (isLeader(state)) {
      if (now >= state.leadership.heartbeatAt) {
        retryTransfer(state, now);
        heartbeat(state, now);
      }
      // The heartbeat makes a leader without a majority step down.
      if (isLeader(state) && now >= state.leadership.deferredAt) sendDeferred(state);
      return;
    }
    // The leader may hang, and would then keep these reads waiting.
    if (state.unforwarded.length + state.forwarded.length > 0) wake(state);
    if (now >= state.electionDeadline) campaign(state, now);
    else if (state.role !== "follower" && now >= state.resendVotesAt) resendVoteRequests(state);
  }

  /**
   * Reports that a peer has died. This is only an optimisation: the followers of a dead leader campaign immediately
   * instead of waiting for their election timeout.
   * @param incarnation the incarnation that died.
   */
  peerDied(peer: PeerId, incarnation: number, now: number): void {
    this.#assertSaved();
    const state = this.#state;
    state.clock = now;
    if ((state.incarnations.get(peer) ?? 0) <= incarnation) dropReadsFrom(state, peer);
    if (state.leader === peer && state.leaderIncarnation === incarnation) {
      leaderDied(state, peer, now);
    }
    const progress = state.leadership?.progress.get(peer);
    if (isLeader(state) && progress !== undefined && progress.incarnation <= incarnation) {
      progress.diedAt = now;
      if (state.leadership.leaderTransfer?.to === peer) state.leadership.leaderTransfer = undefined;
    }
    unreachable(state, peer);
    wake(state);
  }

  /**
   * Ends quiescence, so that a leader that hangs or is cut off is replaced after an ordinary election timeout. Call it
   * on the followers when a call waits for the leader, and on all peers when one has started or the network has
   * changed. Commands, reads, membership changes and deaths wake the peer that receives them by themselves. Does nothing
   * without `probeMs`.
   */
  wake(now: number): void {
    this.#assertSaved();
    if (!this.#state.options.probeMs) return;
    this.#state.clock = now;
    wake(this.#state);
  }

  /**
   * Reports that the caller has suspended this peer on purpose until now, so that its overdue timers are no sign of
   * overload. It has no effect without `maxElectionBackoff`.
   */
  resumed(now: number): void {
    this.#assertSaved();
    this.#state.backoff.resumed(now);
  }

  /**
   * Reports whether clients wait at this peer for further entries to be applied, as a watch does. Its leader then does not
   * hold them back until the next heartbeat. Does nothing without `maxDeferredBytes`.
   */
  setWaiting(isWaiting: boolean): void {
    this.#assertSaved();
    setWaiting(this.#state, isWaiting);
  }

  /** Makes a leader send the entries and the commit index that it has deferred. Does nothing without `maxDeferredBytes`. */
  sendDeferred(): void {
    this.#assertSaved();
    if (isLeader(this.#state) && this.#state.options.maxDeferredBytes) sendDeferred(this.#state);
  }

  /** Reports that messages to a peer were lost. */
  unreachable(peer: PeerId): void {
    this.#assertSaved();
    unreachable(this.#state, peer);
  }

  /**
   * Returns the effects accumulated since the last call, or undefined if there are none. If they include a save, the
   * caller must report it with `saved` before calling any other method.
   */
  effects(): Effects | undefined {
    this.#assertSaved();
    const state = this.#state;
    if (isLeader(state)) {
      if (state.leadership.roundWanted) {
        broadcastReadRound(state);
        confirmReads(state);
        state.leadership.roundWanted = false;
      }
      replicate(state);
      transferIfStale(state);
      continueTransfer(state);
      stepDownIfRemoved(state);
    }
    forwardReads(state);
    const save = this.#takeSave();
    const { before, after, restore, reads, refusedReads } = state;
    if (save === undefined && before.length + after.length + reads.length + refusedReads.length === 0) return undefined;

    state.before = [];
    state.after = [];
    state.reads = [];
    state.refusedReads = [];
    state.restore = undefined;
    return { before, save, after, restore, reads, refusedReads };
  }

  #takeSave(): Save | undefined {
    const state = this.#state;
    const hardState = state.hardStateChanged ? state.hardState : undefined;
    const { chunks, completed: snapshot } = state;
    const isLogSaved = !state.log.hasUnsaved;
    if (hardState === undefined && chunks.length === 0 && snapshot === undefined && isLogSaved) return undefined;
    const { resetTo, truncateFrom, batches, compactTo } = state.log.takeUnsaved();
    state.hardStateChanged = false;
    state.chunks = [];
    state.completed = undefined;
    this.#saving = { hardState, lastIndex: state.log.lastIndex };
    return { hardState, chunks, snapshot, resetTo, truncateFrom, batches, compactTo };
  }

  /** Reports that the last save is durable. Only then do this peer's own vote and its own copy of entries count. */
  saved(now: number): void {
    const state = this.#state;
    const saving = this.#saving;
    invariant(saving !== undefined, () => "no save is in progress");
    this.#saving = undefined;
    state.backoff.measureDelay(state.clock, now);
    state.clock = now;
    state.durableIndex = saving.lastIndex;
    state.log.evict();
    if (state.role === "candidate" && saving.hardState?.votedFor === state.options.id) {
      countVote(state, state.options.id, now);
    }
    if (isLeader(state)) advanceCommit(state, now);
  }

  #measureTimerDelay(now: number): void {
    const { leadership, electionDeadline, backoff } = this.#state;
    // Waking a leader sets its timer to a time in the past.
    if (!leadership?.isAsleep) backoff.measureDelay(leadership?.heartbeatAt ?? electionDeadline, now);
  }

  #reply(to: PeerId, message: Message): void {
    this.#state.after.push({ to, message });
  }

  /**
   * Whether a message is from the sender's latest incarnation. A new incarnation means that in-flight messages were
   * lost.
   */
  #isCurrent(from: PeerId, incarnation: number): boolean {
    const state = this.#state;
    const known = state.incarnations.get(from) ?? 0;
    if (incarnation < known) return false;
    if (incarnation > known) {
      state.incarnations.set(from, incarnation);
      dropReadsFrom(state, from);
      const progress = state.leadership?.progress.get(from);
      if (progress !== undefined && progress.incarnation !== 0) progress.lost();
      if (progress !== undefined) progress.incarnation = incarnation;
    }
    return true;
  }

  #assertSaved(): void {
    invariant(this.#saving === undefined, () => "the last save was not reported");
  }
}

/**
 * Whether a higher term in this message makes the receiver step down. The term of a PreVote is only proposed. A peer
 * that grants a pre-vote may already be in the proposed term, and that must not abort the attempt that it supports.
 */
function carriesActualTerm(message: Message): boolean {
  return message.type !== "PreVote" && !(message.type === "PreVoteReply" && message.voteGranted);
}
