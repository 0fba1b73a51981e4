import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { addCodeCaches } from "./code-cache.ts";

declare module "vitest" {
  interface ProvidedContext {
    /**
     * The URL of the folder with the compiled source, which tests run in threads and processes. It ends with a slash.
     * It is one of {@link BUILDS}, depending on the test's project.
     */
    readonly built: string;
    /** The URL of the build without a code cache, whatever the project. */
    readonly published: string;
    /** The seed of randomised tests. See seed.ts. */
    readonly seed: number;
  }
}

const ROOT = new URL("../../", import.meta.url);

/** Whether this run uses the builds of an earlier one, however old they are, and keeps them for the next. */
const KEEPS_BUILDS = process.env["FLOTILLA_TEST_KEEP_BUILD"] === "1";
/** Other builds are unique to their run, since several runs may overlap. */
const NAME = KEEPS_BUILDS ? "kept" : process.pid;

/** The URLs of this run's builds. */
export const BUILDS = {
  /** The modules and bundles of the package, which load the installed dependencies. */
  published: new URL(`.test-build/${NAME}-published/`, ROOT).href,
  /** A copy that code-cache.ts has rewritten, so that its threads start faster. */
  cached: new URL(`.test-build/${NAME}/`, ROOT).href,
} as const;

/**
 * Builds the source with the steps of scripts/build.mjs, but without checking types.
 * @returns a function that removes the builds, unless they are kept.
 */
export async function setup(): Promise<(() => Promise<void>) | undefined> {
  const [published, cached] = [fileURLToPath(BUILDS.published), fileURLToPath(BUILDS.cached)];
  const remove = async () => {
    await Promise.all([published, cached].map((folder) => rm(folder, { recursive: true, force: true })));
  };
  if (KEEPS_BUILDS && existsSync(join(cached, "dist"))) return undefined;
  await remove();
  await run(
    "node_modules/.bin/tsc",
    "-p",
    fileURLToPath(new URL("tsconfig.json", import.meta.url)),
    "--outDir",
    published,
  );
  const dist = join(published, "src");
  await run(process.execPath, "scripts/trim.mjs", dist);
  await Promise.all(["page", "modules"].map((what) => run(process.execPath, `scripts/bundle-${what}.mjs`, dist)));
  // Compiled code finds the package.json here, and through its exports the package "flotilla".
  await cp(new URL("package.json", ROOT), join(published, "package.json"));
  await rewriteModuleUrls(new URL("examples/", BUILDS.published));
  await cp(new URL("bench/rivals", ROOT), join(published, "bench/rivals"), { recursive: true });
  await cp(published, cached, { recursive: true });
  await addCodeCaches(cached, fileURLToPath(new URL("node_modules", ROOT)));
  for (const folder of [published, cached]) await symlink(join(folder, "src"), join(folder, "dist"), "junction");
  return KEEPS_BUILDS ? undefined : remove;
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
