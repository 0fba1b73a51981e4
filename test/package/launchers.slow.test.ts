import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify, stripVTControlCharacters } from "node:util";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { isSoak } from "../built/seed.ts";
import { APP_KINDS, checkLauncher, edit, LAUNCHERS } from "./launchers.ts";
import { makeProject, type Project } from "./project.ts";

let project: Project;
beforeAll(async () => {
  project = await makeProject();
});
afterAll(() => project[Symbol.asyncDispose]());

describe.each(LAUNCHERS.filter(({ needs }) => needs === undefined))("under $name", (launcher) => {
  const kinds = APP_KINDS.filter((kind) => isSoak() || launcher.onlyInSoak !== kind);
  it.each(kinds)("an app with %s starts, starts again, backs up, scrubs and attaches", (kind) =>
    checkLauncher(process.execPath, project.folder, launcher, kind),
  );
});

it("the README's first app runs under --watch through edits of both its files", async () => {
  const cwd = join(project.folder, "first-app");
  await cp(new URL("../../examples/first-app", import.meta.url), cwd, { recursive: true });
  const args = ["--watch", "app.ts"];
  const child = spawn(process.execPath, args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill();
    await exited;
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  /** What the app prints until its run ends. */
  async function nextRun(): Promise<string[]> {
    const printed: string[] = [];
    for (let next = await lines.next(); !next.done; next = await lines.next()) {
      const line = stripVTControlCharacters(next.value);
      if (line.includes("Completed running")) break;
      expect(line).not.toContain("Failed running");
      if (!/Restarting|Change detected/.test(line)) printed.push(line);
    }
    return printed;
  }

  expect(await nextRun()).toEqual(["5"]);
  await edit(join(cwd, "app.ts"), "propose(5)", "propose(7)");
  expect(await nextRun()).toEqual(["12"]);
  await edit(join(cwd, "counter.ts"), '"total") {\n    return', '"total") {\n    return "total: " +');
  expect(await nextRun()).toEqual(["total: 19"]);
});

it("the README's apps share a folder, and an edit of the counter keeps the total", async () => {
  const cwd = join(project.folder, "readme");
  await cp(new URL("../../examples/first-app", import.meta.url), cwd, { recursive: true });
  await cp(new URL("../../examples/quickstart.ts", import.meta.url), join(cwd, "cart.ts"));
  const outputOf = async (file: string) =>
    stripVTControlCharacters((await promisify(execFile)(process.execPath, ["--import", "tsx", file], { cwd })).stdout);
  expect(await outputOf("app.ts")).toBe("5\n");
  expect(await outputOf("cart.ts")).toBe("lines in ada's cart: 1\n");

  await edit(join(cwd, "counter.ts"), "+= amount", "+= 2 * amount");
  expect(await outputOf("app.ts")).toBe("15\n");
});

it("the README's test passes with the README's command", async () => {
  const readme = await readFile(new URL("../../README.md", import.meta.url), "utf8");
  const [, flags = "", file = ""] = /`node (.*--test) (\S+)`/.exec(readme) ?? expect.unreachable();
  const cwd = join(project.folder, "first-test");
  await cp(new URL("../../examples/crash-and-partition.ts", import.meta.url), join(cwd, file));
  const { stdout } = await promisify(execFile)(process.execPath, [...flags.split(" "), file], { cwd });
  expect(stripVTControlCharacters(stdout)).toMatch(/ pass 1\n.* fail 0\n/);
});
