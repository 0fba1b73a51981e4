import { type ErrorData, errorData, errorTagOf } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { type Backoff, backoff } from "../../base/time/backoff.ts";
import { type Clock, NODE_CLOCK } from "../../base/time/clock.ts";
import type { PeerId } from "../../raft/message.ts";
import { isShortage } from "../../storage/files/shortage.ts";
import type { EventData } from "../monitoring/cluster-event.ts";
import { type CurrentCall, describeCall, MIN_LOAD_MS } from "./machine-calls.ts";

/**
 * The longest that a restart is postponed while the other peers elect a leader. A starting thread uses most of a core,
 * which they need for the election and the first commits after it.
 */
const MAX_ELECTION_MS = 100;
/** How much longer the restart waits after an election, for the new leader's first commits. */
const FIRST_COMMITS_MS = 20;
const POLL_MS = 5;
/** How often a peer checks whether its directory is back. */
const ABSENT_POLL_MS = 500;

/** What a {@link Restarter} needs from the owner of the thread. */
export interface RestarterOptions {
  readonly id: PeerId;
  /** If false, a peer that has died stays down. */
  readonly restart: RestartSettings | false;
  /** What to do after too many exits. Default: advice for a peer. */
  readonly advice?: string;
  /** Whether the other peers are electing a leader now. */
  readonly isElecting: () => boolean;
  readonly launch: () => void;
  readonly giveUp: (error: RaftError) => void;
  readonly emit: (event: EventData) => void;
  /** Default: real time. */
  readonly clock?: Clock;
}

/** Restarts a peer's thread after a crash or a failed start, until the restart policy marks the peer as failed. */
export class Restarter {
  readonly #options: RestarterOptions;
  readonly #clock: Clock;
  #policy: RestartPolicy | undefined;
  #cancelTimer = () => {};
  /** Whether the last attempt failed because the disk was full. */
  #isFull = false;
  /** Whether the last attempt failed for lack of file descriptors, memory or threads. */
  #isShort = false;
  /** Whether the absence of its directory has been reported. */
  #isAbsent = false;

  constructor(options: RestarterOptions) {
    this.#options = options;
    this.#clock = options.clock ?? NODE_CLOCK;
    this.renew();
  }

  /** Whether the peer waits for its directory or for free space, which may take any time. */
  get needsOperator(): boolean {
    return this.#isAbsent || this.#isFull;
  }

  /** Forgets all earlier crashes. Called when the peer is started manually. */
  renew(): void {
    const { id, restart, advice } = this.#options;
    this.cancel();
    this.#policy = restart === false ? undefined : new RestartPolicy(id, restart, advice);
  }

  /** Cancels a scheduled restart. */
  cancel(): void {
    this.#cancelTimer();
  }

  /** Call this when the peer is up, which shows that its disk has free space. */
  onUp(): void {
    this.#isAbsent = false;
    this.#isFull = false;
    this.#isShort = false;
  }

  /**
   * Whether the error only means that the disk is still full, or that resources are still exhausted. Such a failed
   * retry is not reported as another crash.
   */
  isStillWaiting(error: RaftError | undefined): boolean {
    return isFull(error) ? this.#isFull : this.#isShort && isShortage(error);
  }

  /**
   * Call this after the thread has exited and the `crash` event has been emitted.
   * @param call the state machine call in which it exited, or undefined if that is irrelevant.
   */
  onExit(error: RaftError | undefined, call: CurrentCall | undefined): void {
    if (this.#waitsForDirectory(error)) return;
    if (this.#policy === undefined) return;
    if (error !== undefined && isFull(error)) this.#waitForSpace(this.#policy, error);
    else if (isShortage(error)) this.#outlastShortage(this.#policy, this.#isShort ? error : undefined);
    else if (errorTagOf(error) === "locks-lost") this.onBlamelessExit();
    else this.#execute(this.#policy.onExit(this.#clock.now(), call, error));
  }

  /** Call this instead of `onExit` if the exit is not the peer's fault. It does not count towards the restart limit. */
  onBlamelessExit(): void {
    if (this.#policy !== undefined)
      this.#execute({ action: "restart", delayMs: this.#policy.delayMs(this.#clock.now()) });
  }

  /** Call this if the thread could not be started. The `restart` or `given-up` event then carries the error. */
  onFailedStart(error: RaftError): void {
    if (this.#waitsForDirectory(error)) return;
    if (this.#policy === undefined) this.#options.giveUp(error);
    else if (isFull(error)) this.#waitForSpace(this.#policy, error);
    else if (isShortage(error)) this.#outlastShortage(this.#policy, error);
    else this.#execute(this.#policy.onExit(this.#clock.now(), undefined, error), errorData(error, "ERR_STOPPED"));
  }

  /** If the error is that of an absent directory, emits its event, once until the peer is up again. */
  reportAbsence(error: RaftError): void {
    if (error.code !== "ERR_DIRECTORY_ABSENT" || this.#isAbsent) return;
    this.#isAbsent = true;
    const { id, emit } = this.#options;
    emit({ type: "directory-absent", peer: id, error: errorData(error, error.code) });
  }

  /** Retries until an absent directory is back. That is no crash, so the restart policy does not apply. */
  #waitsForDirectory(error: RaftError | undefined): boolean {
    if (error?.code !== "ERR_DIRECTORY_ABSENT") return false;
    this.reportAbsence(error);
    this.#launchIn(ABSENT_POLL_MS);
    return true;
  }

  /** Retries until the disk has free space. A full disk is not the peer's fault, so there is no limit on retries. */
  #waitForSpace(policy: RestartPolicy, error: RaftError): void {
    const { id, emit } = this.#options;
    if (!this.#isFull) {
      this.#isFull = true;
      emit({ type: "disk-full", peer: id, error: errorData(error, "ERR_STORAGE_FULL") });
    }
    this.#launchIn(policy.delayMs(this.#clock.now()));
  }

  /**
   * Retries without limit, since resource exhaustion is not the peer's fault either.
   * @param error undefined if a `crash` event has reported it.
   */
  #outlastShortage(policy: RestartPolicy, error: RaftError | undefined): void {
    this.#isShort = true;
    const delayMs = policy.delayMs(this.#clock.now());
    this.#execute({ action: "restart", delayMs }, error && errorData(error, "ERR_STOPPED"));
  }

  #execute(decision: RestartDecision, error?: ErrorData): void {
    const { id, emit, giveUp } = this.#options;
    if (decision.action === "give-up") {
      giveUp(decision.error);
      return;
    }
    emit({ type: "restart", peer: id, delayMs: decision.delayMs, error });
    this.#launchIn(decision.delayMs);
  }

  /** Starts the thread after `delayMs`. If an election is in progress, also waits for the new leader's first commits. */
  #launchIn(delayMs: number): void {
    const { isElecting, launch } = this.#options;
    this.cancel();
    let sawElection = isElecting();
    const deadline = this.#clock.now() + delayMs + MAX_ELECTION_MS;
    const poll = () => {
      if (isElecting() && this.#clock.now() < deadline) {
        sawElection = true;
        this.#cancelTimer = this.#clock.after(POLL_MS, poll);
      } else if (sawElection) this.#cancelTimer = this.#clock.after(FIRST_COMMITS_MS, launch);
      else launch();
    };
    this.#cancelTimer = this.#clock.after(delayMs, poll);
  }
}

/** What happens to a peer that has died. */
type RestartDecision =
  { readonly action: "restart"; readonly delayMs: number } | { readonly action: "give-up"; readonly error: RaftError };

/** After this many consecutive crashes in the same call, the state machine is considered the cause. */
const MAX_DEATHS_IN_CALL = 3;
const PEER_ADVICE = "Its store is kept: remove the cause, and start the peer with start().";

/** Decides whether and when one peer is restarted. A manual `start()` gives the peer a fresh policy. */
export class RestartPolicy {
  readonly #peer: PeerId;
  readonly #options: RestartSettings;
  readonly #advice: string;
  /** The times of the exits within the last period, in ascending order. */
  #exits: number[] = [];
  /** The number of exits since the peer last ran for a whole period. */
  #streak = 0;
  /** When the last restart was due. */
  #startedAt = Number.NEGATIVE_INFINITY;
  /** The state machine call in which the peer last died. */
  #lastCall = "";
  #deathsInCall = 0;

  constructor(peer: PeerId, options: RestartSettings, advice = PEER_ADVICE) {
    this.#advice = advice;
    this.#peer = peer;
    this.#options = options;
  }

  /**
   * Decides what happens after the peer's thread has exited, on its own or through `crash()`.
   * @param now the time in milliseconds, on any monotonic clock.
   * @param call the state machine call in which it exited. Undefined if the exit says nothing about the state machine,
   * as with `crash()`.
   * @param reason the error with which it exited.
   */
  onExit(now: number, call?: CurrentCall, reason?: RaftError): RestartDecision {
    const { intensity, periodMs } = this.#options;
    this.#exits = [...this.#exits.filter((at) => now - at <= periodMs), now];
    if (call !== undefined && this.#diesInSameCall(call)) {
      const repeats = call.call === "apply" ? "The entry is committed, so each" : "Each";
      const ifKept =
        call.call === "apply" ? " In a directory or on etcd, start the changed code once with checkReplay: false." : "";
      const isStuck = reason?.code === "ERR_MACHINE_STUCK";
      const ifSlow = isStuck ? " If the call is only slow, raise stuckMs." : "";
      const advice =
        isStuck && call.call === "load"
          ? `If that is only slow, raise stuckMs above ${MIN_LOAD_MS}.`
          : `${repeats} start repeats that: change the state machine so that it survives it.${ifKept}${ifSlow}`;
      const problem = `died ${MAX_DEATHS_IN_CALL} times in a row while it was ${describeCall(call)}`;
      return this.#giveUp(`${problem}. ${advice}`, reason);
    }
    if (this.#exits.length > intensity) {
      return this.#giveUp(
        `died ${this.#exits.length} times within ${periodMs} ms, and no more than ${intensity} are allowed. ` +
          this.#advice,
        reason,
      );
    }
    return { action: "restart", delayMs: this.delayMs(now) };
  }

  /**
   * The delay before the next restart, which grows with each exit. Call this without `onExit` if the exit is not the
   * peer's fault, as with a full disk: such exits are not limited.
   * @param now as for `onExit`.
   */
  delayMs(now: number): number {
    const { periodMs, backoffMs } = this.#options;
    if (now - this.#startedAt >= periodMs) this.#streak = 0;
    const delayMs = backoff(backoffMs, this.#streak++);
    this.#startedAt = now + delayMs;
    return delayMs;
  }

  /**
   * Counts consecutive crashes in a call that every start repeats. Queries neither count nor reset the count, because
   * they come from clients and are not replayed.
   * @returns whether the limit is reached.
   */
  #diesInSameCall({ call, index }: CurrentCall): boolean {
    if (call === "query") return false;
    // The next snapshot has a later index, but the same code takes it.
    const name = call === "apply" ? `${call} ${index}` : call;
    this.#deathsInCall = name === this.#lastCall ? this.#deathsInCall + 1 : 1;
    this.#lastCall = name;
    return call !== "none" && this.#deathsInCall >= MAX_DEATHS_IN_CALL;
  }

  #giveUp(
    why: string,
    reason: RaftError = new RaftError("ERR_PEER_DOWN", "it was crashed on request"),
  ): RestartDecision {
    const message = `Peer "${this.#peer}" will not be restarted: it ${why} Last error: ${reason.message}`;
    return { action: "give-up", error: new RaftError("ERR_GIVEN_UP", message, { cause: reason }) };
  }
}

function isFull(error: RaftError | undefined): boolean {
  return error?.code === "ERR_STORAGE_FULL";
}

/** When a crashed peer is restarted; see `RestartOptions`. */
export interface RestartSettings {
  readonly intensity: number;
  readonly periodMs: number;
  readonly backoffMs: Backoff;
}
