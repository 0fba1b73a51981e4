import { pathToFileURL } from "node:url";
import { compiled } from "./compiled.ts";

// Replaces src/home.ts for the modules that start threads and processes, which then run from the build.

export * from "../../src/home.ts";

export const isSource = false;

export function ownModule(path: string): URL {
  return pathToFileURL(compiled(`src/${path}.ts`));
}
