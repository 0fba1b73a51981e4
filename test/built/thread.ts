import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import type { Run } from "../../src/threads/idle-threads.ts";
import { type RunOptions, startRun as start, type ThreadModule } from "../../src/threads/thread.ts";
import { compiled } from "./compiled.ts";

const ROOT = new URL("../../", import.meta.url).href;

// Replaces src/threads/thread.ts in tests.

export { spawnThread } from "../../src/threads/thread.ts";

export function startRun(module: ThreadModule, options: RunOptions, flags?: readonly string[]): Run {
  const data =
    module === "actors/supervision/supervisor-thread" ? withQuiescence(options.workerData) : options.workerData;
  const workerData = module === "object/runner/runner-thread" ? withBuiltClasses(data) : withBuiltMachine(data);
  return start(module, { ...options, workerData }, flags);
}

/** With FLOTILLA_TEST_QUIESCE=1 every cluster may sleep, also those of `spawnCluster` and the lab. */
function withQuiescence(data: { readonly settings: object }): unknown {
  const { FLOTILLA_TEST_QUIESCE: isForced } = process.env;
  return isForced === "1" ? { ...data, settings: { ...data.settings, quiesce: true } } : data;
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
