import { fileURLToPath } from "node:url";
import { Piscina } from "piscina";
import { forgetAbort, whenAborted } from "../base/abort.ts";
import { appFlags, onlyWith } from "../base/app-flags.ts";
import { checkHome, ownModule } from "../home.ts";
import type { LoaderData } from "../machine/typescript.ts";
import { asModule, loaderForThreads } from "./loader.ts";

/** A pool of threads that run tasks. */
export interface Pool<Task, Result> {
  /** @throws the task's error, or an AbortError if the signal is aborted, which terminates the task's thread. */
  run(task: Task, signal: AbortSignal | undefined): Promise<Result>;
  /** Terminates the threads immediately, along with their tasks. */
  destroy(): Promise<void>;
}

/**
 * Starts a pool of threads for computations. They may be killed at any time, so they must not open LMDB.
 * @param module a module path as for `ownModule`. Its default export takes a task and returns the result. Both are
 * cloned.
 * @param youngGenerationMb the size of each thread's young generation, in megabytes.
 * @param flags as for `spawnThread`.
 */
export function startPool<Task, Result>(
  module: string,
  threads: number,
  youngGenerationMb?: number,
  flags: readonly string[] = appFlags().common,
): Pool<Task, Result> {
  checkHome();
  const loader = loaderForThreads();
  const { resourceLimits, ...options } = onlyWith(
    loader === undefined ? flags : [...flags, "--import", asModule(loader).href],
  );
  const pool = new Piscina<Task, Result>({
    filename: fileURLToPath(ownModule(module)),
    minThreads: threads,
    maxThreads: threads,
    workerData: { flotillaLoader: "probe" } satisfies LoaderData,
    ...options,
    resourceLimits: {
      ...resourceLimits,
      ...(youngGenerationMb === undefined ? {} : { maxYoungGenerationSizeMb: youngGenerationMb }),
    },
  });
  return {
    async run(task, signal) {
      // Piscina adds a listener to each task's signal. Many tasks may share one signal, and Node warns about too many
      // listeners.
      const own = new AbortController();
      const abort = () => own.abort(signal?.reason);
      if (signal?.aborted) abort();
      whenAborted(signal, abort);
      try {
        return await pool.run(task, { signal: own.signal });
      } finally {
        forgetAbort(signal, abort);
      }
    },
    destroy: () => pool.destroy(),
  };
}
