import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, performance, setTimeout } from "../../timers.ts";
import { type CurrentCall, describeCall } from "../shared/machine-calls.ts";
import { type ErrorData, type EventData, errorData } from "../shared/protocol.ts";
import type { RestartSettings } from "../shared/settings.ts";

/**
 * The longest wait for a new leader before a dead peer is started again. A thread that starts takes most of a core,
 * which the other peers need for the election and for the first commits after it.
 */
const MAX_ELECTION_MS = 100;
/** How long the new leader is left alone for its first commits. */
const FIRST_COMMITS_MS = 20;
const POLL_MS = 5;

/** What a {@link Restarter} needs from its `PeerLifecycle`. */
export interface RestarterOptions {
  readonly id: PeerId;
  /** False: a peer that has died stays down. */
  readonly restart: RestartSettings | false;
  /** Whether the other peers are electing a leader now. */
  readonly isElecting: () => boolean;
  /** Starts the thread. */
  readonly launch: () => void;
  readonly giveUp: (error: RaftError) => void;
  readonly emit: (event: EventData) => void;
}

/**
 * Starts the thread of one peer again when it has died or could not start, until the restart policy gives the peer up.
 */
export class Restarter {
  readonly #options: RestarterOptions;
  #policy: RestartPolicy | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Whether the last attempt ended because the disk was full. */
  #isFull = false;

  constructor(options: RestarterOptions) {
    this.#options = options;
    this.renew();
  }

  /** Forgets all earlier deaths, for a peer that is started by hand. */
  renew(): void {
    const { id, restart } = this.#options;
    this.cancel();
    this.#policy = restart === false ? undefined : new RestartPolicy(id, restart);
  }

  /** Cancels a scheduled restart. */
  cancel(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Call it when the peer is up. Its disk then has room. */
  onUp(): void {
    this.#isFull = false;
  }

  /** Whether the error only says that the disk is still full. Then the peer has not died again, since it was not up. */
  isStillFull(error: RaftError | undefined): boolean {
    return this.#isFull && isFull(error);
  }

  /**
   * Call it when the thread has ended and the event for that was published.
   * @param call the call of the state machine in which it ended. Undefined if that does not matter.
   */
  onExit(error: RaftError | undefined, call: CurrentCall | undefined): void {
    if (this.#policy === undefined) return;
    if (error !== undefined && isFull(error)) this.#waitForSpace(this.#policy, error);
    else this.#execute(this.#policy.onExit(performance.now(), call, error));
  }

  /** Call it instead of `onExit` if the exit is not the peer's fault. It does not count towards giving the peer up. */
  onBlamelessExit(): void {
    if (this.#policy !== undefined)
      this.#execute({ action: "restart", delayMs: this.#policy.delayMs(performance.now()) });
  }

  /** Call it when the thread could not be started. The event `restart` or `given-up` then has the error. */
  onFailedStart(error: RaftError): void {
    if (this.#policy === undefined) this.#options.giveUp(error);
    else if (isFull(error)) this.#waitForSpace(this.#policy, error);
    else this.#execute(this.#policy.onExit(performance.now(), undefined, error), errorData(error, "ERR_STOPPED"));
  }

  /** Tries again until the disk has room. A full disk is not the peer's fault, so the peer is never given up for it. */
  #waitForSpace(policy: RestartPolicy, error: RaftError): void {
    const { id, emit } = this.#options;
    if (!this.#isFull) {
      this.#isFull = true;
      emit({ type: "disk-full", peer: id, error: errorData(error, "ERR_STORAGE_FULL") });
    }
    this.#launchIn(policy.delayMs(performance.now()));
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
    const deadline = performance.now() + delayMs + MAX_ELECTION_MS;
    const poll = () => {
      if (isElecting() && performance.now() < deadline) {
        sawElection = true;
        this.#timer = setTimeout(poll, POLL_MS);
      } else if (sawElection) this.#timer = setTimeout(launch, FIRST_COMMITS_MS);
      else launch();
    };
    this.#timer = setTimeout(poll, delayMs);
  }
}

/** What happens to a peer that has died. */
type RestartDecision =
  | { readonly action: "restart"; readonly delayMs: number }
  | { readonly action: "give-up"; readonly error: RaftError };

/** After this many deaths in a row in the same call, the state machine is to blame. */
const MAX_DEATHS_IN_CALL = 3;

/** Decides for one peer whether and when it is started again. After `start()` by hand, the peer gets a new policy. */
export class RestartPolicy {
  readonly #peer: PeerId;
  readonly #options: RestartSettings;
  /** The times of the exits within the last period, in ascending order. */
  #exits: number[] = [];
  /** The number of exits since the peer last ran for a whole period. */
  #streak = 0;
  /** When the peer was last due to start again. */
  #startedAt = Number.NEGATIVE_INFINITY;
  /** The call of the state machine in which the peer last died. */
  #lastCall = "";
  #deathsInCall = 0;

  constructor(peer: PeerId, options: RestartSettings) {
    this.#peer = peer;
    this.#options = options;
  }

  /**
   * Decides what happens after the peer's thread has ended, by itself or by `crash()`.
   * @param now the time in milliseconds, on any clock that never goes back.
   * @param call the call of the state machine in which it ended. Undefined if the exit says nothing about the state
   * machine, such as one by `crash()`.
   * @param reason the error with which it ended.
   */
  onExit(now: number, call?: CurrentCall, reason?: RaftError): RestartDecision {
    const { intensity, periodMs } = this.#options;
    this.#exits = [...this.#exits.filter((at) => now - at <= periodMs), now];
    if (call !== undefined && this.#diesInSameCall(call)) {
      const repeats = call.call === "apply" ? "The entry is committed, so each" : "Each";
      return this.#giveUp(
        `died ${MAX_DEATHS_IN_CALL} times in a row while it was ${describeCall(call)}. ` +
          `${repeats} start repeats that: change the state machine so that it survives it.`,
        reason,
      );
    }
    if (this.#exits.length > intensity) {
      return this.#giveUp(
        `died ${this.#exits.length} times within ${periodMs} ms, and no more than ${intensity} are allowed. ` +
          "Its store is kept: remove the cause, and start the peer with start().",
        reason,
      );
    }
    return { action: "restart", delayMs: this.delayMs(now) };
  }

  /**
   * The delay before the next restart. It grows with each exit. Call this alone, without `onExit`, if the exit is not
   * the peer's fault, as on a full disk: such exits have no limit.
   * @param now as for `onExit`.
   */
  delayMs(now: number): number {
    const { periodMs, backoffMs } = this.#options;
    if (now - this.#startedAt >= periodMs) this.#streak = 0;
    const delayMs = Math.min(backoffMs[1], backoffMs[0] * 2 ** this.#streak);
    this.#streak++;
    this.#startedAt = now + delayMs;
    return delayMs;
  }

  /**
   * Counts the deaths in a row in one call that repeats at every start. @returns whether there were too many. Queries
   * do not count, and do not end the row: they come from clients, and do not repeat.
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
    reason: RaftError = new RaftError("ERR_PEER_DOWN", "it was crashed, as asked"),
  ): RestartDecision {
    const message = `Peer "${this.#peer}" is not started again: it ${why} The last time: ${reason.message}`;
    return { action: "give-up", error: new RaftError("ERR_GIVEN_UP", message, { cause: reason }) };
  }
}

function isFull(error: RaftError | undefined): boolean {
  return error?.code === "ERR_STORAGE_FULL";
}
