import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

// What the scripts that check docs/runtime/installing.md and examples/next.md share. They install the latest version of
// each tool, since a recipe must work with that. So they need a registry, and are not part of the test suite.

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const PAGES = ["docs/runtime/installing.md", "examples/next.md"];
export const MANUAL = (await Promise.all(PAGES.map((page) => readFile(join(ROOT, page), "utf8")))).join("\n");
export const QUICKSTART = await readFile(join(ROOT, "examples/quickstart.js"), "utf8");
export const NPM_INSTALL = ["install", "--no-audit", "--no-fund"];

export const run = promisify(execFile);

/** The manual's code block that begins with a file's name in a comment, as an argument of {@link writeProject}. */
export function fileOf(name: string): Record<string, string> {
  const block = MANUAL.split("```").find((text) => text.split("\n")[1]?.replace(/^(#|\/\/) /, "") === name);
  if (block === undefined) throw new Error(`the manual does not show ${name}`);
  return { [name]: block.slice(block.indexOf("\n") + 1) };
}

/** A folder that is deleted when the script ends. */
export async function temporaryFolder(): Promise<{ readonly path: string } & AsyncDisposable> {
  const path = await mkdtemp(join(tmpdir(), "flotilla-recipes-"));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}

/** Builds and packs the package. @returns the tarball's path. */
export async function pack(folder: string): Promise<string> {
  await run("npm", ["run", "build"], { cwd: ROOT });
  await run("npm", ["pack", "--ignore-scripts", "--pack-destination", folder], { cwd: ROOT });
  return join(folder, (await readdir(folder)).find((name) => name.endsWith(".tgz")) ?? "");
}

/** Writes a project of ES modules with these files. @returns `folder`. */
export async function writeProject(folder: string, files: Readonly<Record<string, string>> = {}): Promise<string> {
  const manifest = JSON.stringify({ private: true, type: "module" });
  for (const [name, text] of Object.entries({ "package.json": manifest, ...files })) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text);
  }
  return folder;
}

/** Runs one check and prints its result. A failure sets the exit code to 1, and the later checks still run. */
export async function check(name: string, action: () => Promise<unknown>): Promise<void> {
  try {
    await action();
    console.log(`ok      ${name}`);
  } catch (error) {
    process.exitCode = 1;
    const { message, stdout = "" } = error as Error & { stdout?: string };
    console.log(`FAILED  ${name}: ${message}\n${stdout}`);
  }
}
