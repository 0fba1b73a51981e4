import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { beforeAll, inject } from "vitest";
import type { ThreadLease } from "../../src/cluster/threads/idle-threads.ts";
import { type RunOptions, startRun as start, type ThreadModule } from "../../src/cluster/threads/thread.ts";
import { compiled } from "./compiled.ts";

const ROOT = new URL("../../", import.meta.url).href;

// Replaces src/cluster/threads/thread.ts in tests.

export { spawnThread } from "../../src/cluster/threads/thread.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The default of `reuseThreads` for the clusters of this project's tests. */
    readonly reuseThreads?: boolean;
  }
}

/** What the running file or suite has chosen instead of its project's default. */
let chosenReuse: boolean | undefined;

/** Makes `reuseThreads` false by default, as it is for users, for the file or suite that calls this. */
export function useNewThreads(): void {
  chooseReuse(false);
}

/** Makes `reuseThreads` true by default, for a file that has its own process but does not observe threads. */
export function useReusedThreads(): void {
  chooseReuse(true);
}

function chooseReuse(reuseThreads: boolean): void {
  beforeAll(() => {
    chosenReuse = reuseThreads;
    return () => {
      chosenReuse = undefined;
    };
  });
}

export function startRun(module: ThreadModule, options: RunOptions, flags?: readonly string[]): ThreadLease {
  const { workerData: data, reuseThreads = chosenReuse ?? inject("reuseThreads") } = options;
  if (module === "services/object/runner/runner-thread") {
    return start(module, { ...options, reuseThreads, workerData: withBuiltClasses(data) }, flags);
  }
  if (module === "actors/supervision/supervisor-thread") {
    const workerData = withBuiltMachine({ ...data, settings: { ...withQuiescence(data.settings), reuseThreads } });
    return start(module, { ...options, reuseThreads, workerData }, flags);
  }
  return start(module, { ...options, workerData: withBuiltMachine(data) }, flags);
}

/** With FLOTILLA_TEST_QUIESCE=1 every cluster may sleep, also those of `spawnCluster` and the lab. */
function withQuiescence(settings: object): object {
  const { FLOTILLA_TEST_QUIESCE: isForced } = process.env;
  return isForced === "1" ? { ...settings, quiesce: true } : settings;
}

/** Replaces a state machine or a replicated class of the tests by its compiled module, so that the threads need not load tsx. */
function withBuiltMachine(data: {
  readonly settings?: { readonly machine: { readonly module: string | undefined; readonly options?: unknown } };
}): unknown {
  const machine = data.settings?.machine;
  if (machine?.module === undefined) return data;
  const { module, options } = machine;
  const built = { ...machine, module: builtOf(module) };
  if (isObjectSpec(options)) built.options = { ...options, class: builtOf(options.class) };
  return { ...data, settings: { ...data.settings, machine: built } };
}

/** Does the same for the module of classes that an object's thread runs. */
function withBuiltClasses(data: { readonly module: string }): unknown {
  return { ...data, module: builtOf(data.module) };
}

function isObjectSpec(options: unknown): options is { readonly class: string } {
  return typeof options === "object" && options !== null && "class" in options && typeof options.class === "string";
}

/** The URL of the compiled version of one of this repository's modules, or `href` if there is none. */
function builtOf(href: string): string {
  if (!href.startsWith(ROOT) || !href.endsWith(".ts")) return href;
  const built = compiled(href.slice(ROOT.length));
  return existsSync(built) ? pathToFileURL(built).href : href;
}
