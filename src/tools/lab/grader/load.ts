import Module, { createRequire, type ResolveFnOutput, type ResolveHookContext } from "node:module";
import { isObject } from "../../../base/is-object.ts";
import { withLoader } from "../../../machine/loading/typescript.ts";
import type { SolutionClass } from "../../testing/lab-solution.ts";
import type { SolutionFile } from "./failure.ts";
import type { ServiceClasses } from "./kv/servers.ts";
import { moduleHook } from "./real-work.ts";
import type { Actor, Sandbox } from "./sandbox.ts";
import { withLines } from "./solution-lines.ts";
import { placeOfSyntaxError } from "./syntax-error.ts";

type Exports = { readonly [name: string]: unknown; readonly default?: unknown };

const { cache } = createRequire(import.meta.url);
let loads = 0;
/** The files that this thread has loaded before. */
const known = new Set<string>();

/**
 * Evaluates a solution and its own files afresh, so that no run depends on the runs that its thread had before.
 * @throws Error with a message for the student, if the file cannot be loaded or lacks the class.
 */
export async function loadSolution(href: string, sandbox: Sandbox): Promise<SolutionClass> {
  const outer = (await loadModule(href, sandbox, "raft")).default;
  const found = isObject(outer) && "default" in outer ? outer.default : outer;
  if (isClass(found)) return found as SolutionClass;
  throw new Error("Its default export is not a class. Write `export default class Raft`, or `module.exports = Raft`.");
}

/** Like {@link loadSolution}, for the service of lab 4. @param actor the server or clerk that gets this load to itself. */
export async function loadService(href: string, sandbox: Sandbox, actor?: Actor): Promise<ServiceClasses> {
  const exports = await loadModule(href, sandbox, "kv", actor);
  const [Server, Clerk] = ["Server", "Clerk"].map((name) => {
    const found: unknown = exports[name] ?? Object(exports.default)[name];
    if (isClass(found)) return found;
    const advice = `Write \`export class ${name}\`, or \`module.exports = { Server, Clerk }\`.`;
    throw new Error(`It exports no class ${name}. ${advice}`);
  });
  return { Server, Clerk } as ServiceClasses;
}

function isClass(value: unknown): boolean {
  return typeof value === "function" && value.prototype !== undefined;
}

async function loadModule(href: string, sandbox: Sandbox, file: SolutionFile, actor?: Actor): Promise<Exports> {
  const load = async (): Promise<Exports> => {
    if (loads === 0) hookResolution();
    for (const path of Object.keys(cache)) if (!path.includes("node_modules")) delete cache[path];
    const url = `${href}?lab-run=${++loads}`;
    return sandbox.load(() => import(/* @vite-ignore */ url), file, actor);
  };
  const loading = known.has(href) ? load() : withLoader(href, [], load);
  known.add(href);
  return loading.catch(async (thrown: unknown) => {
    throw new Error(await explain(href, thrown));
  });
}

/** Passes the query of a solution's URL on to the solution's own files, so that these are evaluated again too. */
function withRun(specifier: string, { parentURL = "" }: ResolveHookContext, found: ResolveFnOutput): ResolveFnOutput {
  const run = /[?&]lab-run=(\d+)/.exec(parentURL)?.[1];
  const isOwn =
    found.url.startsWith("file:") && !found.url.includes("/node_modules/") && !/^flotilla\b/.test(specifier);
  if (run === undefined || !isOwn) return found;
  const url = new URL(found.url);
  url.searchParams.set("lab-run", run);
  return { ...found, url: url.href };
}

function hookResolution(): void {
  Module.registerHooks({
    resolve: (name, context, next) => withRun(name, context, moduleHook.onResolve(next(name, context))),
  });
}

/** The loader's error, with its place and advice. */
async function explain(href: string, thrown: unknown): Promise<string> {
  const place = await placeOfSyntaxError(thrown, href);
  const cause = [withLines(thrown), ...place].join("\n");
  if (/Unexpected token 'export'|import statement outside a module/.test(cause)) {
    return `${cause}\nSet "type": "module" in package.json, or end the file's name with .mts or .mjs.`;
  }
  return cause;
}
