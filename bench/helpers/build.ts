import { pathToFileURL } from "node:url";
import type * as flotilla from "../../src/index.ts";

export type Flotilla = typeof flotilla;

/** Loads flotilla from the path of an entry point. */
export function loadBuild(path: string): Promise<Flotilla> {
  return import(pathToFileURL(path).href);
}
