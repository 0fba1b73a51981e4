// A script measures what ships, so importing this module brings `dist` up to date.
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { updateDist } from "../../scripts/builds/dist.mjs";
import { ROOT } from "../../scripts/builds/inputs.mjs";

/** A script that only prints its help needs no build. */
const isHelp = process.argv.some((arg) => arg === "--help" || arg === "-h");
if (!isHelp) await updateDist();

/** The folder with the build's `package.json` and `dist`. */
export const PACKAGE = ROOT;

/** The path of the build's main entry point. */
export const BUILD = join(ROOT, "dist/index.js");

/** Loads a module of the build, given its path below `src` without the extension. */
export function importBuilt(path) {
  return import(pathToFileURL(join(ROOT, isHelp ? `src/${path}.ts` : `dist/${path}.js`)).href);
}
