import { forgetAbort, whenAborted } from "../../../base/abort.ts";
import { Control } from "../../../threads/control.ts";
import { runTask } from "../../../threads/task.ts";
import type { RunContext } from "../harness/bench.ts";
import { Latencies } from "../harness/latencies.ts";
import type { LoadSample } from "../harness/load.ts";
import type { LoopTimes } from "../harness/loops.ts";
import type { LoadApi } from "./load-task.ts";
import type { PutLoad } from "./put-load.ts";

/**
 * A dedicated thread for the clients of a load and the supervisor that they call. Nothing else adds to the latencies,
 * and the thread's CPU time is that of the clients.
 */
export interface LoadThread extends AsyncDisposable {
  /** Starts a cluster, runs a load on it in a closed loop, and stops it. */
  run(context: RunContext, load: PutLoad, times: LoopTimes): Promise<LoadSample>;
}

/**
 * Starts the thread. It is reused for all runs, so that its code stays optimized. It is not pooled, since pools
 * terminate their threads, and a thread with a supervisor must exit by itself.
 */
export function startLoadThread(): LoadThread {
  const { port1, port2 } = new MessageChannel();
  const ended = runTask<void>("cli/bench/throughput/load-task", port2, [port2]);
  // Disposal reports the thread's error.
  ended.catch(() => {});
  const control = new Control<LoadApi>(port1);
  const abort = () => void control.call("abort").catch(() => {});
  return {
    async run({ folder, signal }, load, times) {
      signal.throwIfAborted();
      whenAborted(signal, abort);
      const { histogram, ...sample } = await control.call("run", folder, load, times).finally(() => {
        forgetAbort(signal, abort);
        signal.throwIfAborted();
      });
      return { ...sample, latencies: Latencies.of(histogram) };
    },
    [Symbol.asyncDispose]() {
      control.close();
      return ended;
    },
  };
}
