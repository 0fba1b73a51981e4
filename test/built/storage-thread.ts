import { Worker } from "node:worker_threads";
import { compiled } from "./compiled.ts";

/** Replaces test/storage/fixtures/thread.ts in tests. */
export function startThread(name: string, workerData: unknown): Worker {
  return new Worker(compiled(`test/storage/fixtures/${name}.ts`), { workerData });
}
