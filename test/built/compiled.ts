import { fileURLToPath } from "node:url";
import { inject } from "vitest";

/**
 * The file that a module has in the build of this run, for `node` to run without a loader.
 * @param path relative to the repository, such as `examples/counter.ts`. It must be part of `tsconfig.json` here.
 */
export function compiled(path: string): string {
  return fileURLToPath(new URL(path.replace(/\.ts$/, ".js"), inject("built")));
}
