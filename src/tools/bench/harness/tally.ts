import { RaftError } from "../../../base/errors/errors.ts";
import { causeOf } from "../../../cluster/client/call-errors.ts";
import { Latencies } from "./latencies.ts";

/** The outcomes of the calls in a period of time. */
export class Tally {
  readonly #latencies = new Latencies();
  /** An open loop's own lag: the time from when a call was due until it was made. It is included in the latencies. */
  readonly lateness = new Latencies();
  /** The calls that got a result, or the error of the state machine. */
  answered = 0;
  /** Among those: the state machine threw. */
  threw = 0;
  firstThrown: string | undefined;
  failures = 0;
  /** Among the failures: a timeout or a signal ended the call, or backpressure refused it. */
  timeouts = 0;
  refused = 0;
  /** Among the timeouts: the call found no leader. */
  leaderless = 0;
  /** The error of the first call that failed. */
  failure: string | undefined;
  /** The longest time in which an open loop got no answer. */
  stallMs = 0;

  /** Empty after a timeout: without the slowest calls, every percentile would be too low. */
  get latencies(): Latencies {
    return this.timeouts > 0 ? new Latencies() : this.#latencies;
  }

  succeed(ms: number): void {
    this.answered++;
    this.#latencies.record(ms);
  }

  /** Counts a call that has rejected after `ms`. An error of the state machine is an answer, like any result. */
  reject(error: unknown, ms: number): void {
    if (isMachineError(error)) {
      this.succeed(ms);
      this.threw++;
      this.firstThrown ??= String(error);
      return;
    }
    this.failures++;
    this.failure ??= String(error);
    const { code, name, message } = Object(error instanceof RaftError ? causeOf(error) : error);
    // A follower refuses a call with the same code, but at once, and so quotes no timeout.
    const isLeaderless = code === "ERR_NOT_LEADER" && / within \S+ ms/.test(message);
    if (isLeaderless) this.leaderless++;
    if (isLeaderless || CUT_SHORT.has(code) || CUT_SHORT.has(name)) this.timeouts++;
    else if (code === "ERR_OVERLOADED") this.refused++;
  }
}

/** The codes with which a timeout or a signal ends a call of ours, and the names with which it ends one of Node's. */
const CUT_SHORT = new Set(["ERR_TIMEOUT", "ERR_ABORTED", "TimeoutError", "AbortError"]);

/** Whether a call has rejected because the state machine threw. The cluster is healthy then. */
export function isMachineError(error: unknown): boolean {
  return error instanceof RaftError && error.code === "ERR_MACHINE_THREW";
}
