import { fileURLToPath } from "node:url";
import { Piscina } from "piscina";
import { appFlags, onlyWith } from "../../base/system/app-flags.ts";
import { heapLimits } from "../../base/system/memory-limit.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { checkHome, ownModule } from "../../home.ts";
import { OWN_THREAD } from "../../machine/loading/typescript.ts";
import { delay } from "../../timers.ts";
import { withCompileCache } from "./compile-cache.ts";
import { isPausedInDebugger } from "./debugger.ts";

const POLL_MS = 100;

/** Reads the progress that a task publishes in shared memory. */
interface TaskWatch {
  /** The id of the task's thread, or 0 while the task may take any time. */
  thread(): number;
  /** A value that changes whenever the task makes progress. */
  progress(): string;
  /** After this long without progress, the task has stalled. */
  limitMs(): number;
  /** Whether to ask if a stalled thread waits in a debugger. Default: true. */
  mayBePaused?(): Promise<boolean>;
}

/** A pool of threads that run tasks. */
export interface Pool<Task, Result> {
  /** @throws the task's error, or an AbortError if it stalls or the signal is aborted, which terminates its thread. */
  run(task: Task, signal: AbortSignal | undefined, watch?: TaskWatch): Promise<Result>;
  /** Terminates the threads immediately, along with their tasks. */
  destroy(): Promise<void>;
}

/**
 * Starts a pool of threads for computations. They may be killed at any time, so they must not open LMDB.
 * @param module a module path as for `ownModule`. Its default export takes a task and returns the result. Both are
 * cloned.
 * @param youngGenerationMb the size of each thread's young generation, in megabytes, unless memory is limited.
 * @param flags as for `spawnThread`.
 */
export function startPool<Task, Result>(
  module: string,
  threads: number,
  youngGenerationMb?: number,
  flags: readonly string[] = appFlags().common,
): Pool<Task, Result> {
  checkHome();
  const { resourceLimits, ...options } = onlyWith(flags);
  const pool = new Piscina<Task, Result>({
    filename: fileURLToPath(ownModule(module)),
    minThreads: threads,
    maxThreads: threads,
    workerData: OWN_THREAD,
    ...options,
    env: withCompileCache(options.env),
    resourceLimits: { ...heapLimits(youngGenerationMb), ...resourceLimits },
  });
  let hasAborted = false;
  pool.on("error", (error) => {
    // A thread with a full heap stalls first, and may die of it while it is being terminated.
    if (!hasAborted || error.code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
  });
  return {
    async run(task, signal, watch) {
      // Piscina adds a listener to each task's signal. Many tasks may share one signal, and Node warns about too many
      // listeners.
      const own = new AbortController();
      const abort = () => own.abort(signal?.reason);
      if (signal?.aborted) abort();
      whenAborted(signal, abort);
      const settled = new AbortController();
      if (watch !== undefined) untilStalled(watch, settled.signal).then(abort, () => {});
      try {
        return await pool.run(task, { signal: own.signal });
      } finally {
        hasAborted ||= own.signal.aborted;
        settled.abort();
        forgetAbort(signal, abort);
      }
    },
    destroy: () => pool.destroy(),
  };
}

/** Counts polls instead of time, so that a suspended process does not seem stalled. */
async function untilStalled(watch: TaskWatch, signal: AbortSignal): Promise<void> {
  for (let polls = 0, seen = ""; ;) {
    await delay(POLL_MS, undefined, { signal });
    const thread = watch.thread();
    const progress = watch.progress();
    polls = thread === 0 || progress !== seen ? 0 : polls + 1;
    seen = progress;
    if (polls === 0 || polls * POLL_MS < watch.limitMs()) continue;
    const isPaused = (await watch.mayBePaused?.()) !== false && (await isPausedInDebugger(thread));
    if (!isPaused && watch.progress() === seen) return signal.throwIfAborted();
    polls = 0;
  }
}
