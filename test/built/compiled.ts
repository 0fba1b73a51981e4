import { fileURLToPath } from "node:url";
import { inject } from "vitest";

/**
 * The file that a module has in the build of this run, for `node` to run without a loader.
 * @param path relative to the repository, such as `examples/counter.ts`. It must be part of `tsconfig.json` here.
 */
export function compiled(path: string): string {
  return fileIn("built", path);
}

/** Like {@link compiled}, but always without the code cache. It is for a program that the test kills. */
export function published(path: string): string {
  return fileIn("published", path);
}

function fileIn(build: "built" | "published", path: string): string {
  return fileURLToPath(new URL(path.replace(/\.ts$/, ".js"), inject(build)));
}
