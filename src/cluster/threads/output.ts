import type { Worker } from "node:worker_threads";
import { withTimeout } from "../../base/time/with-timeout.ts";
import { nextIteration } from "../../timers.ts";

// A thread's console output passes through each of its ancestors. Node.js keeps it in the thread until the parent asks
// for more, and drops it if the thread is terminated first.

/** How long a thread waits for its parent to take its output, in milliseconds. */
const FLUSH_MS = 3_000;

/**
 * Passes a child's output on to this thread's, without backpressure, so that {@link flushOutput} never waits for the
 * reader of the process's output. `console` ignores backpressure, so this only changes where the backlog is kept.
 */
export function forwardOutput(child: Worker): Worker {
  for (const name of ["stdout", "stderr"] as const) {
    child[name].unpipe(process[name]);
    child[name].on("data", (chunk: Buffer) => process[name].write(chunk)).resume();
  }
  return child;
}

/** Resolves when the parent has this thread's output, and that of its exited children. Never rejects. */
export async function flushOutput(): Promise<void> {
  await nextIteration();
  const pending = [process.stdout, process.stderr].filter((stream) => stream.writableLength > 0);
  await withTimeout(
    Promise.all(pending.map((stream) => new Promise((resolve) => stream.write("", resolve)))),
    FLUSH_MS,
  );
}
