import Module from "node:module";
import { register as registerCommonJs } from "tsx/cjs/api";
import { register as registerModules } from "tsx/esm/api";
import { virtualHosts } from "../../base/system/virtual-hosts.ts";
import { pauseCommand } from "../clock/command-clock.ts";

// Registers tsx's loader. Import this file by its URL only: most threads do not need tsx, and a bundler must not follow
// it to esbuild, which does not work inside a bundle.
//
// tsx must compile with the real clock. It dates the entries of its cache, and deletes those that have the fixed time
// that a module sees while it loads. Each thread would then run esbuild for each file, at each start. It must have real random
// numbers too: it draws some when it misses its cache, so a seed would give another run the second time.

type CommonJsModule = { _compile(...args: unknown[]): unknown };
type Handler = (module: CommonJsModule, file: string) => unknown;

/** The handlers for CommonJS that tsx replaces. That of `.js` also gets unknown extensions, such as `.cts`. */
const EXTENSIONS = [".js", ".jsx", ".mjs", ".ts", ".tsx"] as const;

/** The part of `node:module` in which tsx installs itself for CommonJS. */
const node = Module as unknown as {
  readonly _extensions: Record<(typeof EXTENSIONS)[number], Handler>;
};

/** The loader of this thread. Overlapping imports share it, since hooks can only be removed in reverse order. */
let loader: { readonly hooks: readonly (() => unknown)[]; users: number } | undefined;

/**
 * Registers the hooks for ES modules and for CommonJS, since a module may be either. This must happen before the first
 * import, since Node.js caches a failed one.
 * @returns a function that removes the loader again, unless another caller still needs it.
 */
export function registerTsx(): () => Promise<void> {
  loader ??= {
    hooks: [registerModules(), loadWithRealClock(), registerOverAppHandlers(), ...EXTENSIONS.map(compileWithRealClock)],
    users: 0,
  };
  const current = loader;
  current.users++;
  return async () => {
    if (--current.users > 0) return;
    loader = undefined;
    await Promise.all(current.hooks.toReversed().map((unregister) => unregister()));
  };
}

/** tsx deletes its handlers for CommonJS when it is removed, even those that have replaced the app's. This restores them. */
function registerOverAppHandlers(): () => void {
  const handlers = Object.entries(Object.getOwnPropertyDescriptors(node._extensions));
  const unregister = registerCommonJs();
  return () => {
    unregister();
    const deleted = handlers.filter(([extension]) => !Object.hasOwn(node._extensions, extension));
    Object.defineProperties(node._extensions, Object.fromEntries(deleted));
  };
}

/** Gives the running code real clocks and random numbers until the returned function is called. */
function useRealClock(): () => void {
  const resumeCommand = pauseCommand();
  const host = virtualHosts.getStore();
  virtualHosts.enterWith(undefined);
  return () => {
    virtualHosts.enterWith(host);
    resumeCommand();
  };
}

/** The hook that is registered last runs first, so this one encloses tsx's. */
function loadWithRealClock(): () => void {
  const hooks = Module.registerHooks({
    load(url, context, next) {
      const resume = useRealClock();
      try {
        return next(url, context);
      } finally {
        resume();
      }
    },
  });
  return () => hooks.deregister();
}

/** tsx's handler also runs the module, by calling `_compile`. The real clock must end there. */
function compileWithRealClock(extension: (typeof EXTENSIONS)[number]): () => void {
  const handler = node._extensions[extension];
  const wrapper: Handler = (module, file) => {
    const resume = useRealClock();
    const run = module._compile;
    module._compile = (...args) => {
      resume();
      return run.apply(module, args);
    };
    try {
      return handler(module, file);
    } finally {
      module._compile = run;
      resume();
    }
  };
  node._extensions[extension] = wrapper;
  return () => {
    // A handler that the loaded module has installed belongs to the app.
    if (node._extensions[extension] === wrapper) node._extensions[extension] = handler;
  };
}
