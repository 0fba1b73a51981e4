import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { type CurrentCall, describeCall } from "../shared/machine-calls.ts";
import type { RestartSettings } from "../shared/settings.ts";

/** What happens to a peer that has died. */
export type RestartDecision =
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
