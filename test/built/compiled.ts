import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { inject } from "vitest";

/** The build that this process has asked for, if the run has provided none. */
let lateBuild: string | undefined;

/** The URL of the folder with the compiled source, which tests run in threads and processes. It ends with a slash. */
export function builtUrl(): string {
  return inject("isPublished") ? publishedUrl() : urlOf("cached");
}

/** Like {@link builtUrl}, but always without the code cache. */
export function publishedUrl(): string {
  return urlOf("published");
}

/**
 * The file that a module has in the build of this run, for `node` to run without a loader.
 * @param path relative to the repository, such as `examples/counter.ts`. It must be part of `tsconfig.json` here.
 */
export function compiled(path: string): string {
  return fileIn(builtUrl(), path);
}

/** Like {@link compiled}, but always without the code cache. It is for a program that the test kills. */
export function published(path: string): string {
  return fileIn(publishedUrl(), path);
}

function fileIn(url: string, path: string): string {
  return fileURLToPath(new URL(path.replace(/\.ts$/, ".js"), url));
}

function urlOf(copy: string): string {
  return `${pathToFileURL(join(inject("build") ?? buildNow(), copy))}/`;
}

/** It blocks, since the code that starts a thread cannot wait. */
function buildNow(): string {
  if (lateBuild !== undefined) return lateBuild;
  const script = join(import.meta.dirname, "build.ts");
  const { status, output } = spawnSync(process.execPath, [script], { stdio: ["ignore", "inherit", "inherit", "pipe"] });
  if (status !== 0) throw new Error(`the build for the tests has failed with the status ${status}`);
  lateBuild = String(output[3]);
  return lateBuild;
}
