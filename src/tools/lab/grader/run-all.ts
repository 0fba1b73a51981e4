import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { BroadcastChannel } from "node:worker_threads";
import { MIN_LOAD_MS } from "../../../cluster/threads/machine-calls.ts";
import { type Pool, startPool } from "../../../cluster/threads/pool.ts";
import { LoadError } from "./failure.ts";
import {
  ENTRIES,
  EXITING,
  type Files,
  LOADING,
  LOADS,
  MICROTASKS,
  type Outcome,
  type Task,
  type TestRun,
  THREAD,
  type Unloadable,
} from "./task.ts";

export { LoadError } from "./failure.ts";
export type { Failed, Files, Outcome } from "./task.ts";

/** After this long without progress, a thread is in an endless loop. Loading may take longer than a step. */
const STALL_MS = { loading: MIN_LOAD_MS, running: 2_500 };
const SLOW_LOAD = "The code at the top of a file does not finish, or the computer is overloaded.";
/** Node.js never frees a module, and each run loads the solution again. So threads are replaced after this many runs. */
const RUNS_PER_POOL = 2_000;
/** The threads that a solution starts end only with their parent. So that is replaced when it has more than these. */
const MAX_STARTED_THREADS = 6;

type Threads = Pool<Task, Outcome | Unloadable>;

/**
 * Runs tests on a solution in parallel, and yields their outcomes in order. An endless loop is the last outcome.
 * @throws LoadError
 * @throws an AbortError if the signal is aborted.
 */
export async function* runAll(hrefs: Files, runs: readonly TestRun[], threads: number, signal: AbortSignal) {
  const queue = [...runs];
  while (queue.length > 0) {
    const pool: Threads = startPool("tools/lab/grader/worker", Math.min(threads, queue.length), 64);
    const pending: Promise<Outcome>[] = [];
    let runsLeft = RUNS_PER_POOL;
    const begin = () => {
      const run = runsLeft-- > 0 ? queue.shift() : undefined;
      if (run === undefined) return;
      const outcome = runOne(pool, hrefs, run, signal);
      pending.push(outcome);
      outcome.then(
        (one) => {
          if (isEndless(one) || (one.startedThreads ?? 0) > MAX_STARTED_THREADS) runsLeft = 0;
          begin();
        },
        () => (runsLeft = 0),
      );
    };
    try {
      for (let thread = 0; thread < threads; thread++) begin();
      for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
        const outcome = await next;
        yield outcome;
        if (isEndless(outcome)) return;
      }
    } finally {
      runsLeft = 0;
      await pool.destroy();
    }
  }
}

/** Whether the solution was in an endless loop. */
export function isEndless(outcome: Outcome): boolean {
  return "error" in outcome && outcome.error.isEndless;
}

/** A thread in an endless loop is terminated. The run is then repeated up to that point, to learn its events. */
async function runOne(pool: Threads, hrefs: Files, run: TestRun, signal: AbortSignal): Promise<Outcome> {
  const pulse = new Int32Array(new SharedArrayBuffer(4 * Int32Array.BYTES_PER_ELEMENT));
  const channel = new BroadcastChannel(randomUUID());
  const sent = once(channel, "message").then(([event]): Outcome => event.data);
  try {
    const result = await pool.run({ ...run, hrefs, pulse, channel: channel.name }, signal, {
      thread: () => Atomics.load(pulse, THREAD),
      progress: () => `${Atomics.load(pulse, ENTRIES)} ${Atomics.load(pulse, MICROTASKS)}`,
      limitMs: () => STALL_MS[Atomics.load(pulse, LOADING) === 0 ? "running" : "loading"],
    });
    if ("unloadable" in result) throw new LoadError(result.unloadable, result.file);
    return result;
  } catch (error) {
    if (Atomics.load(pulse, THREAD) === EXITING) return await sent;
    const isStalled = Object(error).name === "AbortError" || Object(error).code === "ERR_WORKER_OUT_OF_MEMORY";
    if (signal.aborted || !isStalled) throw error;
  } finally {
    channel.close();
  }
  const stopAt = Atomics.load(pulse, ENTRIES);
  const loading = Atomics.load(pulse, LOADING);
  if (loading !== 0) throw new LoadError(SLOW_LOAD, loading === LOADS.kv ? "kv" : "raft");
  if (run.stopAt === undefined) return runOne(pool, hrefs, { ...run, stopAt }, signal);
  const message = "The solution is in an endless loop, at a place that differs between runs with the same seed.";
  const error = {
    message,
    rule: undefined,
    peer: undefined,
    isEndless: true,
    file: undefined,
    operations: [],
    timeline: [],
  };
  return { seed: run.seed, events: [], trace: [], verdict: "failed", error };
}
