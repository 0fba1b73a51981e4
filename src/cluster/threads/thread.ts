import { statSync } from "node:fs";
import { type Transferable, Worker, type WorkerOptions } from "node:worker_threads";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { appFlags, onlyWith } from "../../base/system/app-flags.ts";
import { heapLimits } from "../../base/system/memory-limit.ts";
import { enclose, isOwn } from "../../base/system/own-messages.ts";
import { ownModule } from "../../home.ts";
import { OWN_THREAD } from "../../machine/loading/typescript.ts";
import { withCompileCache } from "./compile-cache.ts";
import { runInPool, type ThreadLease } from "./idle-threads.ts";
import { forwardOutput } from "./output.ts";

/** The modules that run as threads, by their paths below `src`. */
export type ThreadModule =
  | "actors/supervision/supervisor-thread"
  | "cluster/directory/disks/disk-set-thread"
  | "cluster/directory/disks/disk-thread"
  | "actors/attach/relay-thread"
  | "actors/peer/peer"
  | "cluster/threads/task-thread"
  | "services/hosts/replica-thread"
  | "services/object/runner/runner-thread";

type SpawnOptions = Omit<WorkerOptions, "env" | "resourceLimits"> & Pick<RunOptions, "imports">;

/** A worker that exchanges only flotilla's own messages with its thread, whose end of the channel is a `Parent`. */
class OwnWorker extends Worker {
  override postMessage(message: unknown, transfer?: readonly Transferable[]): void {
    super.postMessage(enclose(message), transfer);
  }

  override emit(event: string | symbol, ...args: unknown[]): boolean {
    if (event !== "message") return super.emit(event, ...args);
    return isOwn(args[0]) && super.emit(event, args[0].flotilla);
  }
}

/**
 * Starts a module as a thread.
 * @param flags the thread's Node flags. Default: those that apply to every thread, without the app's preloads.
 */
export function spawnThread(
  module: ThreadModule,
  options: SpawnOptions,
  flags: readonly string[] = appFlags().common,
): Worker {
  return forwardOutput(new OwnWorker(ownModule(module), withLimits(module, options, flags)));
}

export interface RunOptions extends Pick<WorkerOptions, "name" | "workerData" | "transferList"> {
  /** The option `reuseThreads`. The thread's module must call `serveRuns`. */
  readonly reuseThreads?: boolean | undefined;
  /** Whether the thread is reused if that option is undefined. Default false. */
  readonly isReusedByDefault?: boolean;
  /** The URL of the state machine or the classes that the thread will import. */
  readonly imports?: string | undefined;
}

/** Like {@link spawnThread}, but with `reuseThreads` it takes an idle thread if one was started in the same way. */
export function startRun(
  module: ThreadModule,
  { isReusedByDefault, reuseThreads = isReusedByDefault, ...options }: RunOptions,
  flags: readonly string[] = appFlags().common,
): ThreadLease {
  if (!reuseThreads) return spawnThread(module, options, flags);
  const all = withLimits(module, options, flags);
  const { resourceLimits } = all;
  const { imports } = options;
  const workerData = { isReusable: true, ...OWN_THREAD };
  // A thread caches its time zone.
  const key = [module, flags, resourceLimits, imports, imports && stampOf(imports), process.env["TZ"]];
  const spawn = () => spawnThread(module, { name: `flotilla ${module}`, workerData, imports }, flags);
  return runInPool(JSON.stringify(key), spawn, all);
}

function withLimits(module: ThreadModule, { imports, ...options }: SpawnOptions, flags: readonly string[]) {
  const limits = heapLimits(youngGenerationMb(module, imports));
  const own = onlyWith(flags);
  return { ...options, ...own, env: withCompileCache(own.env), resourceLimits: { ...limits, ...own.resourceLimits } };
}

/** The exceptions to the size in `heapLimits`. */
function youngGenerationMb(module: ThreadModule, imports: string | undefined): number | undefined {
  // A host's data all survives, so it would only fill a larger one.
  if (module === "services/hosts/replica-thread") return 12;
  // A user's code may keep a large heap, and then loses a fifth of its rate with the usual size.
  return imports === undefined || imports.startsWith(new URL(".", ownModule("home")).href) ? undefined : 48;
}

/** A text that changes when a module's file does, or the TypeScript file that tsx loads in its place. */
function stampOf(href: string): string {
  const files = [href, href.replace(/\.([cm]?)js$/, ".$1ts")].map((url) => unlessThrown(() => statSync(new URL(url))));
  return files.map((stats) => stats && `${stats.ino} ${stats.size} ${stats.ctimeMs}`).join();
}
