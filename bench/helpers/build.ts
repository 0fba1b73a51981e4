import { fileURLToPath, pathToFileURL } from "node:url";
import type * as flotilla from "../../src/index.ts";

/** The entry point of this checkout's build, which `npm run build` writes. */
export const BUILD = fileURLToPath(new URL("../../dist/index.js", import.meta.url));

export type Flotilla = typeof flotilla;

/** Loads flotilla from the path of an entry point. */
export function loadBuild(path: string): Promise<Flotilla> {
  return import(pathToFileURL(path).href);
}
