import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { RaftError } from "./base/errors/errors.ts";
import { VERSION } from "./version.ts";

// Locates flotilla's own files, from which its threads and processes start. A bundler that inlines flotilla into an app
// leaves those files behind, and the installed package's files are used instead.

// npm only warns of `engines`. On an older Node.js, a missing built-in would look like a fault of a peer or its store.
if (Number.parseInt(process.versions.node, 10) < 26) {
  throw new Error(`flotilla needs Node.js 26 or later, and this is ${process.versions.node}. Upgrade Node.js`);
}

/** The URL of this module, or of the bundle that it is part of. A bundle in CommonJS has no `import.meta.url`. */
const here: string = (import.meta.url as string | undefined) ?? pathToFileURL(__filename).href;

/** Whether this is the source, and not the built package. */
export const isSource: boolean = here.endsWith(".ts");

/** The root folder of the modules, `dist` or `src`, provided that this module has not been bundled. */
const own = new URL("./", here);
const isBundled = !hasThreads(own);

/**
 * The root folder of the modules, or undefined in a bundle that runs where the package is not installed. The entry
 * script's location is tried too, since webpack hard-codes this module's build-time location into the bundle.
 */
const home = isBundled ? [here, process.argv[1]].map(installedNear).find(hasThreads) : own;

/** The URL of one of flotilla's modules, given its path below `src` without the extension. See {@link checkHome}. */
export function ownModule(path: string): URL {
  return moduleIn(home ?? own, path);
}

/**
 * The URL of a package that flotilla depends on. The indirection hides the name from bundlers, which follow literal names.
 */
export function resolvePackage(name: string): string {
  return import.meta.resolve(name);
}

/** @throws RaftError `ERR_BUNDLED` if flotilla's own files are missing or belong to another version. */
export function checkHome(): void {
  if (!isBundled) return;
  const found = home && JSON.parse(readFileSync(new URL("../package.json", home), "utf8")).version;
  if (found === VERSION) return;
  const problem = found === undefined ? "it is not installed where the bundle runs" : `version ${found} is installed`;
  throw new RaftError(
    "ERR_BUNDLED",
    `flotilla ${VERSION} is part of the bundle ${here}, and its threads start from the files of the package, but ${problem}. ` +
      "Leave flotilla out of the bundle, and install it there: see docs/runtime/installing.md in the package",
  );
}

function moduleIn(folder: URL, path: string): URL {
  return new URL(`${path}.${isSource ? "ts" : "js"}`, folder);
}

function hasThreads(folder: URL | undefined): boolean {
  return folder !== undefined && existsSync(moduleIn(folder, "actors/supervision/supervisor-thread"));
}

/** The installed package's module folder, as resolved from `file`. */
function installedNear(file: string | undefined): URL | undefined {
  try {
    return file === undefined ? undefined : new URL("./", pathToFileURL(createRequire(file).resolve("flotilla")));
  } catch {
    return undefined;
  }
}
