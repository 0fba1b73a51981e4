import { createRequire } from "node:module";
import { isAbsolute } from "node:path";
import { pathToFileURL } from "node:url";

// Finds the user's tsx and registers its loader. tsx is not a dependency of flotilla.

/** Whether a flag of Node.js preloads tsx. */
export function isTsxFlag(flag: string): boolean {
  return /\btsx\b/.test(flag);
}

/**
 * The `package.json` of the tsx that is installed beside a module, or else of the one that runs the app.
 * @param flags the app's flags.
 */
export function findTsx(href: string, flags: readonly string[]): string | undefined {
  const preloaded = flags.filter(isTsxFlag).map((flag) => flag.replace(/^--[\w-]+=/, ""));
  for (const near of [href, ...preloaded.filter((path) => path.startsWith("file:") || isAbsolute(path))]) {
    try {
      return createRequire(near).resolve("tsx/package.json");
    } catch {
      // It is not installed there.
    }
  }
  return undefined;
}

type Unregister = () => unknown;

/** The loader of this thread. Overlapping imports share it, since hooks can only be removed in reverse order. */
let loader: { readonly hooks: Promise<readonly Unregister[]>; users: number } | undefined;

/**
 * Registers tsx's loader in this thread. This must happen before the first import, since Node.js caches a failed one.
 * @returns a function that removes the loader again, unless another caller still needs it.
 */
export async function registerTsx(packageFile: string): Promise<() => Promise<void>> {
  loader ??= { hooks: registerHooks(packageFile), users: 0 };
  const current = loader;
  current.users++;
  const hooks = await current.hooks.catch((error: unknown) => {
    loader = undefined;
    throw error;
  });
  return async () => {
    if (--current.users > 0) return;
    loader = undefined;
    await Promise.all(hooks.toReversed().map((unregister) => unregister()));
  };
}

/** Registers the hooks for ES modules and for CommonJS, since a module may be either. */
async function registerHooks(packageFile: string): Promise<readonly Unregister[]> {
  const manifest: { exports: Record<string, { import: { default: string } }> } =
    createRequire(packageFile)(packageFile);
  const hooks: Unregister[] = [];
  for (const half of ["./esm/api", "./cjs/api"]) {
    // `require.resolve` finds only the CommonJS build, which cannot register hooks for ES modules. So this takes the
    // file from the package's exports.
    const entry = manifest.exports[half]?.import.default ?? half;
    const api: { register(): Unregister } = await import(new URL(entry, pathToFileURL(packageFile)).href);
    hooks.push(api.register());
  }
  return hooks;
}
