import { invariant, type RaftError } from "../../base/errors/errors.ts";
import type { ByteRange } from "../../raft/entry.ts";
import { Call, type CallOptions, DEFAULT_OPTIONS, type Reject, type Resolve } from "./call.ts";
import { callError } from "./call-errors.ts";
import { MAX_DEATHS, type Proposer } from "./proposer.ts";
import { QUERY_OVERHEAD_BYTES } from "./protocol.ts";
import type { StallCause } from "./stall-cause.ts";

/** The pause after a round is `factor` times as long as the round. The limit is for a round that spans an outage. */
const PAUSE = { factor: 6, longestMs: 500 } as const;
/** The pause after a peer has refused a query for a transient cause, in milliseconds. */
const RETRY_MS = 50;
const WITHDRAWN = callError("ERR_ABORTED", "nobody waits for the answer");

/** The watches that were created between two interruptions. They end together, also those that nobody is reading. */
export interface Generation {
  endReason: RaftError | undefined;
}

/** A query whose answers someone waits for. */
export interface Watched {
  readonly generation: Generation;
  readonly query: ByteRange;
  /** The epoch in which its latest answer was requested. Undefined: it needs an answer at once. */
  epoch: number | undefined;
  /** Its query in flight. */
  call: Call | undefined;
  /** Whether it has ever had an answer. */
  readonly wasAnswered: boolean;
  onAnswer(answer: unknown, aheadMs: number): void;
  /** The query has failed permanently, or the client has stopped. */
  onError(error: RaftError): void;
}

/**
 * Repeats the queries of a client's watches whenever the state may have changed. One long poll for the next log entry
 * serves them all, and ends an epoch. A round then repeats every query that was last sent in an earlier epoch. A pause
 * follows each round, so the watches take a bounded share of the time, however many commands there are.
 *
 * The queries of a round are linearizable, so answers never go back, whichever peer gives them. The poll is local, so it
 * lets an idle cluster sleep. No call has a deadline or a weight: it outlasts any outage, and metrics do not count it.
 *
 * Invariant: every answer of the current epoch reflects the entries up to `#index`.
 */
export class WatchRounds {
  /** Called when a reader or an alarm begins to wait. */
  onWait: (() => void) | undefined;
  /** That of a new watch. */
  generation: Generation = { endReason: undefined };
  readonly #proposer: Proposer;
  readonly #options: CallOptions;
  readonly #givenUpCause: () => StallCause;
  readonly #minPauseMs: number;
  /** The least recently answered comes first, so an overloaded peer refuses none of them forever. */
  readonly waiting = new Set<Watched>();
  #epoch = 0;
  /** Infinity until the epoch has an answer. */
  #index = Number.POSITIVE_INFINITY;
  #poll: Call | undefined;
  /** The unanswered queries, apart from the poll. */
  #inFlight = 0;
  /** Those that wait for room in the window, in order. */
  readonly #held = new Set<Call>();
  /** The bytes left of the window, a quarter of `maxPendingBytes`. The last query that was sent may exceed it. */
  #room: number;
  #isInRound = false;
  /** Defined during a pause. */
  #cancelPause: (() => void) | undefined;
  #isStepDue = false;

  /**
   * @param retryMs see `CallOptions.retryMs`.
   * @param givenUpCause see `Backend.givenUpCause`.
   * @param minPauseMs the shortest pause after a round.
   */
  constructor(
    proposer: Proposer,
    retryMs: number,
    maxPendingBytes: number,
    givenUpCause: () => StallCause,
    minPauseMs = 0,
  ) {
    this.#minPauseMs = minPauseMs;
    this.#givenUpCause = givenUpCause;
    this.#room = maxPendingBytes / 4;
    this.#proposer = proposer;
    this.#options = { ...DEFAULT_OPTIONS, kind: "linearizable", timeoutMs: Number.POSITIVE_INFINITY, retryMs };
  }

  /** Whether there is work left once the log is committed up to this index. */
  isBusy(commitIndex: number): boolean {
    if (this.#inFlight > 0 || this.#cancelPause !== undefined) return true;
    return this.#poll !== undefined && this.#poll.options.minIndex <= commitIndex;
  }

  /** Reports the answers to a query until {@link remove}. The first does not wait for a round. */
  add(watched: Watched): void {
    invariant(!this.waiting.has(watched), () => "a watch waits twice");
    const endReason = watched.generation.endReason ?? this.#proposer.stopReason ?? this.#refusalOf(watched);
    if (endReason !== undefined) {
      watched.onError(endReason);
      return;
    }
    this.waiting.add(watched);
    this.onWait?.();
    if (watched.epoch === undefined) this.#ask(watched, this.#scheduleStep);
    else this.#scheduleStep();
  }

  remove(watched: Watched): void {
    this.waiting.delete(watched);
    this.#withdraw(watched.call);
    this.#scheduleStep();
  }

  /**
   * A replica has ended, or the client has. The next replica's log may be shorter, as after etcd was restored, so it may
   * never reach the entry that the poll waits for.
   */
  onDisconnect(): void {
    this.#endEpoch();
    const { stopReason } = this.#proposer;
    if (stopReason === undefined) return;
    this.#cancelPause?.();
    this.#cancelPause = undefined;
    for (const watched of [...this.waiting]) watched.onError(stopReason);
  }

  /** A peer was given up. */
  onGivenUp(): void {
    for (const watched of [...this.waiting]) {
      const refusal = this.#refusalOf(watched);
      if (refusal !== undefined) watched.onError(refusal);
    }
  }

  /** An app awaits a first answer as it starts, so it could never restart the peers. Later answers wait for that. */
  #refusalOf({ wasAnswered }: Watched): RaftError | undefined {
    return wasAnswered ? undefined : this.#givenUpCause();
  }

  /** Ends the present watches with this error, but no later ones. */
  interrupt(error: RaftError): void {
    this.generation.endReason = error;
    this.generation = { endReason: undefined };
    for (const watched of [...this.waiting]) watched.onError(error);
    this.#endEpoch();
  }

  readonly #scheduleStep = (): void => {
    if (this.#isStepDue) return;
    this.#isStepDue = true;
    this.#proposer.clock.microtask(() => {
      this.#isStepDue = false;
      this.#step();
    });
  };

  /** Starts a round or the poll, whichever is needed. */
  #step(): void {
    this.#sendHeld();
    if (this.#held.size > 0) return;
    const [first] = this.waiting;
    if (first === undefined) this.#withdraw(this.#poll);
    if (first === undefined || this.#isInRound || this.#cancelPause !== undefined) return;
    const stale = [...this.waiting].filter(({ epoch, call }) => epoch !== this.#epoch && call === undefined);
    if (stale.length > 0) this.#startRound(stale);
    else if (this.#poll === undefined && Number.isFinite(this.#index)) this.#startPoll(first.query);
  }

  #startRound(stale: readonly Watched[]): void {
    const { clock } = this.#proposer;
    const began = clock.now();
    let unanswered = stale.length;
    const onDone = () => {
      if (--unanswered > 0) return;
      this.#isInRound = false;
      const pauseMs = Math.min(PAUSE.longestMs, PAUSE.factor * (clock.now() - began));
      this.#pause(Math.max(this.#minPauseMs, pauseMs));
    };
    this.#isInRound = true;
    for (const watched of stale) this.#ask(watched, onDone);
  }

  /** Any query will do, since only the time of the reply matters. It may even throw. */
  #startPoll(query: ByteRange): void {
    const onReply = (error?: RaftError) => {
      this.#poll = undefined;
      if (error === WITHDRAWN) return;
      if (error !== undefined && error.code !== "ERR_MACHINE_THREW") this.#pause(RETRY_MS);
      if (error?.code !== "ERR_OVERLOADED") this.#endEpoch();
    };
    const options: CallOptions = { ...this.#options, kind: "local", minIndex: this.#index + 1 };
    this.#poll = this.#callOf(query, options, () => onReply(), onReply);
    this.#proposer.submit(this.#poll);
  }

  #ask(watched: Watched, onDone: () => void): void {
    const epoch = this.#epoch;
    const finish = () => {
      watched.call = undefined;
      this.#inFlight--;
      if (!this.#held.delete(call)) this.#room += call.bytes + QUERY_OVERHEAD_BYTES;
      if (this.#held.size > 0) this.#scheduleStep();
      onDone();
    };
    const onAnswer = (answer: unknown, index: number) => {
      finish();
      if (epoch === this.#epoch && index < this.#index) {
        this.#index = index;
        this.#withdraw(this.#poll);
      }
      watched.epoch = epoch;
      this.waiting.delete(watched);
      this.waiting.add(watched);
      watched.onAnswer(answer, this.#proposer.aheadMs);
    };
    const onError = (error: RaftError) => {
      const isPermanent = this.#proposer.stopReason !== undefined || isCausedByQuery(error, call);
      if (!isPermanent && error !== WITHDRAWN) {
        this.#pause(RETRY_MS);
        // Repeating the queries that were answered would keep the peer overloaded.
        if (error.code !== "ERR_OVERLOADED") this.#endEpoch();
      }
      finish();
      if (!isPermanent || error === WITHDRAWN) return;
      watched.epoch = epoch;
      watched.onError(error);
    };
    const call = this.#callOf(watched.query, this.#options, onAnswer, onError);
    watched.call = call;
    this.#inFlight++;
    this.#held.add(call);
    if (this.#proposer.admit(call)) this.#sendHeld();
  }

  #sendHeld(): void {
    for (const call of this.#held) {
      if (this.#room <= 0) return;
      this.#held.delete(call);
      this.#room -= call.bytes + QUERY_OVERHEAD_BYTES;
      this.#proposer.send(call);
    }
  }

  #endEpoch(): void {
    this.#epoch++;
    this.#index = Number.POSITIVE_INFINITY;
    this.#withdraw(this.#poll);
    this.#scheduleStep();
  }

  #pause(ms: number): void {
    if (this.#proposer.stopReason !== undefined) return;
    this.#cancelPause ??= this.#proposer.clock.after(ms, () => {
      this.#cancelPause = undefined;
      this.#step();
    });
  }

  #callOf(query: ByteRange, options: CallOptions, resolve: Resolve, reject: Reject): Call {
    return new Call(query, options, this.#proposer.clock.now(), resolve, reject, 0);
  }

  #withdraw(call: Call | undefined): void {
    if (call !== undefined) this.#proposer.abandon(call, WITHDRAWN);
  }
}

/** Whether repeating the query would fail again. One that may be killing the peers' threads must not be repeated. */
function isCausedByQuery({ code }: RaftError, { deaths }: Call): boolean {
  return code === "ERR_MACHINE_THREW" || code === "ERR_INVALID_COMMAND" || deaths >= MAX_DEATHS.inSession;
}
