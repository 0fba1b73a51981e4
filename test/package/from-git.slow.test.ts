import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, stat, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { smallCheckout } from "./small-checkout.ts";

const run = promisify(execFile);

// `test/package/managers.ts` installs the whole package from git.
let checkout: ReturnType<typeof smallCheckout>;
let repository: string;
let temporary: string;

beforeAll(async () => {
  temporary = await mkdtemp(join(tmpdir(), "flotilla-git-test-"));
  repository = join(temporary, "flotilla");
  checkout = smallCheckout(repository);
  const git = (...args: string[]) =>
    run("git", ["-c", "user.name=test", "-c", "user.email=test@localhost", ...args], { cwd: repository });
  await git("init", "--quiet");
  await git("add", "--all");
  await git("commit", "--quiet", "--message", "all");
});

afterAll(async () => {
  await rm(temporary, { recursive: true, force: true });
});

function npm(cwd: string, ...args: string[]): Promise<{ stdout: string }> {
  return run("npm", [...args, "--offline", "--no-audit", "--no-fund"], { cwd });
}

it("is built once when a project installs it from git", async () => {
  const project = join(temporary, "project");
  await mkdir(project);
  await writeFile(join(project, "package.json"), "{}");
  await npm(project, "install", `git+file://${repository}`);
  expect(await readdir(join(project, "node_modules/flotilla/dist"))).toEqual(["cli", "index.js"]);
  const { mode } = await stat(join(project, "node_modules/flotilla/dist/cli/main.js"));
  if (process.platform !== "win32") expect(mode & 0o111).toBe(0o111);
  expect(checkout.builds()).toBe(1);
});

it("is not built by an install in a clone, and by `npm pack` only if the source has changed", async () => {
  await npm(repository, "install");
  expect(checkout.builds()).toBe(0);
  await npm(repository, "pack");
  expect(checkout.builds()).toBe(1);
  await npm(repository, "pack");
  expect(checkout.builds()).toBe(0);
  checkout.write("src/index.js", "// Changed, with an old date.");
  await utimes(join(repository, "src/index.js"), 1, 1);
  await npm(repository, "pack");
  expect(checkout.builds()).toBe(1);
});

it("says what is missing if it cannot be built", async () => {
  checkout.write("src/index.js", "// Changed again.");
  await rm(join(repository, "node_modules"), { recursive: true });
  await expect(npm(repository, "pack")).rejects.toThrow(/its devDependencies have to be installed/);
});
