import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ensureBuild } from "../../scripts/builds/cache.mjs";
import { hashOf } from "../../scripts/builds/inputs.mjs";

function project() {
  const root = mkdtempSync(join(tmpdir(), "flotilla-builds-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text = "") => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const hash = () => hashOf(root, ["src", "test"]);
  const build = (steps = async () => {}) => ensureBuild(join(root, "cache"), hash, steps);
  write("src/a.ts", "1");
  return { root, write, build };
}

test("a build is reused until an input is changed, added or renamed", async () => {
  const { root, write, build } = project();
  const folders = [await build()];
  write("src/a.ts", "1");
  write("test/a.test.ts");
  expect(await build()).toBe(folders[0]);
  for (const change of [
    () => write("src/a.ts", "2"),
    () => write("test/fixtures/a.test.ts"),
    () => renameSync(join(root, "src/a.ts"), join(root, "src/b.ts")),
  ]) {
    change();
    folders.push(await build());
  }
  expect(new Set(folders).size).toBe(4);
});

test("a build is not reused while it is being made, after it has failed, or if its inputs changed meanwhile", async () => {
  const { write, build } = project();
  const fail = () => Promise.reject(new Error("built again"));
  await build(async () => {
    await expect(build(fail)).rejects.toThrow("built again");
    write("src/a.ts", "2");
  });
  write("src/a.ts", "1");
  await expect(build(fail)).rejects.toThrow("built again");
});

test("an old build is removed once its maker and its users have ended", async () => {
  const { root, write, build } = project();
  const { pid: ended } = spawnSync(process.execPath, ["--version"]);
  const runs = [`a-${ended}-x/run-${ended}`, `b-${ended}-x/run-${process.pid}`, `c-${process.pid}-x/run-${ended}`];
  for (const run of runs) write(`cache/${run}`);
  await build();
  expect(runs.map((run) => existsSync(join(root, "cache", dirname(run))))).toEqual([false, true, true]);
});
