import { createRequire, register } from "node:module";
import { RaftError } from "../../base/errors.ts";
import { isObject } from "../../base/is-object.ts";
import { messageOf } from "../../base/thrown.ts";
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
  // The first import registers tsx, if the file is TypeScript and tsx is installed. Node.js alone fails on `export` in a
  // CommonJS package.
  const loading = loads === 0 ? importDefault(href, ["--import=tsx"], load) : load().then((exports) => exports.default);
  const outer: unknown = await loading.catch((error: unknown) => {
    throw new Error(explain(error));
  });
  const found = isObject(outer) && "default" in outer ? outer.default : outer;
  if (typeof found === "function" && found.prototype !== undefined) return found as SolutionClass;
  throw new Error("Its default export is not a class. Write `export default class Raft`, or `module.exports = Raft`.");
}

/** Node's own error, with advice. `importDefault` wraps it in one that speaks of a state machine. */
function explain(error: unknown): string {
  const cause = withLines(error instanceof RaftError ? error.cause : error);
  if (/Unexpected token 'export'|import statement outside a module/.test(cause)) {
    return `${cause}\nSet "type": "module" in package.json, or end the file's name with .mts or .mjs.`;
  }
  if (!messageOf(error).includes("install tsx")) return cause;
  return `${cause}\nIf this is TypeScript that Node ${process.versions.node} cannot load, install tsx: npm install --save-dev tsx`;
}
