import { execFile } from "node:child_process";
import { cp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { TestProject } from "vitest/node";
import { addCodeCaches } from "./code-cache.ts";

declare module "vitest" {
  interface ProvidedContext {
    /**
     * The URL of the folder with the compiled source, which tests run in threads and processes. It ends with a slash.
     */
    readonly built: string;
    /** The seed of randomised tests. See seed.ts. */
    readonly seed: number;
  }
}

const ROOT = new URL("../../", import.meta.url);

/**
 * Compiles and bundles the source as for the package, but without checking types. The folder is unique to this run,
 * since several runs may overlap.
 * @returns a function that removes the folder.
 */
export async function setup(project: TestProject): Promise<() => Promise<void>> {
  const built = new URL(`.test-build/${process.pid}/`, ROOT);
  const outDir = fileURLToPath(built);
  const config = fileURLToPath(new URL("tsconfig.json", import.meta.url));
  await rm(outDir, { recursive: true, force: true });
  await run("node_modules/.bin/tsc", "-p", config, "--outDir", outDir);
  const dist = fileURLToPath(new URL("src", built));
  await Promise.all(["page", "modules"].map((what) => run(process.execPath, `scripts/bundle-${what}.mjs`, dist)));
  // The tests of the package get the bundles as they are published.
  await cp(dist, new URL("published", built), { recursive: true });
  await addCodeCaches(outDir, fileURLToPath(new URL("node_modules", ROOT)));
  // Compiled code finds the package.json here, and through its exports the package "flotilla".
  await cp(new URL("package.json", ROOT), new URL("package.json", built));
  await symlink(dist, new URL("dist", built), "junction");
  await rewriteModuleUrls(new URL("examples/", built));
  await cp(new URL("bench/rivals", ROOT), new URL("bench/rivals", built), { recursive: true });
  project.provide("built", built.href);
  return () => rm(outDir, { recursive: true, force: true });
}

/** The compiler rewrites the extension in imports, but not in the URL of a state machine. */
async function rewriteModuleUrls(folder: URL): Promise<void> {
  const files = (await readdir(folder)).filter((name) => name.endsWith(".js")).map((name) => new URL(name, folder));
  for (const file of files) {
    await writeFile(file, (await readFile(file, "utf8")).replaceAll('.ts", import.meta.url', '.js", import.meta.url'));
  }
}

function run(program: string, ...args: string[]): Promise<unknown> {
  return promisify(execFile)(program, args, { cwd: ROOT });
}
