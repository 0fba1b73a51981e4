import { invariant } from "../base/errors.ts";
import { advanceCommit } from "./commit.ts";
import type { Effects, HardState, Save } from "./effects.ts";
import {
  askAgain,
  campaign,
  campaignSoon,
  countVote,
  disregards,
  leaderDied,
  onPreVote,
  onPreVoteReply,
  onRequestVote,
  onRequestVoteReply,
} from "./election.ts";
import { type Configuration, stampBatch } from "./entry.ts";
import { initialState, type Stored, type StoreReader } from "./initial-state.ts";
import { Log } from "./log.ts";
import { type Message, NO_ROUND, type PeerId } from "./message.ts";
import type { RaftOptions } from "./options.ts";
import {
  addRead,
  confirmReads,
  forgetReadsOf,
  forwardReads,
  leaseIndex,
  onReadIndex,
  onReadIndexReply,
} from "./reads.ts";
import {
  askRound,
  heartbeat,
  onAppendEntries,
  onAppendEntriesReply,
  refuseAppend,
  replicate,
  sendNews,
  unreachable,
} from "./replication.ts";
import { becomeFollower } from "./role.ts";
import { completeSnapshot, onInstallSnapshot, onInstallSnapshotReply, stageChunk } from "./snapshot.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";
import { currentTerm, type Role, resetElectionTimer, type State } from "./state.ts";

/** Where proposed entries stand in the log. */
export interface Appended {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
}

/**
 * The Raft algorithm of one peer, as a function of its inputs. It has no clock, thread, disk or source of randomness: messages
 * and times go in, effects come out, and equal inputs give equal effects.
 *
 * The caller passes in all messages that are waiting, and the time, and then calls `effects` until it returns undefined. See
 * {@link Effects} for what to do with them. Every `now` is in milliseconds of a clock that never goes back.
 */
export class Raft {
  readonly #state: State;
  /** The save that the caller has taken and not yet reported as durable. */
  #saving: { hardState: HardState | undefined; lastIndex: number } | undefined;

  /** @throws InvariantError when the stored log and snapshot do not fit together, or this peer is not a voter. */
  constructor(options: RaftOptions, stored: Stored, { read, readChunk }: StoreReader, now: number) {
    invariant(
      stored.configuration.voters.includes(options.id),
      () => `${options.id} is not among the voters ${stored.configuration.voters.join(", ")}`,
    );
    const { snapshot } = stored;
    const log = new Log(stored, read, options.cacheBytes, options.onEvicted);
    invariant(
      snapshot === undefined ? log.firstIndex === 1 : log.termAt(snapshot.index) === snapshot.term,
      () =>
        `a log of ${log.firstIndex}..${log.lastIndex} does not fit ` +
        (snapshot === undefined ? "no snapshot" : `a snapshot of ${snapshot.index} of term ${snapshot.term}`),
    );
    this.#state = initialState(options, stored, log, readChunk, now);
    const { voters } = stored.configuration;
    if (options.coldStart) campaignSoon(this.#state, voters, now);
    // The only voter of a cluster has no leader to wait for, and campaigns at once.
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

  get configuration(): Configuration {
    return this.#state.configuration;
  }

  /**
   * Whether this leader is sending its snapshot to a live follower. If it took a new snapshot now, the transfer would have to
   * begin again.
   */
  isSendingSnapshot(now: number): boolean {
    const { progress, options } = this.#state;
    return [...progress.values()].some(
      ({ state, lastContact }) => state === "snapshot" && now - lastContact <= options.electionMs[1],
    );
  }

  /** Whether the leader is sending its snapshot to this peer. A snapshot of this peer's own would interrupt the transfer. */
  get isReceivingSnapshot(): boolean {
    const { incoming, leader, commitIndex } = this.#state;
    return incoming !== undefined && incoming.from === leader && incoming.info.index > commitIndex;
  }

  get commitIndex(): number {
    return this.#state.commitIndex;
  }

  get log(): Pick<
    Log,
    "firstIndex" | "lastIndex" | "lastTerm" | "bytes" | "positionAfter" | "termAt" | "read" | "batchesFrom" | "isCached"
  > {
    return this.#state.log;
  }

  /** When `advance` must be called next. */
  get wakeAt(): number {
    const state = this.#state;
    if (state.role === "leader") return Math.min(state.heartbeatAt, state.newsAt);
    if (state.role === "follower") return state.electionDeadline;
    return Math.min(state.electionDeadline, state.askAgainAt);
  }

  /**
   * Handles a message from another peer.
   * @param incarnation of the sender's process. Messages of an earlier process than the latest one heard of are ignored.
   */
  step(from: PeerId, incarnation: number, message: Message, now: number): void {
    this.#expectSaved();
    const state = this.#state;
    state.clock = now;
    if (from === state.options.id || !state.configuration.voters.includes(from)) return;
    if (!this.#isCurrent(from, incarnation)) return;

    // Figure 2, rules for all servers: a message of a later term makes this peer a follower in that term.
    if (message.term > currentTerm(state) && tellsOfItsTerm(message)) {
      if (message.type === "RequestVote" && disregards(state, message, now)) return;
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
        if (stale) this.#answer(from, { type: "RequestVoteReply", term: currentTerm(state), voteGranted: false });
        else onRequestVote(state, from, message, now);
        break;
      case "RequestVoteReply":
        if (!stale) onRequestVoteReply(state, from, message, now);
        break;
      case "AppendEntries":
        if (stale) refuseAppend(state, from, { ...message, round: NO_ROUND }, message.prevLogIndex, -1);
        else onAppendEntries(state, from, message, now);
        break;
      case "AppendEntriesReply":
        if (!stale) onAppendEntriesReply(state, from, message, now);
        break;
      case "InstallSnapshot":
        if (stale) {
          const { lastIncludedIndex } = message;
          const refusal = { round: NO_ROUND, lastIncludedIndex, nextChunk: 0, installed: false };
          this.#answer(from, { type: "InstallSnapshotReply", term: currentTerm(state), ...refusal });
        } else onInstallSnapshot(state, from, message, now);
        break;
      case "InstallSnapshotReply":
        if (!stale) onInstallSnapshotReply(state, from, message, now);
        break;
      case "ReadIndex":
        if (stale) {
          const refusal = { token: message.token, granted: false, index: 0 };
          this.#answer(from, { type: "ReadIndexReply", term: currentTerm(state), ...refusal });
        } else onReadIndex(state, from, message);
        break;
      case "ReadIndexReply":
        if (!stale) onReadIndexReply(state, from, message);
        break;
      default:
        message satisfies never;
    }
  }

  /**
   * Appends a packed batch of entries to the leader's log. The log stamps the batch in place, and owns it from then on.
   * @param time the wall clock in milliseconds. The time stamps of entries never decrease, even if the wall clock does.
   * @returns where the entries stand; undefined if this peer is not the leader, and then nothing was appended.
   */
  propose(packed: Uint8Array, time: number): Appended | undefined {
    this.#expectSaved();
    const state = this.#state;
    if (state.role !== "leader") return undefined;
    const batch = stampBatch(packed, {
      firstIndex: state.log.lastIndex + 1,
      term: currentTerm(state),
      time: Math.max(time, state.log.lastTime),
    });
    state.log.append(batch);
    return { firstIndex: batch.firstIndex, lastIndex: batch.lastIndex, term: batch.term };
  }

  /**
   * Requests a linearizable read. The effects later release `id`, or refuse it. A follower asks its leader for the index.
   * @returns false if this peer knows no leader, and then `id` is forgotten.
   */
  read(id: number): boolean {
    this.#expectSaved();
    const state = this.#state;
    if (state.role === "leader") addRead(state, id);
    else if (state.role === "follower" && state.leader !== undefined) state.unforwarded.push(id);
    else return false;
    return true;
  }

  /**
   * The index at which the leader may serve a linearizable read at once, because its lease rules out another leader; undefined
   * if it holds no lease (see `leaseMs`).
   * @param now the clock, read just before the call: a thread that was suspended must not take an old reading for the present.
   */
  leaseIndex(now: number): number | undefined {
    this.#expectSaved();
    return leaseIndex(this.#state, now);
  }

  /**
   * Stages the next chunk of this peer's own snapshot. Chunk 0 begins a new snapshot.
   * @returns false if the leader's snapshot has taken its place. The caller must then give up its own.
   */
  stageChunk(number: number, data: Uint8Array): boolean {
    this.#expectSaved();
    return stageChunk(this.#state, number, data);
  }

  /** Makes the staged chunks the current snapshot, and compacts the log. */
  completeSnapshot(info: SnapshotInfo, now: number): void {
    this.#expectSaved();
    completeSnapshot(this.#state, info, now);
  }

  /**
   * Lets timers fire that are due. Pass in the waiting messages first: after a pause they may show that the leader is alive,
   * and no election is needed.
   */
  advance(now: number): void {
    this.#expectSaved();
    const state = this.#state;
    state.clock = now;
    if (state.role === "leader") {
      if (now >= state.heartbeatAt) heartbeat(state, now);
      if (state.role === "leader" && now >= state.newsAt) sendNews(state);
      return;
    }
    if (now >= state.electionDeadline) campaign(state, now);
    else if (state.role !== "follower" && now >= state.askAgainAt) askAgain(state);
  }

  /**
   * Notes that a process of a peer has ended. This only saves time: followers of a dead leader campaign at once instead of
   * waiting for their election timeout.
   * @param incarnation of the process that ended.
   */
  peerDied(peer: PeerId, incarnation: number, now: number): void {
    this.#expectSaved();
    const state = this.#state;
    state.clock = now;
    if ((state.incarnations.get(peer) ?? 0) <= incarnation) forgetReadsOf(state, peer);
    if (state.leader === peer && state.leaderIncarnation === incarnation) {
      leaderDied(state, peer, now);
    }
    unreachable(state, peer);
  }

  /** Notes that messages to a peer were lost. */
  unreachable(peer: PeerId): void {
    this.#expectSaved();
    unreachable(this.#state, peer);
  }

  /**
   * The effects that have gathered since the last call; undefined if there are none. If they contain a save, the caller must
   * report it with `saved` before any other call.
   */
  effects(): Effects | undefined {
    this.#expectSaved();
    const state = this.#state;
    if (state.role === "leader") {
      if (state.roundWanted) {
        askRound(state);
        confirmReads(state);
      }
      replicate(state);
    }
    state.roundWanted = false;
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
    invariant(saving !== undefined, () => "no save is under way");
    this.#saving = undefined;
    state.clock = now;
    state.durableIndex = saving.lastIndex;
    state.log.evict();
    if (state.role === "candidate" && saving.hardState?.votedFor === state.options.id) {
      countVote(state, state.options.id, now);
    }
    if (state.role === "leader") advanceCommit(state, now);
  }

  #answer(to: PeerId, message: Message): void {
    this.#state.after.push({ to, message });
  }

  /** Whether a message is of the sender's latest process. If the process is new, notes that the old one lost its messages. */
  #isCurrent(from: PeerId, incarnation: number): boolean {
    const state = this.#state;
    const known = state.incarnations.get(from) ?? 0;
    if (incarnation < known) return false;
    if (incarnation > known) {
      state.incarnations.set(from, incarnation);
      forgetReadsOf(state, from);
      const progress = state.progress.get(from);
      if (progress !== undefined && progress.incarnation !== 0) progress.lost();
      if (progress !== undefined) progress.incarnation = incarnation;
    }
    return true;
  }

  #expectSaved(): void {
    invariant(this.#saving === undefined, () => "the last save was not reported");
  }
}

/**
 * Whether a later term in this message makes the receiver a follower in it. The term of a PreVote is only proposed. A peer that
 * grants one may already be in the proposed term, and that must not end the attempt that it supports.
 */
function tellsOfItsTerm(message: Message): boolean {
  return message.type !== "PreVote" && !(message.type === "PreVoteReply" && message.voteGranted);
}
