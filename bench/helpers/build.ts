import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import type * as flotilla from "../../src/index.ts";

export type Flotilla = typeof flotilla;

/** Loads flotilla from the path of an entry point. */
export function loadBuild(path: string): Promise<Flotilla> {
  return import(pathToFileURL(path).href);
}

/** Loads another module of the build with that entry point, given its path below `src` without the extension. */
export function loadModule<Module>(build: string, path: string): Promise<Module> {
  return import(pathToFileURL(join(dirname(build), `${path}.js`)).href);
}
