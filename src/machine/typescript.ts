import { existsSync } from "node:fs";
import { Worker, workerData } from "node:worker_threads";
import { appFlags, onlyWith } from "../base/app-flags.ts";
import { describeThrown, isError, isInstance } from "../base/thrown.ts";
import { findTsx, isTsxFlag } from "./tsx.ts";

// Decides whether Node.js or tsx loads a module of the user. Node.js does if it can, unless the app runs under tsx. It
// caches a failed import, so the attempt that shows that it cannot must be made in another thread than the import.

/** The part of `workerData` that marks a thread as flotilla's. In other threads, tsx's loader must not remain. */
export interface LoaderData {
  /**
   * - `node`: if Node.js cannot load the module, the parent starts a new thread with `tsx`.
   * - `tsx`: Node.js has failed in an earlier thread.
   * - `probe`: no other thread follows, as in the app's threads.
   */
  readonly flotillaLoader: "node" | "tsx" | "probe";
}

/** Undefined in the app's threads. */
export const threadLoader = (workerData as Partial<LoaderData> | null | undefined)?.flotillaLoader;

const TYPESCRIPT = /\.[cm]?tsx?$/;
/** If this file is TypeScript itself, this thread can load TypeScript already. */
const IS_SOURCE = import.meta.url?.endsWith(".ts");

/**
 * The `package.json` of the tsx that must be registered before the module is imported, if any.
 * @param leftOut the app's flags whose preloads did not run in this thread.
 */
export async function tsxFor(href: string, leftOut: readonly string[]): Promise<string | undefined> {
  if (IS_SOURCE) return undefined;
  const find = () => findTsx(href, [...leftOut, ...process.execArgv]);
  if (threadLoader === "tsx") return find();
  const { typescript } = process.features as { typescript?: string | false };
  const isTypeScript = TYPESCRIPT.test(href);
  const isUnderTsx = process.execArgv.some(isTsxFlag);
  // A JavaScript module may import TypeScript. In a thread of Node.js 20, the preload of tsx has no effect.
  if (!typescript) return isTypeScript || isUnderTsx ? find() : undefined;
  if (!isTypeScript || isUnderTsx) return undefined;
  if (leftOut.some(isTsxFlag)) return find();
  const tsx = threadLoader === "node" ? undefined : find();
  return tsx !== undefined && (await failsToLink(href, typescript)) ? tsx : undefined;
}

/**
 * Whether Node.js fails to find, parse or link the module and its static imports. A new thread tries that, and runs
 * none of their code, because its first import throws.
 * @param mode the value of `process.features.typescript`.
 */
async function failsToLink(href: string, mode: string): Promise<boolean> {
  const asModule = (code: string) => `data:text/javascript,${encodeURIComponent(code)}`;
  // Node.js 26 prints a line of its own source if what is thrown is not an error.
  const imports = [asModule("throw new Error('linked')"), href].map((url) => `import ${JSON.stringify(url)};`);
  const flags = [...appFlags().common, `--experimental-${mode}-types`, "--no-warnings"];
  const worker = new Worker(new URL(asModule(imports.join(""))), { ...onlyWith(flags), name: "flotilla probe" });
  let hasFailed = false;
  worker.on("error", (thrown: unknown) => {
    hasFailed = describeThrown(thrown).message !== "linked";
  });
  return new Promise((resolve) => worker.on("exit", () => resolve(hasFailed)));
}

const LOADER_CODES = /^(ERR_)?MODULE_NOT_FOUND$|^ERR_(UNKNOWN_FILE_EXTENSION|UNSUPPORTED_|IMPORT_|REQUIRE_)/;

/** Whether Node.js failed to import a module because of TypeScript that tsx may be able to load. */
export function mayNeedTsx(href: string, thrown: unknown): boolean {
  if (IS_SOURCE || !isError(thrown)) return false;
  const { code, message } = describeThrown(thrown);
  const isOfLoader =
    LOADER_CODES.test(String(code)) || isInstance(thrown, SyntaxError) || message.includes("in ES module scope");
  if (!isOfLoader) return false;
  const { url: missing } = thrown as { url?: unknown };
  if (missing === href) return hasSource(href);
  return TYPESCRIPT.test(href) || /\.[cm]?tsx?\b/.test(`${message} ${thrown.stack}`) || hasSource(String(missing));
}

/** Whether the URL of a missing module, such as `cart.js` or `cart`, stands for a TypeScript file. */
function hasSource(href: string): boolean {
  return typeScriptFileOf(href) !== undefined;
}

/** The URL of the TypeScript file that tsx loads for a missing module, if there is one. */
export function typeScriptFileOf(href: string): string | undefined {
  if (!href.startsWith("file:")) return undefined;
  const source = href.replace(/(?:\.([cm]?)js)?$/, ".$1ts");
  return [source, `${source}x`].find((candidate) => existsSync(new URL(candidate)));
}
