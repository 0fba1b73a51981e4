import { exec, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { cp, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { makeProject } from "../../package/project.ts";
import { followTestFile } from "./equivalent-test.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
/** That of a new terminal. */
const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|VITEST|FLOTILLA_|INIT_CWD|NODE_OPTIONS)/.test(name)),
);

/** Starts the demo, and sends a command from its page. @returns the page's test. */
async function copyFromDemo(cwd: string, command: string): Promise<string> {
  const demo = spawn(command, { cwd, env, shell: true, detached: true, stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(demo, "close");
  let output = "";
  demo.stdout.setEncoding("utf8").on("data", (text) => {
    output += text;
  });
  try {
    const url = await vi.waitUntil(() => /(http:\S+)\s/.exec(output)?.[1], 120_000);
    const testFileWith = await followTestFile({ url });
    const answer = await fetch(`${url}faults`, { method: "POST", body: JSON.stringify({ kind: "command" }) });
    expect(await answer.json()).toEqual({});
    return await testFileWith("await session.propose(");
  } finally {
    if (demo.pid !== undefined && demo.exitCode === null) process.kill(-demo.pid, "SIGTERM");
    await closed;
  }
}

async function expectToPassAsItSays(cwd: string, file: string): Promise<void> {
  const [, name = "", command = ""] = /^\/\/ Save this as (\S+) .*, and run: (.*)/.exec(file) ?? [];
  await writeFile(join(cwd, name), file);
  expect((await promisify(exec)(command, { cwd, env })).stdout).toMatch(/pass 1\n/);
}

test("the test from the demo's page passes in a fresh clone, by the command in its first line", async () => {
  const clone = await mkdtemp(join(tmpdir(), "flotilla-clone-"));
  onTestFinished(() => rm(clone, { recursive: true }));
  for (const name of ["package.json", "tsconfig.json", "scripts", "src"]) {
    await cp(join(ROOT, name), join(clone, name), { recursive: true });
  }
  // This stands for `npm ci`, which needs the network.
  await symlink(join(ROOT, "node_modules"), join(clone, "node_modules"));
  await expectToPassAsItSays(clone, await copyFromDemo(clone, "npm start -- --page"));
  expect(existsSync(join(clone, "dist"))).toBe(false);
}, 300_000);

test("it passes in a project that has installed the package, with plain node", async () => {
  await using project = await makeProject();
  const file = await copyFromDemo(project.folder, "node node_modules/flotilla/dist/cli/main.js demo --page");
  expect(file).not.toContain("tsx");
  await expectToPassAsItSays(project.folder, file);
}, 300_000);
