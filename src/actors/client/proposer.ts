import type { MessagePort } from "node:worker_threads";
import type { RaftError } from "../../base/errors.ts";
import type { Applied } from "../../machine/apply.ts";
import { type ByteRange, rangeBytes } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, performance, setImmediate, setTimeout } from "../../timers.ts";
import { forgetAbort, whenAborted } from "../shared/abort.ts";
import type { AppliedEntry, TraceStep } from "../shared/protocol.ts";
import { aborted, callError, doubted, machineThrew, timedOut, unknownOutcome } from "./call-errors.ts";
import { invalidTimeout } from "./call-options.ts";
import { type Call, Channel, type ChannelOwner, callBytes } from "./channel.ts";
import type { ClientNetwork } from "./client-network.ts";
import { nextCheck } from "./deadlines.ts";
import { type Leader, Leaders } from "./leaders.ts";
import { CallMeter, type CallOutcome } from "./meter.ts";
import { Numbered } from "./numbered.ts";
import type { Trouble } from "./troubles.ts";
import { type CallOptions, type CallResult, PLAIN, PlainCall, rejectSoon, type WaitingCall } from "./waiting-call.ts";

/** A query fails after this many peers have died while they had it, since it may be the cause. */
const MAX_DEATHS = 3;

/** Counted for each waiting call beside its own bytes, so that `maxPendingBytes` also bounds many small calls. */
export const CALL_OVERHEAD_BYTES = 256;

/** The longest delay that a timer of Node accepts. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** What a proposer reports to its owner. */
export interface ProposerEvents {
  readonly onLeader: (peer: PeerId, term: number) => void;
  readonly onApplied: ChannelOwner<Call>["onApplied"];
  readonly onTrace: ChannelOwner<Call>["onTrace"];
  readonly onFirstAnswer?: (index: number) => void;
  /** Is asked for the reason when a call of this kind times out. */
  readonly trouble?: (kind: CallOptions["kind"]) => Trouble;
}

/**
 * Sends each call to the leader, or to the peer that it names, and settles it: with a result, an error, or, at its deadline, with
 * what is certain by then.
 *
 * A plain command is sent to another peer only after the first has refused it, so that it is never applied twice. Queries, and
 * commands of a session, may be sent again: also when their peer has died, and to every new leader, since the old one may hang.
 *
 * The methods that every call passes have no closures for rare cases: V8 allocates their variables even when the case does not occur.
 */
export class Proposer implements ChannelOwner<WaitingCall> {
  /** Counts all calls that were submitted. */
  readonly calls = new CallMeter();
  readonly #channels = new Map<PeerId, Channel<WaitingCall>>();
  readonly #leaders = new Leaders<Channel<WaitingCall>>();
  readonly #waiting = new Numbered<WaitingCall>();
  /** The waiting calls that were not sent, because no suitable peer was known. */
  readonly #unrouted = new Set<WaitingCall>();
  /** The number of waiting commands and queries, and their size. */
  #pendingCount = 0;
  #pendingBytes = 0;
  /** The latest call with the options `PLAIN`, while it waits. */
  #plain: PlainCall | undefined;
  readonly #maxPendingBytes: number;
  readonly #network: ClientNetwork;
  readonly #events: ProposerEvents;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = Number.POSITIVE_INFINITY;
  #ended: RaftError | undefined;

  constructor(maxPendingBytes: number, network: ClientNetwork, events: ProposerEvents) {
    this.#maxPendingBytes = maxPendingBytes;
    this.#network = network;
    this.#events = events;
  }

  /** The leader of the latest term heard of, if known. */
  get leader(): PeerId | undefined {
    return this.#leaders.current?.peer;
  }

  /** The number of calls that wait for an answer. */
  get waitingCalls(): number {
    return this.#pendingCount;
  }

  /** The bytes of calls that wait for an answer, as `maxPendingBytes` counts them. */
  get waitingBytes(): number {
    return this.#pendingBytes + CALL_OVERHEAD_BYTES * this.#pendingCount;
  }

  /** Why calls of this kind get no answer at present. */
  trouble(kind: CallOptions["kind"]): Trouble {
    return this.#events.trouble?.(kind);
  }

  /** A thread of `peer` was started. `ring` wakes it after a message was posted. */
  addChannel(peer: PeerId, port: MessagePort, ring: () => void, memory?: SharedArrayBuffer): void {
    this.#channels.set(peer, new Channel(peer, port, ring, this, memory));
  }

  /** The thread of `peer` has ended. */
  endChannel(peer: PeerId): void {
    this.#channels.get(peer)?.end();
  }

  /** Resolves when the current thread of `peer` has ended and its calls were settled or sent elsewhere. */
  async channelEnd(peer: PeerId): Promise<void> {
    await this.#channels.get(peer)?.closed;
  }

  /** Submits a call. The promise settles at its deadline at the latest, or at that of the group that it joins. */
  submit(data: ByteRange, options: CallOptions): Promise<CallResult> {
    const latest = options === PLAIN ? this.#plain : undefined;
    if (latest !== undefined && this.join(latest, data, performance.now())) return latest.promise();
    return this.#submitAlone(data, options);
  }

  #submitAlone(data: ByteRange, options: CallOptions): Promise<CallResult> {
    return new Promise((resolve, reject) => {
      const call = new PlainCall(data, options, resolve, reject);
      if (options === PLAIN) this.#plain = call;
      this.begin(call);
    });
  }

  /**
   * Lets a command join a call, if the two would go in one message to the leader anyway. They must have the same options, without a
   * signal or `onAppended`.
   * @param time when the command was made.
   * @returns false if it needs a call of its own.
   */
  join(call: WaitingCall, data: ByteRange, time: number): boolean {
    const { channel, options, isIndeterminate } = call;
    // The faults of a named client strike each command by itself.
    if (channel === undefined || isIndeterminate || options.route.client !== undefined) return false;
    if (channel !== this.#leaders.current?.channel || !channel.isLatest(call) || !call.isFollowedBy(data, time))
      return false;
    const bytes = rangeBytes(data);
    if (Math.max(this.waitingBytes, channel.abandonedBytes) + bytes > this.#maxPendingBytes) return false;
    call.join(data, time);
    this.#pendingCount++;
    this.#pendingBytes += bytes;
    channel.count(1);
    return true;
  }

  /** Submits a call without a promise. A refusal may be reported before this method returns. */
  begin(call: WaitingCall): void {
    const { data, startedAt } = call;
    const { signal, timeoutMs } = call.options;
    const refusal = this.#refusal(call);
    if (refusal !== undefined) {
      this.#turnAway(call, refusal);
      return;
    }
    if (signal !== undefined) this.#heed(call, signal);
    call.number = this.#waiting.add(call);
    this.#pendingCount++;
    this.#pendingBytes += rangeBytes(data);
    if (startedAt + timeoutMs < this.#timerAt) this.#armTimer(startedAt + timeoutMs);
    this.#route(call);
  }

  /** Settles a call that is refused before it waits. */
  #turnAway(call: WaitingCall, refusal: RaftError): void {
    this.#count(call, 0, "not-applied");
    rejectSoon(call, refusal);
  }

  /** Gives the call up when the signal is aborted. */
  #heed(call: WaitingCall, signal: AbortSignal): void {
    call.onAbort = () => this.#giveUp(call, aborted(signal));
    whenAborted(signal, call.onAbort);
  }

  #refusal({ data, options }: WaitingCall): RaftError | undefined {
    const { signal, timeoutMs } = options;
    if (this.#ended !== undefined) return this.#ended;
    if (signal?.aborted) return aborted(signal);
    return invalidTimeout(timeoutMs) ?? this.overloaded(rangeBytes(data));
  }

  #settle(call: WaitingCall, applied: Applied, index: number, term: number): void {
    this.#tell(call, this.#done(call, 1), applied, index, term);
  }

  /** Tells a caller what the state machine has made of its command or query. */
  #tell(call: WaitingCall, nth: number, { result, threw }: Applied, index: number, term: number): void {
    this.#count(call, nth, threw === undefined ? "ok" : "threw");
    if (threw === undefined) call.resolve({ index, term, result }, nth);
    else call.reject(doubted(call.isIndeterminate, machineThrew(call.options.kind, threw)), nth);
  }

  #fail(call: WaitingCall, error: RaftError): void {
    const { count } = call;
    const first = this.#done(call, count);
    for (let nth = first; nth < first + count; nth++) {
      this.#count(call, nth, error.outcome === "unknown" ? "unknown" : "not-applied");
      call.reject(doubted(call.isIndeterminate, error), nth);
    }
  }

  /** The next `count` commands of a call wait no longer. @returns the place of the first of them in its group. */
  #done(call: WaitingCall, count: number): number {
    const { number, group, onAbort } = call;
    const first = group?.first ?? 0;
    this.#pendingCount -= count;
    this.#pendingBytes -= callBytes(call);
    if (count < call.count) {
      group?.drop(count);
      call.count -= count;
      this.#pendingBytes += callBytes(call);
      return first;
    }
    this.#waiting.take(number);
    if (call === this.#plain) this.#plain = undefined;
    if (this.#unrouted.size > 0) this.#unrouted.delete(call);
    if (onAbort !== undefined) forgetAbort(call.options.signal, onAbort);
    return first;
  }

  #count({ options, group, startedAt }: WaitingCall, nth: number, outcome: CallOutcome): void {
    this.calls.settled(options.kind === "propose" ? "propose" : "query", outcome, group?.times[nth] ?? startedAt);
  }

  #isWaiting(call: WaitingCall): boolean {
    return this.#waiting.get(call.number) === call;
  }

  /**
   * The error for a call that would exceed `maxPendingBytes`; undefined if there is room. A session passes the bytes of the call
   * together with those of its commands that it holds back, and their number as `others`.
   */
  overloaded(bytes: number, others = 0): RaftError | undefined {
    const { waitingBytes } = this;
    if (waitingBytes + bytes + CALL_OVERHEAD_BYTES * others <= this.#maxPendingBytes) return undefined;
    const message = `${waitingBytes} bytes of calls are waiting already, of ${this.#maxPendingBytes} allowed`;
    return callError("ERR_OVERLOADED", message);
  }

  /** Resolves with the leader, as soon as one is known. */
  waitForLeader(signal: AbortSignal | undefined): Promise<PeerId> {
    return this.#leaders.wait(signal);
  }

  /** Tries again to send the calls for which no suitable peer was known. */
  reroute(): void {
    const calls = [...this.#unrouted];
    this.#unrouted.clear();
    for (const call of calls) if (this.#isWaiting(call)) this.#route(call);
  }

  /** Settles all waiting calls, and refuses further ones, with this error. */
  end(error: RaftError): void {
    if (this.#ended !== undefined) return;
    this.#ended = error;
    clearTimeout(this.#timer);
    for (const call of this.#waiting.values()) this.#giveUp(call, error);
    this.#leaders.end(error);
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  onLeader(channel: Channel<WaitingCall>, term: number, leader: PeerId | undefined): void {
    this.#follow(this.#leaders.onView(channel, term, leader));
    // Queries that cannot reach the leader may go through a follower, now that it knows the leader.
    if (leader !== undefined) this.reroute();
  }

  onFirstAnswer(index: number): void {
    this.#events.onFirstAnswer?.(index);
  }

  onSettled(call: WaitingCall, result: Applied, index: number, term: number): void {
    const delayMs = this.#answerDelay(call);
    if (delayMs === 0) this.#settle(call, result, index, term);
    else if (delayMs !== undefined) this.#later(call, delayMs, this.#settle.bind(this, call, result, index, term));
  }

  onGroupSettled(call: WaitingCall, results: readonly Applied[], index: number, term: number): void {
    const first = this.#done(call, results.length);
    for (let nth = 0; nth < results.length; nth++) {
      this.#tell(call, first + nth, results[nth] as Applied, index + nth, term);
    }
  }

  onRefused(call: WaitingCall, error: RaftError): void {
    const delayMs = this.#answerDelay(call);
    if (delayMs === 0) this.#refused(call, error);
    else if (delayMs !== undefined) this.#later(call, delayMs, () => this.#refused(call, error));
  }

  onApplied(peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]): void {
    this.#events.onApplied(peer, incarnation, entries);
  }

  onTrace(peer: PeerId, incarnation: number, steps: readonly TraceStep[]): void {
    this.#events.onTrace(peer, incarnation, steps);
  }

  onClosed(channel: Channel<WaitingCall>, unsent: readonly WaitingCall[], sent: readonly WaitingCall[]): void {
    if (this.#channels.get(channel.peer) === channel) this.#channels.delete(channel.peer);
    for (const call of [...unsent, ...sent]) call.channel = undefined;
    this.#follow(this.#leaders.onClosed(channel));
    for (const call of unsent) this.#route(call);
    for (const call of sent) {
      const cause = callError("ERR_PEER_DOWN", `${channel.peer} ended before it answered`, { outcome: "unknown" });
      if (call.options.inSession) this.#handOn(call);
      else if (call.options.kind === "propose")
        this.#fail(call, unknownOutcome(`${channel.peer} ended before it answered`, cause));
      else if (++call.deaths >= MAX_DEATHS) this.#fail(call, cause);
      else this.#route(call);
    }
  }

  /** Sends a command of a session again, while the outcome of the last attempt is unknown. */
  #handOn(call: WaitingCall): void {
    call.isIndeterminate = true;
    call.channel = undefined;
    this.#route(call);
  }

  #route(call: WaitingCall): void {
    const channel = this.#channelFor(call);
    const fate = channel === undefined ? "blocked" : this.#network.fate(call.options.route.client, channel.peer);
    if (this.#ended !== undefined) this.#fail(call, this.#ended);
    else if (channel === undefined && call.options.route.to !== undefined) {
      this.#fail(call, callError("ERR_PEER_DOWN", `${call.options.route.to} is not running`));
    } else if (channel === undefined || (fate === "blocked" && call.options.route.to === undefined)) {
      call.channel = undefined;
      this.#unrouted.add(call);
    } else if (typeof fate === "string") {
      call.isLost = true;
    } else if (fate.delayMs > 0) {
      setTimeout(this.#handOver.bind(this, call, channel), fate.delayMs);
    } else this.#handOver(call, channel);
  }

  #handOver(call: WaitingCall, channel: Channel<WaitingCall>): void {
    // After a delay, the call may be settled, or the peer's thread may have ended.
    if (!this.#isWaiting(call)) return;
    if (this.#channels.get(channel.peer) !== channel) this.#route(call);
    else if (channel.abandonedBytes + callBytes(call) > this.#maxPendingBytes) {
      const message = `${channel.peer} has not answered ${channel.abandonedBytes} bytes of calls that were given up`;
      this.#fail(call, callError("ERR_OVERLOADED", message));
    } else {
      call.channel = channel;
      channel.add(call);
    }
  }

  /** The delay after which the client gets a reply, by the faults between the two. Undefined if the reply is lost. */
  #answerDelay(call: WaitingCall): number | undefined {
    // The call was sent to two peers, and the other one has answered.
    if (!this.#isWaiting(call)) return undefined;
    const peer = call.channel?.peer;
    const fate = peer === undefined ? { delayMs: 0 } : this.#network.fate(call.options.route.client, peer);
    if (typeof fate !== "string") return fate.delayMs;
    call.isLost = true;
    return undefined;
  }

  #later(call: WaitingCall, delayMs: number, receive: () => void): void {
    call.isAnswered = true;
    setTimeout(() => {
      call.isAnswered = false;
      if (this.#isWaiting(call)) receive();
    }, delayMs);
  }

  #refused(call: WaitingCall, error: RaftError): void {
    call.channel = undefined;
    if (call.options.route.to === undefined && error.code === "ERR_NOT_LEADER") this.#route(call);
    else if (call.options.inSession && error.code === "ERR_SUPERSEDED") this.#route(call);
    else this.#fail(call, error);
  }

  #channelFor(call: WaitingCall): Channel<WaitingCall> | undefined {
    const { route, kind } = call.options;
    if (route.to !== undefined) return this.#channels.get(route.to);
    const { current } = this.#leaders;
    if (current !== undefined && this.#reaches(call, current.peer)) return current.channel;
    if (kind === "propose") return undefined;
    // For queries any peer will do: it answers from its own state, or asks the leader that it knows.
    for (const [peer, channel] of this.#channels) {
      const knowsEnough = kind === "local" || this.#leaders.hasLeader(channel);
      if (knowsEnough && this.#reaches(call, peer)) return channel;
    }
    return undefined;
  }

  #reaches({ options }: WaitingCall, peer: PeerId): boolean {
    const { via, client } = options.route;
    return (via === undefined || via.has(peer)) && !this.#network.isBlocked(client, peer);
  }

  /** Sends the waiting calls to a new leader, if there is one. */
  #follow(leader: Leader<Channel<WaitingCall>> | undefined): void {
    if (leader === undefined) return;
    const { peer, term } = leader;
    this.#events.onLeader(peer, term);
    this.reroute();
    for (const call of this.#waiting.values()) {
      const { channel } = call;
      const { route, kind, inSession } = call.options;
      if (channel === undefined || channel === leader.channel || !this.#reaches(call, peer)) continue;
      const isQuery = kind !== "propose" && route.to === undefined;
      if (!inSession && !isQuery) continue;
      const isWithPeer = channel.forget(call);
      if (inSession && isWithPeer) this.#handOn(call);
      else this.#route(call);
    }
  }

  /** Settles a call whose deadline has passed or whose signal was aborted. */
  #giveUp(call: WaitingCall, cause: RaftError): void {
    const isWithPeer = call.channel?.forget(call) ?? false;
    const handedOver = call.isLost || call.isAnswered || call.isIndeterminate || isWithPeer;
    if (handedOver && call.options.kind === "propose") this.#fail(call, unknownOutcome(cause.message, cause));
    else this.#fail(call, cause);
  }

  /** Sets the one timer for all deadlines. Most calls are answered long before theirs. */
  #armTimer(deadline: number): void {
    clearTimeout(this.#timer);
    this.#timerAt = deadline;
    const delayMs = Math.min(MAX_TIMER_MS, Math.max(1, Math.ceil(deadline - performance.now())));
    // After this thread was blocked, answers may be waiting. One more turn of the event loop handles them first.
    this.#timer = setTimeout(() => setImmediate(() => this.#expire()), delayMs);
  }

  #expire(): void {
    const now = performance.now();
    const overdue: WaitingCall[] = [];
    let earliest = Number.POSITIVE_INFINITY;
    for (const call of this.#waiting.values()) {
      const deadline = call.startedAt + call.options.timeoutMs;
      if (deadline > now) earliest = Math.min(earliest, deadline);
      else overdue.push(call);
    }
    this.#timerAt = Number.POSITIVE_INFINITY;
    if (earliest < Number.POSITIVE_INFINITY) this.#armTimer(nextCheck(earliest, now));
    for (const call of overdue) this.#giveUp(call, timedOut(call, this.trouble(call.options.kind)));
  }
}
