import { createHook } from "node:async_hooks";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { clearTimeout, delay, nextIteration, setTimeout } from "../../timers.ts";
import { flushOutput } from "./output.ts";
import { Parent } from "./parent.ts";

// A run is what a thread does for one cluster. Usually a thread has one run, and is then terminated. A reusable thread
// has one after another; this is its side of the protocol, and idle-threads.ts is the parent's.
//
// Invariant: a thread becomes idle only if it has no timer, handle or request left, and is terminated otherwise. So a
// forgotten timer costs speed, but cannot act in a later cluster. That check sees neither file descriptors nor
// variables. A run must close the former, and set any variable of a module that describes its cluster.

/** How long a thread waits for its next run. */
const IDLE_MS = 5_000;
/**
 * How many runs a thread serves. V8 does not count shared memory, so that of earlier runs can wait long for a garbage
 * collection: a gigabyte after 100 clusters.
 */
const MAX_RUNS = 50;
/** How many milliseconds the handles and requests of a run get to finish closing. */
const CLOSING_MS = 25;

/** Begins a run in a reusable thread. The run ends when the parent closes `port`. */
export interface RunRequest {
  readonly data: unknown;
  readonly port: MessagePort;
  readonly env: NodeJS.ProcessEnv;
}

/** The answer to the end of a run is `clean` or `unclean`. `expired` follows `clean` if no run begins in time. */
export type RunReport = "clean" | "unclean" | "expired";

/** Closes what a run has opened. @returns whether the run had stopped in order. */
export type EndRun = () => boolean;

/**
 * Serves the runs of this thread.
 * @param begin receives what would be `workerData` in a new thread, and the channel to the parent.
 */
export function serveRuns<Data>(begin: (data: Data, parent: Parent) => EndRun): void {
  const threadPort = parentPort;
  if (threadPort === null) return;
  const parent = new Parent(threadPort);
  if (workerData.isReusable !== true) return void begin(workerData, parent);
  const report = (message: RunReport) => parent.send(message);
  const resources = trackResources();
  let runs = 0;
  let expiry: NodeJS.Timeout | undefined;
  parent.listen(({ data, port, env }: RunRequest) => {
    clearTimeout(expiry);
    replaceEnvironment(env);
    const end = begin(data as Data, new Parent(port));
    port.once("close", async () => {
      // An unreferenced port does not count as an active resource.
      threadPort.unref();
      const isClean = end() && ++runs < MAX_RUNS && (await isDrained(resources));
      threadPort.ref();
      report(isClean ? "clean" : "unclean");
      expiry = setTimeout(() => report("expired"), IDLE_MS);
    });
  });
}

function replaceEnvironment(env: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(process.env)) if (!(name in env)) delete process.env[name];
  Object.assign(process.env, env);
}

/** While they are unreferenced, these belong to the thread and not to a run: its module loader, and its idle threads. */
const OF_THREAD: ReadonlySet<string> = new Set(["MESSAGEPORT", "WORKER", "PIPEWRAP"]);

/** The ids of this thread's timers and handles. Unlike `getActiveResourcesInfo`, it includes unreferenced ones. */
function trackResources(): ReadonlySet<number> {
  const ids = new Set<number>();
  createHook({
    init(id, type, _trigger, resource) {
      if ("hasRef" in resource && type !== "Immediate" && !OF_THREAD.has(type)) ids.add(id);
    },
    destroy: (id) => void ids.delete(id),
    // Otherwise every `await` of a run would call the hook.
    trackPromises: false,
  }).enable();
  return ids;
}

/** Whether nothing is left that could run code in this thread: no timer, socket, port, request or pending output. */
async function isDrained(resources: ReadonlySet<number>): Promise<boolean> {
  await flushOutput();
  for (let waitedMs = 0; waitedMs < CLOSING_MS; waitedMs++) {
    // Node.js closes handles at the end of one iteration, and reports that in the next.
    await nextIteration();
    await nextIteration();
    if (resources.size === 0 && process.getActiveResourcesInfo().length === 0) return true;
    await delay(1);
  }
  return false;
}
