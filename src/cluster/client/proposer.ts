import * as v from "valibot";
import { invariant, type RaftError, type RaftErrorCode } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { MILLISECONDS } from "../../base/options/option-types.ts";
import { whenAborted } from "../../base/time/abort.ts";
import { backoff } from "../../base/time/backoff.ts";
import { type Clock, NODE_CLOCK } from "../../base/time/clock.ts";
import type { Applied } from "../../machine/apply.ts";
import { wholeOf } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import type { PeerDebugState } from "../monitoring/debug-state.ts";
import type { AppliedEntry, TraceStep } from "../monitoring/trace.ts";
import type { ArchiveHold } from "./archive-hold.ts";
import type { Call, CallOptions } from "./call.ts";
import {
  abandoned,
  aborted,
  callError,
  explained,
  late,
  peerEnded,
  suspected,
  timedOut,
  withUnknownOutcome,
} from "./call-errors.ts";
import { Channel, type ChannelOwner, type PeerReport, type Port } from "./channel.ts";
import { DeadlineTimer } from "./deadline-timer.ts";
import type { FaultsOwner, InjectedFaults } from "./injected-faults.ts";
import { type ClusterIdentity, LaterWrites } from "./later-writes.ts";
import { type Leader, Leaders } from "./leaders.ts";
import { machineThrew } from "./machine-threw.ts";
import { PendingCalls } from "./pending-calls.ts";
import { Sleepers } from "./sleepers.ts";
import type { StallCause } from "./stall-cause.ts";

/*
 * A call must outlive the peer that it was sent to, since that peer may be deposed or die. The obvious solution is to
 * resend every unanswered call to the next leader, but a missing reply does not mean that nothing happened:
 *
 * 1. The client sends "add 5" to the leader p1.
 * 2. p1 replicates the entry to p2, and dies before it replies.
 * 3. p2 is elected, and commits the entry.
 * 4. The client resends "add 5" to p2, and the total grows by 10.
 *
 * So whether a call is resent depends on whether a second attempt is harmless. A query changes nothing, and the session
 * table drops a duplicate of a session's command (machine/sessions.ts). A plain command has no such protection, and in
 * step 4 it is rejected with the outcome `unknown` instead. All resending is in this file:
 *
 *     a call is resent when              plain command   query   a session's query   a session's command
 *     the peer is not the leader               yes        yes           yes                  yes
 *     the peer dies, or another leads                     yes           yes                  yes
 *     a fault drops it or its reply                                     yes                  yes
 *     it is refused for a transient cause                                                    yes
 *
 * A channel is reliable, so a slow peer is no reason to resend: that would only add to the peer's load. A query stays
 * with a peer whose state machine is running it, since a query that blocks one peer would block the next too. A
 * session's commands are resent together and in order (go-back-N), since the cluster refuses a command whose
 * predecessor is missing. The first result settles a call, whichever attempt it answers.
 *
 * Invariant: a plain command is sent again only if every earlier attempt is known not to be applied, unless the caller
 * has marked the command as idempotent. `Call.indeterminate` counts the attempts that may have been applied.
 */

/** A query fails after this many peers have crashed with the query in flight, since it may be the cause. */
export const MAX_DEATHS = { plain: 3, inSession: 9 } as const;
/** The backoff before a session's commands are resent after a refusal, in milliseconds. It doubles with each round. */
const BACKOFF_MS = [5, 250] as const;
/** The refusals of a session's command that would recur on every retry. */
const PERMANENT: ReadonlySet<RaftErrorCode> = new Set([
  "ERR_SESSION_EXPIRED",
  "ERR_SESSION_CONFLICT",
  "ERR_INVALID_COMMAND",
  "ERR_STOPPED",
]);
/** How long {@link Proposer.block} sleeps between two polls, in milliseconds. */
const POLL_MS = 0.02;
const NO_DATA = wholeOf(new Uint8Array());

/** If this thread was blocked, replies may be waiting. A client's timers run after them, as immediates do. */
export const CLIENT_CLOCK: Clock = {
  ...NODE_CLOCK,
  after(ms, task) {
    let isCancelled = false;
    const cancel = NODE_CLOCK.after(ms, () => NODE_CLOCK.immediate(() => isCancelled || task()));
    return () => {
      isCancelled = true;
      cancel();
    };
  },
};

/** How a peer's thread has ended, by the type of its event: `down` is an orderly stop. */
type Exit = "crash" | "down";

/** What a proposer reports to its owner. */
export interface ProposerEvents {
  /** Identifies a real cluster, which other clients of this process may share. */
  readonly identity?: () => ClusterIdentity;
  /** Whether {@link Proposer.onExit} follows the end of a channel. Otherwise every end counts as a crash. */
  readonly reportsExits?: boolean;
  /** Called with each call before it is admitted or refused. */
  readonly onCall?: (call: Call) => void;
  readonly onLeader?: (peer: PeerId, term: number) => void;
  readonly onApplied?: (peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]) => void;
  readonly onTrace?: (peer: PeerId, incarnation: number, steps: readonly TraceStep[]) => void;
  readonly onDebugState?: (peer: PeerId, debugState: PeerDebugState) => void;
  /** See {@link ChannelOwner.onFirstAnswer}. */
  readonly onFirstAnswer?: (index: number) => void;
  /** The id of the query that a peer's state machine is running. Omitted if the peers are in another process. */
  readonly runningQuery?: (peer: PeerId) => number | undefined;
  /** Supplies the cause when a call of this kind times out. */
  readonly stallCause?: (kind: CallOptions["kind"]) => StallCause;
}

/** Routes each call to the leader, or to the peer that the call names, and settles the call by its deadline. */
export class Proposer implements ChannelOwner, FaultsOwner {
  readonly pending: PendingCalls;
  readonly clock: Clock;
  readonly writes: LaterWrites;
  /** Called after a channel has closed, and after {@link end}. */
  onDisconnect: (() => void) | undefined;
  /** Called for each report that a key of the map has had a deadline. */
  onDeadline: (() => void) | undefined;
  /** `Channel.aheadMs` as of the result that is being delivered. */
  aheadMs = 0;
  /** Once a fault is set, all requests and replies pass through it. */
  faults: InjectedFaults | undefined = undefined;
  /** Set with `archive.wait: "all"`: all outcomes that reflect a state pass through it. */
  archiveHold: ArchiveHold | undefined = undefined;
  /**
   * While this is set, commands wait as for a leader, and fail with its code at their deadlines. Change it only while there is no
   * channel.
   */
  commandObstacle: RaftError | undefined = undefined;
  /** Set by test clusters: describes the cluster in the error of a call that has timed out. */
  explainTimeout: (() => string) | undefined = undefined;
  /** While this is set, calls are admitted, but not sent. Only {@link interrupt} ends their wait early. */
  isSuspended = false;
  readonly #channels = new Map<PeerId, Channel>();
  readonly #leaders = new Leaders<Channel>();
  readonly #sleepers: Sleepers;
  readonly #events: ProposerEvents;
  readonly #timer: DeadlineTimer;
  /** The queries that were in flight on each peer when its channel closed, until the reason is known. */
  readonly #interrupted = new Map<PeerId, Call[]>();
  /** Stands in for `runningQuery` in a guest. It is renewed with each change of the leader. */
  #reportedRunning: Readonly<Record<PeerId, number | undefined>> | undefined;
  #ended: RaftError | undefined;

  constructor(maxPendingBytes: number, events: ProposerEvents, clock = CLIENT_CLOCK) {
    this.pending = new PendingCalls(maxPendingBytes);
    this.#sleepers = new Sleepers(this.pending);
    this.clock = clock;
    this.writes = new LaterWrites(events.identity);
    this.#events = events;
    this.#timer = new DeadlineTimer(clock, (now) => this.#onTimer(now));
  }

  /** The leader of the latest known term, if there is one. */
  get leader(): PeerId | undefined {
    return this.#leaders.current?.peer;
  }

  isLeader(channel: Channel): boolean {
    return this.#leaders.current?.channel === channel;
  }

  /** Whether a call with these options would go to the leader now, and that shows no sign of hanging. */
  reachesLeader(options: CallOptions): boolean {
    const { current } = this.#leaders;
    return current !== undefined && !current.channel.isSilent && this.#reaches({ options }, current.peer);
  }

  /** The error with which all calls are rejected, once {@link end} was called. */
  get stopReason(): RaftError | undefined {
    return this.#ended;
  }

  /** Resolves with the leader, as soon as one is known. */
  waitForLeader(signal: AbortSignal | undefined, timeoutMs = Number.POSITIVE_INFINITY): Promise<PeerId> {
    if (timeoutMs === Number.POSITIVE_INFINITY) return this.#leaders.wait(signal);
    const timeout = () => {
      const error = late("ERR_TIMEOUT", "no leader was found", timeoutMs, this.stallCause("propose"));
      return this.explainTimeout === undefined ? error : explained(error, this.explainTimeout());
    };
    return this.#leaders.wait(signal, (fail) => this.clock.after(timeoutMs, () => fail(timeout())));
  }

  /** Why calls of this kind get no answer at present. */
  stallCause(kind: CallOptions["kind"]): StallCause {
    return this.#events.stallCause?.(kind);
  }

  /** A thread of `peer` has started. */
  addChannel(peer: PeerId, port: Port): void {
    this.onExit(peer, "crash");
    this.#channels.set(peer, new Channel(peer, port, this.clock, this));
  }

  /** The thread of `peer` has ended. */
  endChannel(peer: PeerId, exit: Exit = "crash"): void {
    this.#channels.get(peer)?.end();
    this.onExit(peer, exit);
  }

  /**
   * Says why the channel to `peer` has closed. Until then the exit counts as a crash for the peer's queries, and a
   * query that has reached {@link MAX_DEATHS} is neither resent nor failed.
   */
  onExit(peer: PeerId, exit: Exit): void {
    const queries = this.#interrupted.get(peer) ?? [];
    this.#interrupted.delete(peer);
    for (const call of queries) {
      if (exit === "down") call.deaths--;
      else if (call.state !== "done" && isSuspect(call)) this.fail(call, suspected(peer, call.deaths));
    }
    if (exit === "down" && queries.length > 0) this.reroute(false);
  }

  /** The state machine of `peer` hangs in native code. Fails the query that is the cause, or else all that may be. */
  onWedged(peer: PeerId, { code, message }: RaftError): void {
    for (const call of this.pending.all()) {
      if (call.isCommand || call.channel?.peer !== peer) continue;
      if (this.#events.runningQuery === undefined) this.fail(call, callError("ERR_PEER_DOWN", message));
      else if (this.#isRunning(call)) this.fail(call, callError(code, message));
    }
  }

  /** Resolves when the current thread of `peer` has ended, and its calls were settled or rerouted. */
  async channelEnd(peer: PeerId): Promise<void> {
    await this.#channels.get(peer)?.closed;
  }

  /** Admits a call and sends it. */
  submit(call: Call): void {
    if (this.admit(call)) this.send(call);
  }

  /** Blocks the thread until a query is done, its deadline has passed, or its progress needs the event loop. */
  block(call: Call): void {
    const word = new Int32Array(new SharedArrayBuffer(4));
    while (call.channel?.poll() && call.isAwaited && this.clock.now() < call.deadline)
      Atomics.wait(word, 0, 0, POLL_MS);
  }

  /** Starts the deadline of a call, and holds it until {@link send}. @returns false if it was rejected instead. */
  admit(call: Call): boolean {
    this.#events.onCall?.(call);
    const { signal, timeoutMs } = call.options;
    const refusal =
      this.#ended ?? (signal?.aborted ? aborted(signal) : (invalidTimeout(timeoutMs) ?? this.pending.overloaded(call)));
    if (refusal !== undefined) {
      this.#refuseLater(call, refusal);
      return false;
    }
    this.pending.add(call);
    this.#sleepers.onCall(call);
    if (signal !== undefined) this.#watch(call, signal);
    this.#timer.set(call.startedAt + timeoutMs);
    return true;
  }

  /** Makes an attempt. Without a suitable peer, the call waits for {@link reroute}. */
  send(call: Call): void {
    if (this.#ended !== undefined || this.isSuspended) return;
    invariant(call.state !== "done", () => "a call that is done is sent");
    const { route } = call.options;
    const channel = this.channelFor(call);
    call.channel?.withdraw(call);
    call.refusal = call.resendAt = undefined;
    if (channel === undefined) {
      call.state = "unrouted";
      if (route.to !== undefined) this.fail(call, callError("ERR_PEER_DOWN", `${route.to} is not running`));
      return;
    }
    call.state = "sent";
    if (this.faults === undefined) this.enqueue(call, channel);
    else this.faults.send(call, channel);
  }

  /**
   * Sends the calls that wait for a suitable peer, and moves idempotent calls to a better peer, since their present
   * peer may hang.
   * @param movesCommands false if the leader is unchanged. A command that a fault delays is in no channel, and would be
   * sent twice.
   */
  reroute(movesCommands = true): void {
    for (const call of this.pending.all()) {
      const best = call.state === "sent" && mayMove(call, movesCommands) ? this.channelFor(call) : undefined;
      const isWaiting = call.state === "unrouted" && !isSuspect(call);
      if (isWaiting || (best !== undefined && best !== call.channel && !this.#stays(call))) this.send(call);
    }
  }

  /** Rejects a call permanently. The outcome becomes `unknown` if an attempt of the command may have been applied. */
  fail(call: Call, error: RaftError): void {
    this.#remove(call, 0);
    this.#reject(call, call.isCommand && call.indeterminate > 0 ? withUnknownOutcome(error) : error);
  }

  /**
   * Rejects all calls, now and later, with this error.
   * @param keepsChannels whether the peers' steps are still received, until {@link endChannels}.
   */
  end(error: RaftError, keepsChannels = false): void {
    if (this.#ended !== undefined) return;
    this.#ended = error;
    this.#timer.stop();
    this.writes.stop();
    this.#failAll(error);
    this.#leaders.end(error);
    if (!keepsChannels) this.endChannels();
    this.onDisconnect?.();
  }

  /** Rejects the present calls as {@link end} does, but no later ones. */
  interrupt(error: RaftError): void {
    invariant(this.isSuspended, () => "a session would send its next command while the others fail");
    const pipelines = new Set(this.pending.all().map(({ options }) => options.pipeline));
    this.#failAll(error);
    for (const pipeline of pipelines) pipeline?.onInterrupted?.();
    this.#leaders.interrupt(error);
  }

  #failAll(error: RaftError): void {
    this.faults?.dropDelayed();
    for (const call of this.pending.all()) this.fail(call, abandoned(call, error));
  }

  endChannels(): void {
    for (const channel of [...this.#channels.values()]) channel.end();
  }

  onReport(channel: Channel, report: PeerReport): void {
    if (report.kind === "applied") this.#events.onApplied?.(channel.peer, report.incarnation, report.entries);
    else if (report.kind === "trace") this.#events.onTrace?.(channel.peer, report.incarnation, report.steps);
    else if (report.kind === "debug-state") this.#events.onDebugState?.(channel.peer, report.debugState);
    else if (this.#ended === undefined && !report.isRepeat) {
      this.#reportedRunning = report.running;
      this.#sleepers.onReport(channel, report.quiescentAt);
      this.#follow(this.#leaders.onView(channel, report.term, report.leader));
    }
    if (report.kind === "leader" && report.hasMetDeadline) this.onDeadline?.();
  }

  onFirstAnswer(index: number): void {
    this.#events.onFirstAnswer?.(index);
  }

  onResult(channel: Channel, call: Call, id: number, applied: Applied, index: number, term: number): void {
    if (this.#ended !== undefined) return;
    const { threw } = applied;
    if (threw?.refusal !== undefined) {
      // The session table refuses a command by way of its result.
      this.onRefused(channel, call, id, machineThrew(call.options.kind, threw));
      return;
    }
    takeReply(channel, call, id);
    this.aheadMs = channel.aheadMs;
    if (this.faults === undefined) this.complete(call, applied, index, term);
    else this.faults.onResult(channel.peer, call, applied, index, term);
  }

  onRefused(channel: Channel, call: Call, id: number, error: RaftError): void {
    const isLatest = takeReply(channel, call, id);
    if (this.faults === undefined) this.takeRefusal(call, error, isLatest);
    else this.faults.onRefused(channel.peer, call, error, isLatest);
  }

  /** Handles the refusal of an attempt. It decides about the call only if no later attempt is on its way. */
  takeRefusal(call: Call, error: RaftError, isLatest: boolean): void {
    if (error.outcome !== "unknown") call.indeterminate--;
    const isResent = call.channel !== undefined || this.faults?.holds(call);
    if (isLatest && call.state === "sent" && !isResent) this.#refused(call, error);
  }

  onClosed(channel: Channel): void {
    if (this.#channels.get(channel.peer) === channel) this.#channels.delete(channel.peer);
    this.#sleepers.onReport(channel, undefined);
    const leader = this.#leaders.onClosed(channel);
    if (this.#ended !== undefined) return;
    const cause = peerEnded(channel.peer, channel.failure ?? this.stallCause("propose"));
    const queries: Call[] = [];
    for (const call of this.pending.all()) {
      if (call.channel !== channel) continue;
      call.channel = undefined;
      if (call.id !== 0 && call.repeatable !== "always") this.fail(call, abandoned(call, cause));
      else call.state = "unrouted";
      if (call.id !== 0 && !call.isCommand) queries.push(call);
    }
    for (const call of queries) call.deaths++;
    this.#interrupted.set(channel.peer, queries);
    if (!this.#events.reportsExits) this.onExit(channel.peer, "crash");
    this.#follow(leader);
    this.onDisconnect?.();
  }

  // The closures of rare cases have methods of their own: V8 allocates a closure's context even if it is not created.

  /** Rejects after the caller has attached a handler. Node's tracking of unhandled rejections costs more than the rest. */
  #refuseLater(call: Call, error: RaftError): void {
    // A loop without `await` may be refused thousands of times before the first microtask.
    call.data = NO_DATA;
    this.pending.meter.settled(call.isCommand ? "propose" : "query", "not-applied", call.startedAt);
    this.clock.microtask(() => call.reject?.(error));
  }

  #watch(call: Call, signal: AbortSignal): void {
    call.onAbort = () => this.abandon(call, aborted(signal));
    whenAborted(signal, call.onAbort);
  }

  /** Adds an attempt to a channel, or refuses it if the peer has too much to answer. */
  enqueue(call: Call, channel: Channel): void {
    invariant(call.indeterminate === 0 || call.repeatable !== "never", () => "a plain command is sent twice");
    const { peer, inFlightBytes } = channel;
    if (this.hasRoom(channel, call)) channel.add(call);
    else this.#refused(call, callError("ERR_OVERLOADED", `${peer} has not answered ${inFlightBytes} bytes of calls`));
  }

  /** Queries, such as those of watches, take no room from commands. */
  hasRoom({ inFlightBytes, commandBytes }: Channel, call: Call): boolean {
    const bytes = call.isCommand ? commandBytes : inFlightBytes;
    return bytes === 0 || bytes + call.bytes <= this.pending.maxBytes;
  }

  /** @param leader undefined unless it is new. */
  #follow(leader: Leader<Channel> | undefined): void {
    if (leader !== undefined) this.#events.onLeader?.(leader.peer, leader.term);
    this.reroute(leader !== undefined);
  }

  /** The channel to the peer that suits a call best at present, if there is one. */
  channelFor(call: Call): Channel | undefined {
    const { route, kind } = call.options;
    if (kind === "propose" && this.commandObstacle !== undefined) return undefined;
    if (route.to !== undefined) return this.#channels.get(route.to);
    const { current } = this.#leaders;
    if (current !== undefined && this.#reaches(call, current.peer)) return current.channel;
    if (kind === "propose") return undefined;
    // Any peer can serve a query: from its own state, or with a read index from its leader. One with an old term may hang.
    let best: Channel | undefined;
    for (const [peer, channel] of this.#channels) {
      if ((kind !== "local" && !this.#leaders.hasLeader(channel)) || !this.#reaches(call, peer)) continue;
      if (best === undefined || this.#leaders.termOf(channel) > this.#leaders.termOf(best)) best = channel;
    }
    return best;
  }

  /** Whether a channel is still open, and the call may reach its peer. */
  isUsable(channel: Channel, call: Call): boolean {
    return this.#channels.get(channel.peer) === channel && this.#reaches(call, channel.peer);
  }

  #isRunning({ channel, id }: Call): boolean {
    if (channel === undefined || id === 0) return false;
    return (this.#events.runningQuery?.(channel.peer) ?? this.#reportedRunning?.[channel.peer]) === id;
  }

  /** Whether a query stays with the peer that is running it. It does not if a fault would drop the answer. */
  #stays(call: Call): boolean {
    return call.channel !== undefined && this.#isRunning(call) && this.#reaches(call, call.channel.peer);
  }

  #reaches({ options }: Pick<Call, "options">, peer: PeerId): boolean {
    const { via, client } = options.route;
    return (via === undefined || via.includes(peer)) && !this.faults?.isBlocked(client, peer);
  }

  /** Handles the refusal of a call's latest attempt. */
  #refused(call: Call, error: RaftError): void {
    const { route, pipeline } = call.options;
    if (pipeline?.onRefused(call, error)) return;
    if (error.code === "ERR_NOT_LEADER" && route.to === undefined) this.send(call);
    else if (pipeline === undefined || PERMANENT.has(error.code)) this.fail(call, error);
    else {
      call.refusal = error;
      this.#resendAt(call, this.clock.now() + backoff(BACKOFF_MS, pipeline.refusals));
    }
  }

  /** An injected fault has dropped a call or its reply. The client notices that as a real one would, by a timeout. */
  onLost(call: Call): void {
    const { retryMs } = call.options;
    if (retryMs !== undefined) this.#resendAt(call, this.clock.now() + retryMs);
  }

  #resendAt(call: Call, at: number): void {
    call.resendAt = at;
    this.#timer.set(at);
  }

  /** Abandons the calls whose deadline has passed, and resends those that are due. @returns the next deadline. */
  #onTimer(now: number): number {
    const calls = this.pending.all();
    const due = new Set<object>();
    let explanation: string | undefined;
    for (const call of calls) {
      const { pipeline } = call.options;
      if (call.deadline <= now) {
        explanation ??= this.explainTimeout?.();
        this.abandon(call, this.#timedOut(call), explanation);
      }
      if (call.state !== "sent" || call.resendAt === undefined || call.resendAt > now) continue;
      if (call.refusal !== undefined && pipeline !== undefined && !due.has(pipeline)) pipeline.refusals++;
      due.add(pipeline ?? call);
    }
    let next = Number.POSITIVE_INFINITY;
    for (const call of calls) {
      if (call.state === "sent" && due.has(call.options.pipeline ?? call)) this.send(call);
      next = Math.min(next, call.deadline, (call.state === "sent" && call.resendAt) || next);
    }
    return next;
  }

  /** The client's own commands, such as the registration of a session, only time out: they are repeated while a caller waits. */
  #timedOut(call: Call): RaftError {
    const { kind, timeoutMs } = call.options;
    if (call.state === "answered") return late("ERR_TIMEOUT", "not archived", timeoutMs, this.archiveHold?.failure);
    const obstacle = call.isCommand && call.weight > 0 ? this.commandObstacle : undefined;
    if (obstacle !== undefined) return late(obstacle.code, "not delivered", timeoutMs, obstacle);
    return timedOut(call, this.stallCause(kind));
  }

  /** Abandons a call, because its deadline has passed or its signal was aborted. */
  abandon(call: Call, cause: RaftError, explanation?: string): void {
    if (!call.options.pipeline?.onAbandoned(call)) this.#remove(call, 0);
    const error = abandoned(call, cause);
    this.#reject(call, explanation === undefined ? error : explained(error, explanation));
  }

  /** Settles a call with its first result. */
  complete(call: Call, applied: Applied, index: number, term: number): void {
    if (call.state === "done" || call.state === "answered") return;
    if (this.archiveHold === undefined) this.#deliver(call, applied, index, term);
    else this.#deliverOnceArchived(this.archiveHold, call, applied, index, term);
  }

  #deliverOnceArchived(hold: ArchiveHold, call: Call, applied: Applied, index: number, term: number): void {
    const { aheadMs } = this;
    call.channel?.withdraw(call);
    call.state = "answered";
    hold.add(call, (error) => {
      this.aheadMs = aheadMs;
      if (error === undefined) this.#deliver(call, applied, index, term);
      else this.fail(call, abandoned(call, error));
    });
  }

  #deliver(call: Call, { result, threw }: Applied, index: number, term: number): void {
    const { resolve, reject, options } = call;
    if (options.pipeline !== undefined) options.pipeline.refusals = 0;
    if (resolve !== undefined) this.pending.detach(call, threw === undefined ? "ok" : "threw");
    this.#remove(call, index);
    if (threw !== undefined) reject?.(machineThrew(options.kind, threw));
    else resolve?.((call.isCommand ? { index, term, result } : result) as never, index);
  }

  #reject(call: Call, error: RaftError): void {
    const { reject } = call;
    if (reject === undefined) return;
    this.pending.detach(call, error.outcome === "unknown" ? "unknown" : "not-applied");
    reject(error);
  }

  #remove(call: Call, index: number): void {
    if (call.state === "done") return;
    if (call.state === "answered") this.archiveHold?.remove(call);
    call.channel?.withdraw(call);
    call.data = NO_DATA;
    this.pending.remove(call);
    call.options.pipeline?.onDone(call, index);
  }
}

function isSuspect({ deaths, options }: Call): boolean {
  return deaths >= (options.retryMs === undefined ? MAX_DEATHS.plain : MAX_DEATHS.inSession);
}

/** Whether a call may go to a second peer while the first still has it. */
function mayMove({ options, isCommand, repeatable }: Call, movesCommands: boolean): boolean {
  return isCommand ? movesCommands && repeatable !== "never" : options.route.to === undefined;
}

/** Notes that an attempt has its reply. @returns whether it is the call's latest. */
function takeReply(channel: Channel, call: Call, id: number): boolean {
  if (call.channel !== channel || call.id !== id) return false;
  call.channel = undefined;
  return true;
}

/** Internal callers compute their timeouts, which no table of options checks. A call with NaN would never end. */
function invalidTimeout(timeoutMs: number): RaftError | undefined {
  return v.is(MILLISECONDS, timeoutMs) ? undefined : invalidOption("timeoutMs", MILLISECONDS.message, timeoutMs);
}
