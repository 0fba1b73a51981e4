import { realpathSync } from "node:fs";
import Module from "node:module";
import { sep } from "node:path";
import { fileURLToPath } from "node:url";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { ownModule } from "../../home.ts";
import { hashOfText, readSource, sourceOfModule } from "../release/code-hash.ts";
import { hasModuleHooks } from "./module-hooks.ts";
import { isOwnThread } from "./typescript.ts";

/*
 * Finds the files that a state machine's module loads, by watching Node.js resolve and load them. A module is named by
 * its path, or by its URL if it is no file.
 *
 * Invariant: the result depends on what the module reaches, and not on what else the thread has loaded, or in which order.
 * A module that is cached resolves nothing, so the graph lasts as long as the thread. In the app's thread it lacks the
 * ES modules that the app has imported before.
 */

interface Graph {
  /** What each module has resolved. It need not have loaded that. */
  readonly resolved: Map<string, Set<string>>;
  /** All that any module has resolved. */
  readonly known: Set<string>;
  /** The hash of each module as it was loaded. Undefined for one that does not count. */
  readonly loaded: Map<string, string | undefined>;
  /** What was imported by flotilla's name. The app may link another copy than the one that runs. */
  readonly flotilla: Set<string>;
  /** The result for each URL. It is final, so that what a machine loads later never counts. */
  readonly results: Map<string, readonly string[]>;
}

/** The key of a global, since the first preload and a peer are bundled separately. */
const GRAPH: unique symbol = Symbol.for("flotilla.moduleGraph");

const global: typeof globalThis & { [GRAPH]?: Graph } = globalThis;
global[GRAPH] ??= { resolved: new Map(), known: new Set(), loaded: new Map(), flotilla: new Set(), results: new Map() };
const graph = global[GRAPH];

/** The app's tests may replace it. */
const { nextTick } = process;

/** Whether a specifier names flotilla or one of its entry points. */
export function isFlotillaSpecifier(specifier: string): boolean {
  return /^flotilla(\/|$)/.test(specifier);
}

/**
 * Adds what this thread loads to the graph, until the returned function is called. Hooks that are registered later may
 * hide modules. A thread without hooks adds nothing.
 */
export function watchModules(onResolved?: (specifier: string, module: string, parent: string) => void): () => void {
  if (!hasModuleHooks()) return () => {};
  const home = homeFolder();
  const hooks = Module.registerHooks({
    resolve(specifier, context, next) {
      const result = next(specifier, context);
      const [module, parent] = [nameOf(result.url), nameOf(context.parentURL ?? "")];
      if (isFlotillaSpecifier(specifier)) graph.flotilla.add(module);
      onResolved?.(specifier, module, parent);
      graph.resolved.getOrInsertComputed(parent, () => new Set()).add(module);
      graph.known.add(module);
      return result;
    },
    load(url, context, next) {
      const result = next(url, context);
      if (url.startsWith("file:")) graph.loaded.set(nameOf(url), hashOfFile(nameOf(url), home));
      return result;
    },
  });
  return () => hooks.deregister();
}

/** Runs `load`, which imports the module at `href`, and notes the result of {@link importsOf}. */
export async function notingImports<Loaded>(href: string, load: () => Promise<Loaded>): Promise<Loaded> {
  if (graph.results.has(href) || href.startsWith(homeUrl().href)) return load();
  const roots = new Set<string>();
  const stop = watchModules((specifier, module, parent) => {
    // `createRequire` takes any path as the parent. Only in flotilla's threads is the caller surely the machine.
    const isOrphan = isOwnThread && roots.size > 0 && !graph.known.has(parent);
    if (specifier === href) roots.add(module);
    else if (isOrphan) roots.add(parent);
  });
  try {
    const loaded = await load();
    // An import that the module has begun, but not awaited, would otherwise count in part.
    await new Promise((resolve) => nextTick(resolve));
    graph.results.getOrInsertComputed(href, () => hashesFrom(roots, hashOfText(sourceOfModule(href))));
    return loaded;
  } finally {
    stop();
  }
}

/**
 * The `hashOfText` of each file that a module has loaded, directly or not, in any order. Files in `node_modules` and
 * flotilla's own are left out. So is the module's `sourceOfModule`, but not the file that a loader has found for a folder.
 */
export function importsOf(href: string): readonly string[] {
  return graph.results.get(href) ?? [];
}

function hashesFrom(roots: ReadonlySet<string>, source: string): string[] {
  const home = homeFolder();
  const { cache } = Module.createRequire(ownModule("home"));
  const reached = new Set(roots);
  const hashes: string[] = [];
  // The loop also visits the modules that it adds.
  for (const module of reached) {
    if (module.startsWith(home) || graph.flotilla.has(module)) continue;
    // No hook sees tsx load CommonJS, nor a `require` that another file in the same folder has made before.
    const required = cache[module];
    if (required !== undefined) graph.loaded.getOrInsertComputed(module, () => hashOfFile(module, home));
    for (const { filename } of required?.children ?? []) reached.add(filename);
    for (const other of graph.resolved.get(module) ?? []) reached.add(other);
    const hash = graph.loaded.get(module);
    if (hash !== undefined && !(roots.has(module) && hash === source)) hashes.push(hash);
  }
  return hashes;
}

/** Undefined for a file that does not count, or that only a loader knows. */
function hashOfFile(path: string, home: string): string | undefined {
  const real = unlessThrown(() => realpathSync.native(path));
  if (real === undefined || real.startsWith(home) || real.split(sep).includes("node_modules")) return undefined;
  return hashOfText(readSource(real));
}

/** Loaders add queries to URLs, which the path drops. */
function nameOf(url: string): string {
  return url.startsWith("file:") ? fileURLToPath(url) : url;
}

/** The folder of flotilla's own modules. */
export function homeUrl(): URL {
  return new URL("./", ownModule("home"));
}

function homeFolder(): string {
  return fileURLToPath(homeUrl());
}
