import type { MessagePort } from "node:worker_threads";
import { spawnThread } from "./thread.ts";

/** One end of a `MessageChannel`. */
export type Port = MessagePort;

/** The `workerData` of a task's thread. */
export interface TaskData {
  /** The path of the module below the source folder, without its extension. */
  readonly module: string;
  readonly data: unknown;
}

/**
 * Runs a function in a dedicated thread. The thread exits when the function returns and is never killed, so the
 * function may open LMDB.
 * @param module the path of a module below the source folder, without its extension. Its default export takes `data`.
 * @param transfer the ports in `data`.
 * @returns the function's result. Data and result are cloned.
 * @throws the function's error.
 */
export function runTask<Result>(module: string, data: unknown, transfer: readonly Port[] = []): Promise<Result> {
  const worker = spawnThread("cluster/threads/task-thread", {
    name: `flotilla ${module}`,
    workerData: { module, data } satisfies TaskData,
    transferList: [...transfer],
  });
  return new Promise((resolve, reject) => {
    let settle = (code: number) => reject(new Error(`the thread of ${module} ended with exit code ${code}`));
    worker.once("message", (result: Result) => {
      settle = () => resolve(result);
    });
    worker.once("error", reject);
    worker.once("exit", (code) => settle(code));
  });
}
