import { execFile, execFileSync } from "node:child_process";
import { cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/*
 * Installs the latest commit from git with npm and Yarn 1, and runs the README's example. It needs a registry, so it is not part of
 * the test suite; it throws if any step fails. pnpm and Yarn 4 refuse packages from git until the owners of a project allow them, and
 * are left out: that is for them to decide.
 *
 *     npx tsx test/package/managers.ts
 */
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const run = promisify(execFile);

const temporary = await mkdtemp(join(tmpdir(), "flotilla-managers-"));
try {
  const clone = join(temporary, "flotilla.git");
  execFileSync("git", ["clone", "--quiet", "--bare", ROOT, clone]);
  const source = `git+file://${clone}`;
  console.log(`npm: ${await install("npm", "npm", ["install", source])}`);
  console.log(`Yarn 1: ${await install("yarn", "npx", ["--yes", "yarn@1", "add", source])}`);
} finally {
  await rm(temporary, { recursive: true, force: true });
}

/** @returns the last line of what the example prints. */
async function install(name: string, program: string, args: readonly string[]): Promise<string> {
  const project = join(temporary, name);
  await mkdir(project);
  await writeFile(join(project, "package.json"), JSON.stringify({ private: true, type: "module" }));
  await run(program, args, { cwd: project });
  await cp(join(ROOT, "examples", "quickstart.js"), join(project, "quickstart.js"));
  const { stdout } = await run(process.execPath, ["quickstart.js"], { cwd: project });
  return stdout.trim().split("\n").at(-1) ?? "";
}
