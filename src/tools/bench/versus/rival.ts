import type { RunContext } from "../harness/bench.ts";
import type { Sample } from "../harness/figures.ts";
import type { Latencies } from "../harness/latencies.ts";
import type { ClosedLoop } from "../harness/loops.ts";

/** What clients do in the comparison: durable writes of one key, or linearizable reads. */
export type Operation = "put" | "read";

/** The closed loop that flotilla and all rivals run. */
export interface Contest extends ClosedLoop {
  readonly operation: Operation;
  /** The size of a value. */
  readonly bytes: number;
}

export interface ContestRun extends Pick<Sample, "failure" | "incidents"> {
  readonly done: number;
  readonly seconds: number;
  readonly failures?: number;
  readonly latencies: Latencies;
  /** The CPU time of all processes of the run, including the client's. NaN if unknown. */
  readonly cpuSeconds: number;
  /** The client's part of `cpuSeconds`. Undefined if unknown. */
  readonly clientCpuSeconds?: number;
}

/** Another Raft implementation, which people might use instead of flotilla. */
export interface Rival {
  /** The name, with the version. */
  readonly name: string;
  /** How its setup differs from that of flotilla. */
  readonly differs?: string;
  /** The operations that it supports. Default: all. */
  readonly operations?: readonly Operation[];
  /** Starts a cluster in a new folder, runs the loop, and stops the cluster. */
  run(context: RunContext, contest: Contest): Promise<ContestRun>;
}
