import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { RaftError } from "./base/errors.ts";
import { VERSION } from "./version.ts";

// Where flotilla's own files are, from which its threads and processes start. A bundler that makes flotilla part of an app's file
// leaves them behind; then those of the installed package are used.

/** The URL of this module, or of the bundle that it is part of. A bundle in CommonJS has no `import.meta.url`. */
const here: string = (import.meta.url as string | undefined) ?? pathToFileURL(__filename).href;

/** Whether this is the source, and not the built package. */
export const isSource: boolean = here.endsWith(".ts");

/** The folder of all modules, `dist` or `src`, when this module is in its place there. */
const own = new URL("./", here);
const isBundled = !hasThreads(own);

/**
 * The folder of all modules; undefined in a bundle that runs where the package is not installed. The program that was started is
 * looked at too, since webpack writes into a bundle where this module was when it was bundled.
 */
const home = isBundled ? [here, process.argv[1]].map(installedNear).find(hasThreads) : own;

/** The URL of one of flotilla's modules, by its path below `src` without the ending. See {@link checkHome}. */
export function ownModule(path: string): URL {
  return moduleIn(home ?? own, path);
}

/** The URL of a package that the source needs. A bundler looks for packages whose names stand in the call to Node itself. */
export function resolvePackage(name: string): string {
  return import.meta.resolve(name);
}

/** @throws RaftError `ERR_BUNDLED` when flotilla's own files are missing, or are of another version. */
export function checkHome(): void {
  if (!isBundled) return;
  const found = home && JSON.parse(readFileSync(new URL("../package.json", home), "utf8")).version;
  if (found === VERSION) return;
  const problem = found === undefined ? "it is not installed where the bundle runs" : `version ${found} is installed`;
  throw new RaftError(
    "ERR_BUNDLED",
    `flotilla ${VERSION} is part of the bundle ${here}, and its threads start from the files of the package, but ${problem}. ` +
      "Leave flotilla out of the bundle, and install it there: see docs/guides/installing.md in the package",
  );
}

function moduleIn(folder: URL, path: string): URL {
  return new URL(`${path}.${isSource ? "ts" : "js"}`, folder);
}

function hasThreads(folder: URL | undefined): boolean {
  return folder !== undefined && existsSync(moduleIn(folder, "actors/supervision/supervisor-thread"));
}

/** The package's folder of modules, as a program in `file` finds it. */
function installedNear(file: string | undefined): URL | undefined {
  try {
    return file === undefined ? undefined : new URL("./", pathToFileURL(createRequire(file).resolve("flotilla")));
  } catch {
    return undefined;
  }
}
