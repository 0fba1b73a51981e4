import { Worker, type WorkerOptions } from "node:worker_threads";
import { ownModule } from "../../home.ts";
import { appFlags, onlyWith } from "./app-flags.ts";
import { bundledPeer, joined } from "./bundled.ts";
import { asModule, loaderForThreads } from "./loader.ts";

/**
 * Starts a module of `src/actors` as a thread. In the built package this is the `.js` file, or the one that it was joined into. Under tsx
 * and vitest it is the `.ts` file, and the thread registers tsx first.
 * @param flags the flags of Node for the thread. Default: those that apply to every thread, without the app's preloads.
 */
export function spawnThread(
  module:
    | "supervision/supervisor-thread"
    | "peer/peer"
    | "threads/task-thread"
    | "hosts/replica-thread"
    | "object/runner/runner-thread",
  options: WorkerOptions,
  flags: readonly string[] = appFlags().common,
): Worker {
  const path = /^(hosts|object)\//.test(module) ? module : `actors/${module}`;
  const peer = module === "peer/peer" ? bundledPeer(options.workerData) : undefined;
  const url = (module === "peer/peer" ? peer?.url : joined(path)) ?? ownModule(path);
  const loader = loaderForThreads();
  const program = loader === undefined ? url : asModule(`${loader} await import(${JSON.stringify(url.href)});`);
  return new Worker(program, { ...options, workerData: peer?.data ?? options.workerData, ...onlyWith(flags) });
}
