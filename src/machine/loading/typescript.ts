import { existsSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { describeThrown } from "../../base/errors/thrown.ts";
import { appFlags } from "../../base/system/app-flags.ts";
import { ownModule } from "../../home.ts";
import { hasModuleHooks } from "./module-hooks.ts";

// tsx loads a module of the user if that is TypeScript or the app runs under tsx. The choice does not depend on what
// Node.js could load by itself, so a state machine means the same on each version of Node.js.

/** The part of `workerData` that marks a thread as flotilla's. */
export const OWN_THREAD = { isFlotillaThread: true } as const;

/** Whether flotilla has started this thread. */
export const isOwnThread: boolean =
  (workerData as Partial<typeof OWN_THREAD> | null | undefined)?.isFlotillaThread === true;

/**
 * Runs `load`, which imports the module at `href`, with tsx's loader if the module needs it.
 * @param leftOut the app's flags whose preloads did not run in this thread.
 */
export async function withLoader<T>(href: string, leftOut: readonly string[], load: () => Promise<T>): Promise<T> {
  if (!needsTsx(href, leftOut)) return load();
  const { registerTsx } = await importTsx();
  const unregister = registerTsx();
  try {
    return await load();
  } finally {
    // The loader changes how all imports of a thread resolve, so it stays only in flotilla's threads.
    if (!isOwnThread) await unregister();
  }
}

async function importTsx(): Promise<typeof import("./tsx.ts")> {
  // Otherwise esbuild keeps a child process, which becomes a zombie when this thread ends. The thread has its own `env`.
  if (isOwnThread) process.env["ESBUILD_WORKER_THREADS"] = "0";
  try {
    return await import(/* @vite-ignore */ ownModule("machine/loading/tsx").href);
  } finally {
    // An esbuild that a preload has imported earlier starts a thread, which would inherit the variable and never answer.
    if (isOwnThread) delete process.env["ESBUILD_WORKER_THREADS"];
  }
}

/** The codes with which Node.js refuses TypeScript, or does not find `cart.ts` for `cart.js`. */
const OF_TYPESCRIPT = /^ERR_(UNKNOWN_FILE_EXTENSION|MODULE_NOT_FOUND|UNSUPPORTED_(TYPESCRIPT|NODE_MODULES_TYPE))/;

/** Whether a module that Node.js has loaded without tsx may have failed because it imports TypeScript. */
export function mayImportTypeScript(href: string, leftOut: readonly string[], thrown: unknown): boolean {
  const { code } = describeThrown(thrown);
  if (needsTsx(href, leftOut) || !OF_TYPESCRIPT.test(String(code))) return false;
  const missing = String((thrown as { url?: unknown }).url);
  return code !== "ERR_MODULE_NOT_FOUND" || withSource(missing) !== missing;
}

function needsTsx(href: string, leftOut: readonly string[]): boolean {
  // Bun and Jest have loaders of their own.
  if (process.versions["bun"] !== undefined || !hasModuleHooks()) return false;
  // The built-in machines need no loader.
  if (href.startsWith(new URL(".", ownModule("home")).href)) return false;
  const isUnderTsx = [...leftOut, ...appFlags().preloads].some((flag) => /\btsx\b/.test(flag));
  return isUnderTsx || /\.[cm]?tsx?$/.test(new URL(withSource(href)).pathname);
}

/** The URL of a module, or that of its TypeScript source if only that exists: tsx loads `cart.ts` for `cart.js` or `cart`. */
export function withSource(href: string): string {
  if (!href.startsWith("file:") || existsSync(new URL(href))) return href;
  const source = href.replace(/(?:\.([cm]?)js)?$/, ".$1ts");
  return [source, `${source}x`].find((candidate) => existsSync(new URL(candidate))) ?? href;
}
