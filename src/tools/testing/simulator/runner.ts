import { isMainThread } from "node:worker_threads";
import { fromErrorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { appFlags } from "../../../base/system/app-flags.ts";
import { describeCall, describeOverrun, MIN_LOAD_MS } from "../../../cluster/threads/machine-calls.ts";
import type { Pool } from "../../../cluster/threads/pool.ts";
import { emptyResult } from "./call-counts.ts";
import { Field, Pulse } from "./pulse.ts";
import type { Simulated } from "./run.ts";
import type { Run, RunOutput, Setup, Task, TaskResult } from "./worker.ts";

/** Each thread's young generation; Node's default is 48. Nearly all objects of a simulation are short-lived. */
const YOUNG_GENERATION_MB = 192;

type Threads = Pool<Task, TaskResult>;

/** Executes the runs of one simulation on a pool, or in this thread if `threads` is 0. */
export function createRunner(setup: Setup, threads: number, signal?: AbortSignal) {
  let simulated: Simulated | undefined;
  /** The second pool runs the app's preloads, and starts only if the module needs them. */
  const pools: Threads[] = [];
  let isDestroyed = false;
  async function runHere(run: Run): Promise<RunOutput> {
    signal?.throwIfAborted();
    const { loadSimulated, execute } = await import("./worker.ts");
    simulated ??= await loadSimulated(setup.machine, undefined, setup.from);
    return execute(setup, simulated, run);
  }
  async function runInPool(run: Run, at = pools.length > 1 ? 1 : 0): Promise<RunOutput> {
    const { startPool } = await import("../../../cluster/threads/pool.ts");
    const { flagsWithPreloads } = await import("../../../cluster/threads/preloads.ts");
    if (isDestroyed) throw new RaftError("ERR_STOPPED", "the simulation has ended");
    const { common, preloads } = appFlags();
    const flags = at === 0 ? common : flagsWithPreloads(preloads);
    const pool = pools[at] ?? startPool("tools/testing/simulator/worker", threads, YOUNG_GENERATION_MB, flags);
    pools[at] = pool;
    const output = await runWatched(pool, { setup, run, leftOut: at === 0 ? preloads : [] }, signal);
    if (output !== undefined && "unloadable" in output) throw fromErrorData(output.unloadable);
    return output ?? runInPool(run, 1);
  }
  async function destroy(): Promise<void> {
    isDestroyed = true;
    await Promise.all(pools.map((pool) => pool.destroy()));
  }
  return { run: threads === 0 ? runHere : runInPool, destroy };
}

/** Runs a task. If its thread hangs or exits, the result has that as its violation, and the pool replaces the thread. */
async function runWatched(pool: Threads, task: Omit<Task, "pulse">, signal: AbortSignal | undefined) {
  const { stuckMs = 10_000, machine, from } = task.setup;
  const pulse = new Pulse();
  const { state } = pulse;
  state[Field.stopAt] = task.run.stopAt ?? 0;
  pulse.enter("load", 0);
  const limitMs = () => (pulse.current.call === "load" ? Math.max(stuckMs, MIN_LOAD_MS) : stuckMs);
  try {
    return await pool.run({ ...task, pulse: state.buffer }, signal, {
      thread: () => (stuckMs === 0 ? 0 : (state[Field.thread] ?? 0)),
      progress: () => `${state[Field.steps]} ${pulse.count}`,
      limitMs,
      // Node.js may fail to terminate a loop of promises after asking its inspector, so ask only if that is open.
      mayBePaused: async () =>
        !isMainThread || (process.features.inspector && !!(await import("node:inspector")).url()),
    });
  } catch (error) {
    signal?.throwIfAborted();
    const { name, code } = Object(error);
    const isStuck = name === "AbortError";
    const exitCode = /^worker exited with code: (.+)/.exec(messageOf(error))?.[1];
    if (!isStuck && exitCode === undefined && code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
    const { current } = pulse;
    const where = current.call === "none" ? "in the module's code" : `while ${describeCall(current)}`;
    const message = isStuck
      ? `the thread was stuck for ${stuckMs} ms ${where}. Look for an endless loop or a full heap, or raise stuckMs (--stuck)`
      : `the thread ${exitCode === undefined ? "ran out of memory" : `exited with code ${exitCode}`} ${where}`;
    if (current.call === "load") {
      const modules = [from?.module, from?.commands, machine.module, machine.commands].filter(Boolean);
      const problem = isStuck ? `loading ${describeOverrun(current, stuckMs)}` : message;
      throw new RaftError("ERR_MACHINE_MODULE", `${[...new Set(modules)].join(" or ")}: ${problem}`);
    }
    const check = exitCode === undefined ? "every call returns" : "no crash of the code";
    const violation = { check, message, atMs: state[Field.time] ?? 0 } as const;
    const fatalStep = state[Field.steps] ?? 0;
    return { result: { ...emptyResult(task.run.seed), seconds: violation.atMs / 1_000, violation, fatalStep } };
  }
}
