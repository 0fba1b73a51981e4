import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import { type RunContext, Unmeasurable } from "./bench.ts";
import type { MakeCall } from "./clients.ts";
import { type BenchCluster, startCluster } from "./cluster.ts";
import { applyConditions, type Conditions, hasFaults } from "./conditions.ts";
import { type Sample, withOutcomes } from "./figures.ts";
import { whileLed } from "./leader.ts";
import { type ClosedLoop, closedLoop, closedLoopMicros, type LoopRun } from "./loops.ts";

/** A cluster with any state machine, and the calls that clients make on it. */
export interface Load {
  readonly cluster: SupervisorOptions;
  /** The faults from the end of `prepare` on. Default: none. */
  readonly conditions?: Conditions;
  /** Writes the initial state, if there is one. @returns the call that the clients repeat. */
  prepare(cluster: BenchCluster): MakeCall | Promise<MakeCall>;
  /** Reads a counter. The run reports by how much it grew during the measurement. */
  counter?(cluster: BenchCluster): number | Promise<number>;
}

export interface LoadRun extends LoopRun {
  /** The CPU time that the loop itself takes for a call, in microseconds. */
  readonly generatorMicros?: number;
}

/** Starts a cluster, runs a load on it in a closed loop, and stops it. The clients run in the calling thread. */
export async function runLoad(context: RunContext, load: Load, loop: ClosedLoop): Promise<LoadRun> {
  const { signal } = context;
  const { outstanding, seconds, warmUp } = loop;
  const generatorMicros = await closedLoopMicros(outstanding, signal);
  await using cluster = await startCluster(context, load.cluster);
  const call = await load.prepare(cluster);
  const { supervisor } = cluster;
  const { conditions = {} } = load;
  await applyConditions(supervisor, conditions);
  const counter = () => load.counter?.(cluster) ?? Number.NaN;
  const run = await whileLed(signal, supervisor, hasFaults(conditions), (signal) =>
    closedLoop(supervisor, call, { outstanding, seconds, warmUp, signal, counter }),
  );
  return { ...run, generatorMicros, incidents: cluster.incidents.take(run.incidents) };
}

/** @throws Unmeasurable if no call was answered, unless timeouts without a crash are the reason. */
export function checkSuccess({ applied, latencies, failure, incidents }: LoopRun, calls: string): void {
  if (applied > 0 || latencies.count > 0) return;
  if (Number.isNaN(applied) && !incidents.some(({ kind }) => kind === "crash")) return;
  throw new Unmeasurable(`${applied === 0 ? "all " : ""}${calls} failed, the first with ${failure}`, incidents);
}

/**
 * The usual figures of a run, followed by `more`. Three of them show the clients' share of the CPU time:
 * - "app's thread busy %": how much of one core the clients' thread used. Near 100 the clients are the bottleneck.
 * - "app's thread %": this thread's share of the process's CPU time.
 * - "generator %": the share of the process's CPU time that the loop alone would have used.
 * @param names what the table calls the rate, and a single call.
 */
export function sampleOf(
  run: Omit<Sample, "figures"> & Pick<LoadRun, "span" | "applied" | "latencies" | "failures" | "generatorMicros">,
  more: Sample["figures"] = {},
  names = { rate: "commits/s", call: "a command" },
): Sample {
  const { span, applied, latencies, failures, generatorMicros = Number.NaN } = run;
  const figures = {
    [names.rate]: applied / span.seconds,
    ...latencies.percentiles(50, 99, 99.9),
    [`CPU µs ${names.call}`]: (span.cpuSeconds * 1e6) / applied,
    "cores busy": span.cpuSeconds / span.seconds,
    "app's thread busy %": (100 * span.clientCpuSeconds) / span.seconds,
    "app's thread %": (100 * span.clientCpuSeconds) / span.cpuSeconds,
    "generator %": (100 * generatorMicros * applied) / 1e6 / span.cpuSeconds,
    "RSS MB": span.rssMb,
    failed: failures,
  };
  return withOutcomes(run, { ...figures, ...more });
}
