import { RaftError } from "../../../base/errors/errors.ts";
import { causeOf } from "../../../cluster/client/call-errors.ts";
import { Latencies } from "./latencies.ts";

/** The outcomes of the calls in a period of time. */
export class Tally {
  readonly #latencies = new Latencies();
  /** An open loop's own lag: the time from when a call was due until it was made. It is included in the latencies. */
  readonly lateness = new Latencies();
  done = 0;
  failures = 0;
  /** Among the failures: the state machine threw, the call timed out, or backpressure refused it. */
  thrown = 0;
  timeouts = 0;
  refused = 0;
  /** The error of the first call that failed. */
  failure: string | undefined;

  /** Empty after a timeout: without the slowest calls, every percentile would be too low. */
  get latencies(): Latencies {
    return this.timeouts > 0 ? new Latencies() : this.#latencies;
  }

  succeed(ms: number): void {
    this.done++;
    this.#latencies.record(ms);
  }

  fail(error: unknown): void {
    this.failures++;
    this.failure ??= String(error);
    const code = error instanceof RaftError && causeOf(error).code;
    if (isMachineError(error)) this.thrown++;
    else if (code === "ERR_TIMEOUT") this.timeouts++;
    else if (code === "ERR_OVERLOADED") this.refused++;
  }
}

/** Whether a call has failed because the state machine threw. The cluster is healthy then. */
export function isMachineError(error: unknown): boolean {
  return error instanceof RaftError && error.code === "ERR_MACHINE_THREW";
}
