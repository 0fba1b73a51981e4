import { register as registerCommonJs } from "tsx/cjs/api";
import { register as registerModules } from "tsx/esm/api";

// Registers tsx's loader. Import this file by its URL only: most threads do not need tsx, and a bundler must not follow
// it to esbuild, which does not work inside a bundle.

/** The loader of this thread. Overlapping imports share it, since hooks can only be removed in reverse order. */
let loader: { readonly hooks: readonly (() => unknown)[]; users: number } | undefined;

/**
 * Registers the hooks for ES modules and for CommonJS, since a module may be either. This must happen before the first
 * import, since Node.js caches a failed one.
 * @returns a function that removes the loader again, unless another caller still needs it.
 */
export function registerTsx(): () => Promise<void> {
  loader ??= { hooks: [registerModules(), registerCommonJs()], users: 0 };
  const current = loader;
  current.users++;
  return async () => {
    if (--current.users > 0) return;
    loader = undefined;
    await Promise.all(current.hooks.toReversed().map((unregister) => unregister()));
  };
}
