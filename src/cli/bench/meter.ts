import { readdirSync, readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";

/** The resources that this process used during a span of time. */
export interface Span {
  readonly seconds: number;
  /** The CPU time of all threads of this process. */
  readonly cpuSeconds: number;
  /**
   * The part of `cpuSeconds` that the measuring thread used. The clients run in this thread, and with them the
   * supervisor of a cluster. Undefined except on Linux.
   */
  readonly clientCpuSeconds: number | undefined;
  /** The memory of the whole process at the end of the span. */
  readonly rssMb: number;
}

/** Starts a span. The returned function ends it, and must be called on the same thread. */
export function startSpan(): () => Span {
  const from = performance.now();
  const cpu = process.cpuUsage();
  const client = threadCpuNanos();
  return () => {
    const { user, system } = process.cpuUsage(cpu);
    const seconds = (performance.now() - from) / 1e3;
    const clientAfter = threadCpuNanos();
    return {
      seconds,
      cpuSeconds: (user + system) / 1e6,
      clientCpuSeconds: client === undefined || clientAfter === undefined ? undefined : (clientAfter - client) / 1e9,
      rssMb: process.memoryUsage.rss() / 2 ** 20,
    };
  };
}

/** The CPU time of the calling thread so far. Undefined except on Linux. */
function threadCpuNanos(): number | undefined {
  try {
    return Number(readFileSync("/proc/thread-self/schedstat", "utf8").split(" ")[0]);
  } catch {
    return undefined;
  }
}

/**
 * The clients' share of the CPU time:
 * - "app's thread busy %": how much of one core the clients' thread used. Near 100 the clients are the bottleneck, not
 *   the cluster.
 * - "app's thread %": this thread's share of the process's CPU time.
 * - "generator %": the share of the process's CPU time that the load generator alone would have used.
 * @param generatorMicros see `closedLoopMicros` and `openLoopMicros`.
 */
export function clientShare(
  { seconds, cpuSeconds, clientCpuSeconds }: Span,
  done: number,
  generatorMicros: number,
): Record<"app's thread busy %" | "app's thread %" | "generator %", number | undefined> {
  return {
    "app's thread busy %": clientCpuSeconds && (100 * clientCpuSeconds) / seconds,
    "app's thread %": clientCpuSeconds && (100 * clientCpuSeconds) / cpuSeconds,
    "generator %": (100 * generatorMicros * done) / 1e6 / cpuSeconds,
  };
}

/** The voluntary context switches of all threads of this process so far. Undefined except on Linux. */
export function countWakeUps(): number | undefined {
  try {
    let sum = 0;
    for (const task of readdirSync("/proc/self/task")) {
      const status = readFileSync(`/proc/self/task/${task}/status`, "utf8");
      sum += Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1] ?? 0);
    }
    return sum;
  } catch {
    return undefined;
  }
}
