import { createRequire, register } from "node:module";
import { isObject } from "../../base/is-object.ts";
import { importDefault } from "../../machine/load.ts";
import { asModule } from "../../threads/loader.ts";
import { type Sandbox, withLines } from "./sandbox.ts";
import type { SolutionClass } from "./solution.ts";

/** A module hook that passes the query of a solution's URL on to its own files, so that these are evaluated again too. */
const HOOK = `export async function resolve(specifier, context, next) {
  const found = await next(specifier, context);
  const run = /[?&]lab-run=(\\d+)/.exec(context.parentURL ?? "")?.[1];
  const isOwn = found.url.startsWith("file:") && !found.url.includes("/node_modules/") && !/^flotilla\\b/.test(specifier);
  if (run === undefined || !isOwn) return found;
  const url = new URL(found.url);
  url.searchParams.set("lab-run", run);
  return { ...found, url: url.href };
}`;

const { cache } = createRequire(import.meta.url);
let loads = 0;

/**
 * Evaluates a solution and its own files afresh, so that no run depends on the runs that its thread had before.
 * @throws Error with a message for the student, if the file cannot be loaded or lacks the class.
 */
export async function loadSolution(href: string, sandbox: Sandbox): Promise<SolutionClass> {
  const load = async () => {
    if (loads === 0) register(asModule(HOOK));
    for (const file of Object.keys(cache)) if (!file.includes("node_modules")) delete cache[file];
    return sandbox.load(() => import(/* @vite-ignore */ `${href}?lab-run=${++loads}`));
  };
  // The first import finds out whether this thread needs tsx.
  const loading = loads === 0 ? importDefault(href, [], load) : load().then((exports) => exports.default);
  const outer: unknown = await loading.catch((error: Error) => {
    const advice = /; (compile it, or .*)$/.exec(error.message)?.[1];
    const cause = withLines(error.cause ?? error);
    throw new Error(advice ? `${cause}\nNode ${process.versions.node} cannot load this by itself: ${advice}.` : cause);
  });
  const found = isObject(outer) && "default" in outer ? outer.default : outer;
  if (typeof found === "function" && found.prototype !== undefined) return found as SolutionClass;
  throw new Error("Its default export is not a class. Write `export default class Raft`, or `module.exports = Raft`.");
}
