import { readdirSync, readFileSync } from "node:fs";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { sum } from "../../../base/quantiles.ts";
import { type Clock, NODE_CLOCK } from "../../../base/time/clock.ts";
import { isVirtual } from "./clock.ts";

// Time, CPU and memory. What is read from /proc is NaN except on Linux.

/** The resources that this process used during a span of time. In virtual time all but `seconds` are NaN. */
export interface Span {
  /** The length of the span. */
  readonly seconds: number;
  /** The CPU time of all threads of this process. */
  readonly cpuSeconds: number;
  /**
   * The part of `cpuSeconds` that the measuring thread used. The clients run in this thread, and with them the
   * supervisor of a cluster. NaN except on Linux.
   */
  readonly clientCpuSeconds: number;
  /** The memory of the whole process at the end of the span, in MiB. */
  readonly rssMb: number;
}

const UNMEASURED = { cpuSeconds: Number.NaN, clientCpuSeconds: Number.NaN, rssMb: Number.NaN };

/** Starts a span. The returned function ends it, and must be called on the same thread. */
export function startSpan(clock: Clock = NODE_CLOCK): () => Span {
  const from = clock.now();
  const seconds = () => (clock.now() - from) / 1e3;
  if (isVirtual(clock)) return () => ({ seconds: seconds(), ...UNMEASURED });
  const threadCpuSeconds = () => procNumber("thread-self/schedstat", /^(\d+)/) / 1e9;
  const [cpu, client] = [process.cpuUsage(), threadCpuSeconds()];
  return () => {
    const { user, system } = process.cpuUsage(cpu);
    return {
      seconds: seconds(),
      cpuSeconds: (user + system) / 1e6,
      clientCpuSeconds: threadCpuSeconds() - client,
      rssMb: process.memoryUsage.rss() / 2 ** 20,
    };
  };
}

/** @returns the milliseconds that `act` takes. */
export async function timed(act: () => Promise<unknown>, clock: Clock = NODE_CLOCK): Promise<number> {
  const from = clock.now();
  await act();
  return clock.now() - from;
}

/** Linux counts the CPU time of processes in clock ticks. */
const TICKS_A_SECOND = 100;

/** The CPU time that processes have used so far, in seconds, optionally with that of their children that have exited. */
export function cpuSecondsOf(pids: readonly number[], { withChildren = false } = {}): number {
  const ticks = pids.flatMap((pid) => {
    // The program's name, in parentheses, may contain spaces. The fields after it do not.
    const fields = readProc(`${pid}/stat`).split(") ").at(-1)?.split(" ");
    return (withChildren ? [11, 12, 13, 14] : [11, 12]).map((at) => Number(fields?.[at]));
  });
  return sum(ticks) / TICKS_A_SECOND;
}

/** The voluntary context switches of all threads of this process so far. */
export function countWakeUps(): number {
  const threads = unlessThrown(() => readdirSync("/proc/self/task"));
  const switchesOf = (thread: string) => procNumber(`self/task/${thread}/status`, /^voluntary_ctxt_switches:\s+(\d+)/m);
  return threads === undefined ? Number.NaN : sum(threads.map(switchesOf));
}

/** The first group of a pattern in a file below `/proc`, or NaN. */
export function procNumber(file: string, pattern: RegExp): number {
  return Number(pattern.exec(readProc(file))?.[1]);
}

function readProc(file: string): string {
  return unlessThrown(() => readFileSync(`/proc/${file}`, "utf8")) ?? "";
}
