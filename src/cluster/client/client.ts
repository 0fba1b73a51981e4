import { randomInt } from "node:crypto";
import * as v from "valibot";
import { RaftError, type Warn } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { type OptionNames, strictOptions } from "../../base/options/option-names.ts";
import { FUNCTION, numberIn, SIGNAL } from "../../base/options/option-types.ts";
import { type PeerRef, peerIdOf } from "../../base/options/peer-ref.ts";
import type { Clock } from "../../base/time/clock.ts";
import { encode, encodeRange } from "../../machine/codec/codec.ts";
import { hasMap, kindOfModule, type StateMachineKind } from "../../machine/release/kinds.ts";
import { wholeOf } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import { delay } from "../../timers.ts";
import { checkCommand, checkQuery } from "../kv/map/arguments.ts";
import type { ClusterEvent } from "../monitoring/cluster-event.ts";
import { type ClusterEvents, EventFeed, type EventsOptions } from "../monitoring/event-feed.ts";
import { EventLog } from "../monitoring/event-log.ts";
import { type Logger, logReport, warningsTo } from "../monitoring/logger.ts";
import type { AppMetricSources } from "../monitoring/metrics.ts";
import { Alarm, type AlarmOptions } from "./alarm.ts";
import { ArchiveHold } from "./archive-hold.ts";
import type { ArchiveRequest } from "./archived.ts";
import type { AttemptsHost } from "./attempts.ts";
import { Call, type CallOptions, DEFAULT_OPTIONS, type Reject, type Resolve } from "./call.ts";
import { withCallersStack } from "./call-errors.ts";
import {
  type LeaderOptions,
  type Proposed,
  type ProposeOptions,
  QUERY_NAMES,
  type QueryInput,
  type QueryOptions,
  WAIT_NAMES,
  type WatchOptions,
} from "./call-options.ts";
import { observed } from "./command-observer.ts";
import { type ClientFaults, InjectedFaults } from "./injected-faults.ts";
import { Outbox } from "./outbox.ts";
import { CLIENT_CLOCK, Proposer, type ProposerEvents } from "./proposer.ts";
import type { Restarts } from "./restarts.ts";
import { Session } from "./session.ts";
import type { LocalMap, SessionHost, SessionOptions, Timers } from "./session-options.ts";
import type { StallCause } from "./stall-cause.ts";
import { Sweeper } from "./sweeper.ts";
import { Watch } from "./watch.ts";
import { WatchRounds } from "./watch-rounds.ts";

/**
 * What serves a client: this process's peers, another process's peers, or a replica on etcd. It gives the client's
 * proposer a channel whenever a replica becomes reachable, and receives what the replicas report on those channels.
 */
export interface Backend extends ProposerEvents {
  /** Whether the peers' steps are received until they have stopped. `close` must then end the proposer's channels. */
  readonly tracesStop?: boolean;
  /** See `SessionHost.restarts`. */
  readonly restarts?: Restarts;
  /** See `SessionHost.hasMap`. It is asked only about a state machine of the user's. Default: true. */
  hasMap?(): boolean;
  /** See `SessionHost.localMap`. */
  localMap?(): LocalMap | undefined;
  /** Whether this client removes the expired keys of a map. Default: false. */
  readonly sweeps?: boolean;
  /** Replaces the real delay of `SessionHost.pause`. */
  pause?(ms: number, signal: AbortSignal): Promise<void>;
  /** Replaces the timer with which an alarm waits, where time may be skipped and the clock is set only by a fault. */
  readonly alarmTimer?: Clock["after"];
  /** See `Timers.deadline`. */
  readonly deadlineTimer?: Clock["after"];
  /** How far `faults.clock` has set the cluster's wall clock ahead of the client's, in milliseconds. Default: 0. */
  wallOffsetMs?(): number;
  /**
   * Why a cluster that has started has no majority until a peer is started by hand. Undefined if it may have one. It must
   * reflect an event before that is published.
   */
  givenUpCause?(): StallCause;
  /** Receives the number of readers that have subscribed to the peers' steps, whenever it changes. */
  onWatchers?(count: number): void;
  /** @throws RaftError `ERR_UNKNOWN_PEER` if there is no such peer. */
  checkPeer(id: PeerId): void;
  /** Stops the backend, and ends the client's feed after the last event. Called once, after all calls have settled. */
  close(): Promise<void>;
}

/** See `SupervisorOptions` and `SessionHost`. */
export interface ClientOptions {
  /** The peers whose events are counted at first. */
  readonly peers: readonly PeerId[];
  readonly maxCommandBytes: number;
  readonly maxPendingBytes: number;
  readonly retryMs: number;
  readonly logger?: Logger | undefined;
  /** The cluster's state machine. The calls of a built-in map are checked before they are sent. Default: no checks. */
  readonly machine?: { readonly module?: string | undefined };
  /** Default: real time. */
  readonly clock?: Clock;
  /** Default: from the system's secure generator. */
  readonly drawOwner?: () => number;
}

const CLIENT = v.string("a name");
const PROPOSE = strictOptions<ProposeOptions>("propose: ", {
  ...WAIT_NAMES,
  client: CLIENT,
  onAppended: FUNCTION,
});
const QUERY = strictOptions<QueryOptions>("query: ", { ...QUERY_NAMES, client: CLIENT });
const SESSION = strictOptions<SessionOptions>("session: ", {
  client: CLIENT,
  via: QUERY_NAMES.via,
  expireMs: numberIn("a number of milliseconds, 1 or more", 1),
});
const LEADER = strictOptions<LeaderOptions>("leader: ", WAIT_NAMES);
const WATCH = strictOptions<WatchOptions>("watch: ", { signal: SIGNAL });
const OUTBOX = strictOptions<WatchOptions>("outbox: ", { signal: SIGNAL });
const ALARM = strictOptions<AlarmOptions>("alarm: ", { signal: SIGNAL, hasMore: FUNCTION });

const QUERY_OPTIONS: CallOptions = { ...DEFAULT_OPTIONS, kind: "linearizable" };

/**
 * An app's pending calls, sessions, watches and readers of events. They outlive whatever serves them: a call waits while
 * no channel leads to a suitable replica, and a session resends its calls on the next one. So a restarted thread, a new
 * leader and a new owner of the directory are all the same case.
 *
 * It validates and encodes each call, and its proposer routes it. No such method is an async function, which would add
 * promises to every call.
 */
export class Client implements SessionHost {
  readonly proposer: Proposer;
  readonly maxCommandBytes: number;
  readonly retryMs: number;
  readonly restarts: Restarts | undefined;
  readonly drawOwner: () => number;
  readonly warn: Warn;
  readonly feed: EventFeed;
  readonly watches: WatchRounds;
  readonly #alarms = new Set<Alarm>();
  #sweeper: Sweeper | undefined;
  readonly #outboxes = new Set<Outbox>();
  #ending = new AbortController();
  readonly #backend: Backend;
  #kind: StateMachineKind;
  #isForMap: boolean;
  readonly eventLog: EventLog;
  readonly #logger: Logger | undefined;
  readonly #closed = Promise.withResolvers<RaftError | undefined>();
  #stopped: Promise<void> | undefined;
  /** Whether the last call of {@link onPeerChange} has found no majority left. */
  #wasGivenUp = false;

  constructor(options: ClientOptions, backend: Backend) {
    const { clock = CLIENT_CLOCK } = options;
    this.warn = warningsTo(options.logger);
    this.proposer = new Proposer(
      options.maxPendingBytes,
      backend,
      backend.wallOffsetMs === undefined ? clock : { ...clock, wall: () => clock.wall() + this.wallOffsetMs },
    );
    this.maxCommandBytes = options.maxCommandBytes;
    this.retryMs = options.retryMs;
    this.restarts = backend.restarts;
    this.drawOwner = options.drawOwner ?? (() => randomInt(2 ** 48 - 1));
    this.feed = new EventFeed(options.peers, clock.now, (count) => backend.onWatchers?.(count));
    this.watches = new WatchRounds(this.proposer, options.retryMs, options.maxPendingBytes, () => this.givenUpCause);
    this.proposer.onDisconnect = () => {
      this.watches.onDisconnect();
      this.#sweeper?.onDisconnect();
    };
    this.proposer.onDeadline = () => {
      const { proposer, retryMs, warn } = this;
      if (backend.sweeps) this.#sweeper ??= new Sweeper({ proposer, retryMs, warn });
    };
    this.#backend = backend;
    this.#kind = kindOf(options.machine);
    this.#isForMap = hasMap([this.#kind]);
    this.#logger = options.logger;
    this.eventLog = new EventLog(options.logger);
  }

  get hasMap(): boolean {
    return this.#kind === "own" ? (this.#backend.hasMap?.() ?? true) : this.#isForMap;
  }

  get localMap(): LocalMap | undefined {
    return this.proposer.archiveHold === undefined ? this.#backend.localMap?.() : undefined;
  }

  /** Whether it has begun to stop. */
  get isStopped(): boolean {
    return this.#stopped !== undefined;
  }

  /** Whether the time of an alarm has come, and its command is on its way. */
  get isRinging(): boolean {
    return [...this.#alarms].some((alarm) => alarm.isRinging);
  }

  /** Whether a reader waits for a watch while an alarm waits for its time. */
  get isWatchingAlarm(): boolean {
    const hasReader = this.watches.waiting.size > this.#alarms.size + this.#outboxes.size;
    return hasReader && [...this.#alarms].some(({ due }) => Number.isFinite(due));
  }

  /** See `SessionHost.stopped`. */
  get stopped(): AbortSignal {
    return this.#ending.signal;
  }

  /** See {@link Timers}. */
  get timers(): Timers {
    const { now, after } = this.proposer.clock;
    return { now, after: this.#backend.alarmTimer ?? after, deadline: this.#backend.deadlineTimer ?? after };
  }

  /** See `Backend.wallOffsetMs`. */
  get wallOffsetMs(): number {
    return this.#backend.wallOffsetMs?.() ?? 0;
  }

  /** See `Backend.givenUpCause`. */
  get givenUpCause(): StallCause {
    return this.#backend.givenUpCause?.();
  }

  /** Subjects all later requests and replies to the faults of `network`. Only the first call has an effect. */
  injectFaults(network: ClientFaults): void {
    this.proposer.faults ??= new InjectedFaults(this.proposer, network, this.warn);
  }

  /** Holds all later outcomes until they are archived; see {@link ArchiveHold}. */
  holdUntil(archived: (request: ArchiveRequest) => Promise<void>): void {
    this.proposer.archiveHold = new ArchiveHold(archived, this.proposer.clock);
  }

  /** The wall clock has been set, so the time of an alarm may have come. */
  onClockSet(): void {
    for (const alarm of this.#alarms) alarm.onClockSet();
    this.#sweeper?.onClockSet();
  }

  /** Resolves when the backend has closed, with the failure that has ended it, if any. */
  get closed(): Promise<RaftError | undefined> {
    return this.#closed.promise;
  }

  /** @param to the only peer that the command may be sent to. Undefined: the leader. */
  propose(command: unknown, input?: ProposeOptions, to?: PeerId): Promise<Proposed> {
    return new Promise<Proposed>((resolve, reject) => {
      if (input !== undefined) PROPOSE.check(input);
      const data = encodeRange(command, "command", this.maxCommandBytes);
      this.checkCommand(command);
      const options = input === undefined && to === undefined ? DEFAULT_OPTIONS : commandOptions(input ?? {}, to);
      this.proposer.submit(observed(new Call(data, options, this.proposer.clock.now(), resolve, reject)));
    }).catch(withCallersStack);
  }

  /** @param to the only peer that the query may be sent to. Undefined: any. */
  query<Answer>(query: unknown, input?: QueryInput, to?: PeerId): Promise<Answer> {
    return new Promise<Answer>((resolve, reject) => {
      if (input !== undefined) QUERY.check(input);
      const isDefault = input === undefined && to === undefined;
      const options = isDefault ? QUERY_OPTIONS : this.queryOptions(QUERY_OPTIONS, input ?? {}, to);
      this.submitQuery(query, options, resolve, reject);
    }).catch(withCallersStack);
  }

  /**
   * Resolves once a peer can answer a linearizable query, without a call of the state machine or a count in the metrics.
   * It sends an empty query. The peers of every version confirm the read index first, and then refuse to decode it.
   */
  async probe(timeoutMs: number): Promise<void> {
    const { proposer, retryMs } = this;
    const options = { ...QUERY_OPTIONS, timeoutMs, retryMs };
    const deadline = proposer.clock.now() + timeoutMs;
    try {
      await new Promise((resolve, reject) =>
        proposer.submit(new Call(wholeOf(new Uint8Array()), options, proposer.clock.now(), resolve, reject, 0)),
      );
    } catch (error) {
      if ((error as RaftError).code !== "ERR_INVALID_COMMAND") throw error;
    }
    await proposer.archiveHold?.probe(Math.max(0, Math.floor(deadline - proposer.clock.now())));
  }

  async leader(options: LeaderOptions): Promise<PeerId> {
    LEADER.check(options);
    return this.proposer.waitForLeader(options.signal, options.timeoutMs);
  }

  session(options: SessionOptions): Session {
    SESSION.check(options);
    this.#checkRoute(options);
    return new Session(this, options);
  }

  watch(query: unknown, options: WatchOptions): AsyncGenerator<unknown, void, undefined> {
    return this.#watchOf(query, options, WATCH).answers();
  }

  async alarm(query: unknown, command: unknown, options: AlarmOptions): Promise<void> {
    const watch = this.#watchOf(query, options, ALARM);
    const data = wholeOf(new Uint8Array(encode(command, "command", this.maxCommandBytes)));
    this.checkCommand(command);
    const { signal, hasMore = () => false } = options;
    const sending: CallOptions = { ...DEFAULT_OPTIONS, isIdempotent: true, signal };
    const { clock } = this.proposer;
    const host = {
      ...this.#attemptsHost(watch),
      hasMore,
      propose: () =>
        new Promise<Proposed>((...ends) => this.proposer.submit(new Call(data, sending, clock.now(), ...ends))),
    };
    await begin(new Alarm(host, watch, query), this.#alarms);
  }

  async outbox(query: unknown, handle: (item: never) => unknown, options: WatchOptions): Promise<void> {
    if (typeof handle !== "function")
      throw invalidOption("outbox: handle", "a function that returns a command", handle);
    const watch = this.#watchOf(query, options, OUTBOX);
    const [session, stopped] = [this.session({}), this.stopped];
    const propose = (command: unknown) => session.propose(command, { timeoutMs: Number.POSITIVE_INFINITY });
    const host = { ...this.#attemptsHost(watch), handle: (item: unknown) => handle(item as never), propose, stopped };
    await begin(new Outbox(host, watch, query), this.#outboxes);
  }

  #attemptsHost({ generation }: Watch): AttemptsHost {
    const isStopped = () => (generation.endReason ?? this.proposer.stopReason) !== undefined;
    return { clock: this.proposer.clock, warn: this.warn, timer: this.#backend.alarmTimer, isStopped };
  }

  checkCommand(command: unknown): void {
    if (this.#isForMap) checkCommand(command);
  }

  queryOptions(defaults: CallOptions, input: QueryInput, to?: PeerId): CallOptions {
    this.#checkRoute(input);
    const { signal, timeoutMs = defaults.timeoutMs, consistency: kind = defaults.kind, minIndex = 0 } = input;
    const via = input.via === undefined ? defaults.route.via : input.via.map(peerIdOf);
    // A session's name cannot be overridden.
    const client = defaults.retryMs === undefined ? input.client : defaults.route.client;
    return { ...defaults, kind, minIndex, route: { to, via, client }, timeoutMs, signal };
  }

  submitQuery(query: unknown, options: CallOptions, resolve: Resolve, reject: Reject): Call {
    if (this.#isForMap) checkQuery(query);
    const data = encodeRange(query, "query", this.maxCommandBytes);
    const call = new Call(data, options, this.proposer.clock.now(), resolve, reject);
    this.proposer.submit(call);
    return call;
  }

  pause(ms: number, signal: AbortSignal): Promise<void> {
    return this.#backend.pause?.(ms, signal) ?? delay(ms);
  }

  events(options: EventsOptions): ClusterEvents {
    return this.feed.read(options, this.isStopped);
  }

  metricSources(): AppMetricSources {
    const { meter: calls, count: waitingCalls, bytes: waitingBytes } = this.proposer.pending;
    return { calls, events: this.feed.meter, waitingCalls, waitingBytes };
  }

  /** Delivers and logs an event of a replica in this process. The calls of a thread that has exited settle first. */
  publish(event: ClusterEvent): void {
    if (event.type === "crash" || event.type === "down") this.proposer.endChannel(event.peer);
    if (event.type === "wedged" && event.error !== undefined) this.proposer.onWedged(event.peer, event.error);
    this.feed.push(event);
    this.eventLog.take(event);
    // A logger has each event.
    this.onPeerChange(event, { warns: this.#logger === undefined });
  }

  /**
   * Once a majority is given up, ends the watches and alarms that have had no answer.
   * @param warns whether to report the cause, once for each loss of the majority.
   */
  onPeerChange({ type }: ClusterEvent, { warns }: { readonly warns: boolean }): void {
    if (type !== "given-up" && type !== "up") return;
    const cause = this.givenUpCause;
    const isNews = cause !== undefined && !this.#wasGivenUp;
    this.#wasGivenUp = cause !== undefined;
    if (isNews && warns) this.warn(cause);
    this.watches.onGivenUp();
  }

  /** Ends the present calls, watches and alarms as a stop does. Later calls are not sent, and wait for {@link resume}. */
  suspend(reason: RaftError): void {
    this.proposer.isSuspended = true;
    this.#interrupt(reason);
  }

  /**
   * Ends all that has begun since {@link suspend}, and serves later calls. If those calls had been refused at once, a caller
   * that retries without a pause would have kept the event loop from running.
   * @param machine the state machine from now on.
   */
  resume(reason: RaftError, machine: ClientOptions["machine"]): void {
    this.#interrupt(reason);
    this.proposer.isSuspended = false;
    this.#kind = kindOf(machine);
    this.#isForMap = hasMap([this.#kind]);
  }

  #interrupt(reason: RaftError): void {
    this.watches.interrupt(reason);
    this.proposer.interrupt(reason);
    const ending = this.#ending;
    this.#ending = new AbortController();
    ending.abort(reason);
  }

  /** Rejects all calls, now and later, and closes the backend. Further calls return the same promise. */
  stop(reason: RaftError): Promise<void> {
    this.proposer.end(reason, this.#backend.tracesStop);
    this.#stopped ??= this.#backend.close().finally(() => this.#closed.resolve(failureOf(this.proposer.stopReason)));
    this.#ending.abort(reason);
    return this.#stopped;
  }

  /** Stops because the backend cannot continue, and logs why. A later `stop` reports a failure to close. */
  fail(reason: RaftError): void {
    if (this.#logger !== undefined) logReport(this.#logger, "error", reason);
    this.stop(reason).catch(() => {});
  }

  #watchOf(query: unknown, options: WatchOptions, names: OptionNames): Watch {
    names.check(options);
    if (this.#isForMap) checkQuery(query);
    return new Watch(this.watches, encode(query, "query", this.maxCommandBytes), options.signal);
  }

  #checkRoute(options: Pick<QueryInput, "via">): void {
    if (options.via !== undefined) for (const peer of options.via) this.#backend.checkPeer(peerIdOf(peer));
  }
}

/** Resolves after the first answer. The loop then runs by itself, and is in `running` until it ends. */
async function begin<Loop extends Alarm | Outbox>(loop: Loop, running: Set<Loop>): Promise<void> {
  await loop.refresh();
  running.add(loop);
  void loop.run().then(() => running.delete(loop));
}

function kindOf(machine: ClientOptions["machine"]): StateMachineKind {
  return machine === undefined ? "own" : kindOfModule(machine.module);
}

/** Only the error of a failure has the property `cause`. A cause that is no RaftError stays wrapped. */
function failureOf(stopReason: RaftError | undefined): RaftError | undefined {
  if (stopReason === undefined || !("cause" in stopReason)) return undefined;
  return stopReason.cause instanceof RaftError ? stopReason.cause : stopReason;
}

function commandOptions(input: ProposeOptions, to: PeerId | undefined): CallOptions {
  const { signal, timeoutMs = DEFAULT_OPTIONS.timeoutMs, onAppended, client } = input;
  return { ...DEFAULT_OPTIONS, onAppended, route: { to, via: undefined, client }, timeoutMs, signal };
}

/** @throws RaftError `ERR_UNKNOWN_PEER` if none of the peers has this id. */
export function findPeer<Peer extends { readonly id: PeerId }>(peers: readonly Peer[], wanted: PeerRef): Peer {
  const id = peerIdOf(wanted);
  const found = peers.find((peer) => peer.id === id);
  if (found !== undefined) return found;
  const names = peers.map((peer) => peer.id).join(", ");
  throw new RaftError("ERR_UNKNOWN_PEER", `no peer is named "${id}"; there are ${names}`);
}
