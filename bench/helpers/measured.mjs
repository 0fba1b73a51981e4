// Chooses the build that a script measures: the quick build of the current source, or with `--dist` the one in `dist`.
// Importing this module makes the quick build if necessary, and removes that flag from `process.argv`. A script passes
// the path to its child processes, so that all measure the same build even if a source changes.
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../scripts/builds/inputs.mjs";
import { quickBuild } from "../../scripts/builds/quick.mjs";
import { checkDist } from "./checkouts.mjs";

const usesDist = process.argv.includes("--dist");
process.argv = process.argv.filter((arg) => arg !== "--dist");
if (usesDist) await checkDist(ROOT);

/** A script that only prints its help needs no build. */
const asksForHelp = process.argv.some((arg) => arg === "--help" || arg === "-h");
const isHelp = asksForHelp && dirname(process.argv[1] ?? "") === join(ROOT, "bench");

/** The folder with the build's `package.json` and `dist`. */
export const PACKAGE = usesDist || isHelp ? ROOT : await quickBuild();

/** The path of the build's main entry point. */
export const BUILD = join(PACKAGE, "dist/index.js");

/** Loads a module of the build, given its path below `src` without the extension. */
export function importBuilt(path) {
  const file = isHelp && !usesDist ? join("src", `${path}.ts`) : join("dist", `${path}.js`);
  return import(pathToFileURL(join(PACKAGE, file)).href);
}
