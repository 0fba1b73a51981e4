import type { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, performance, setTimeout } from "../../timers.ts";
import type { CurrentCall } from "../shared/machine-calls.ts";
import { type ErrorData, type EventData, errorData } from "../shared/protocol.ts";
import type { RestartSettings } from "../shared/settings.ts";
import { type RestartDecision, RestartPolicy } from "./restart.ts";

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
  readonly tell: (event: EventData) => void;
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
  knows(error: RaftError | undefined): boolean {
    return this.#isFull && isFull(error);
  }

  /**
   * Call it when the thread has ended and the event for that was published.
   * @param call the call of the state machine in which it ended. Undefined if that does not matter.
   */
  onExit(error: RaftError | undefined, call: CurrentCall | undefined): void {
    if (this.#policy === undefined) return;
    if (error !== undefined && isFull(error)) this.#waitForRoom(this.#policy, error);
    else this.#startAgain(this.#policy.onExit(performance.now(), call, error));
  }

  /** Call it instead of `onExit` if the exit is not the peer's fault. It does not count towards giving the peer up. */
  onBlamelessExit(): void {
    if (this.#policy !== undefined)
      this.#startAgain({ action: "restart", delayMs: this.#policy.delayMs(performance.now()) });
  }

  /** Call it when the thread could not be started. The event `restart` or `given-up` then has the error. */
  onFailedStart(error: RaftError): void {
    if (this.#policy === undefined) this.#options.giveUp(error);
    else if (isFull(error)) this.#waitForRoom(this.#policy, error);
    else this.#startAgain(this.#policy.onExit(performance.now(), undefined, error), errorData(error, "ERR_STOPPED"));
  }

  /** Tries again until the disk has room. A full disk is not the peer's fault, so the peer is never given up for it. */
  #waitForRoom(policy: RestartPolicy, error: RaftError): void {
    const { id, tell } = this.#options;
    if (!this.#isFull) {
      this.#isFull = true;
      tell({ type: "disk-full", peer: id, error: errorData(error, "ERR_STORAGE_FULL") });
    }
    this.#launchIn(policy.delayMs(performance.now()));
  }

  #startAgain(decision: RestartDecision, error?: ErrorData): void {
    const { id, tell, giveUp } = this.#options;
    if (decision.action === "give-up") {
      giveUp(decision.error);
      return;
    }
    tell({ type: "restart", peer: id, delayMs: decision.delayMs, error });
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

function isFull(error: RaftError | undefined): boolean {
  return error?.code === "ERR_STORAGE_FULL";
}
