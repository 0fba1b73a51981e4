import { isSource, resolvePackage } from "../../home.ts";

/**
 * A program that lets a thread load the TypeScript source, since a thread does not inherit the loader of the app.
 * Undefined in the built package, which needs none.
 */
export function loaderForThreads(): string | undefined {
  if (!isSource) return undefined;
  return `import { register } from ${JSON.stringify(resolvePackage("tsx/esm/api"))}; register();`;
}

/** The URL of a module that contains the program. */
export function asModule(program: string): URL {
  return new URL(`data:text/javascript,${encodeURIComponent(program)}`);
}
