import { execFile, execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, test } from "vitest";
import { SPARE_FILE } from "../../../src/cluster/directory/identity-file.ts";
import { Supervisor } from "../../../src/index.ts";
import { bookmarkFile } from "../../../src/storage/files/bookmark.ts";
import { HUNG_SECONDS } from "../../../src/storage/inspection/hung-disk.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { slotFile } from "../../../src/storage/lmdb/commit-lock.ts";
import { command } from "../../built/command.ts";

// The cases mostly wait, so they run together.

const folder = mkdtempSync(join(tmpdir(), "flotilla-test-"));
const template = join(folder, "template");
afterAll(() => rmSync(folder, { recursive: true, force: true }));
beforeAll(async () => {
  await using cluster = await Supervisor.start({ directory: template });
  await Promise.all(cluster.peers.map((peer) => peer.start()));
  await cluster.propose({ op: "put", key: "k", value: "v" }, { timeoutMs: 60_000 });
});

/** A stopped cluster in which a reader of p1 blocks at a named pipe. */
function withSilentStore(...lost: string[]): string {
  const directory = copyOfCluster();
  for (const name of lost) rmSync(join(directory, name), { recursive: true });
  const file = bookmarkFile(join(directory, "p1"));
  rmSync(file, { force: true });
  execFileSync("mkfifo", [file]);
  return directory;
}

function copyOfCluster(): string {
  const directory = mkdtempSync(join(folder, "copy-"));
  cpSync(template, directory, { recursive: true });
  return directory;
}

function run(...args: string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, [command(), ...args], (_, stdout, stderr) => resolve(stdout + stderr));
  });
}

describe.skipIf(process.platform === "win32").concurrent("a store whose disk is silent", { timeout: 120_000 }, () => {
  test.for([[[]], [["cluster.json"]]])("is not given up by inspect, without %j", async ([lost = []], { expect }) => {
    const directory = withSilentStore("p2", "p3", ...lost);
    if (lost.length > 0) rmSync(join(directory, "p1", SPARE_FILE));
    const text = await run("inspect", directory);
    expect(text).toMatch(/^p1: UNKNOWN[\s\S]*may be intact/m);
    expect(text).not.toMatch(/No store is left|rebuild/);
  });

  test("is not given up by rebuild", async ({ expect }) => {
    const text = await run("rebuild", withSilentStore("p2"), "p2");
    expect(text).toMatch(/has not answered.*may be intact/);
    expect(text).not.toContain("salvage");
  });

  test("is not given up by a backup that finds no other", async ({ expect }) => {
    const text = await run("backup", withSilentStore("p2", "p3"), join(folder, "none.backup"));
    expect(text).toMatch(/has not answered.*may be intact/);
    expect(text).not.toContain("No store is left");
  });

  test("is named by a salvage as one that may have more", async ({ expect }) => {
    const text = await run("backup", "--salvage", withSilentStore("p2"), join(folder, "salvaged.backup"));
    expect(text).toMatch(/p1 is unread: [\s\S]*may be intact, and have the missing commands/);
  });

  test("differs from one whose writer is in a long commit", async ({ expect }) => {
    const path = join(copyOfCluster(), "p1");
    const setCommitter = (pid: number) => writeFileSync(slotFile(path), Float64Array.of(pid), { flag: "r+" });
    setCommitter(process.pid);
    const onBegun = () => void setTimeout(setCommitter, (HUNG_SECONDS + 3) * 1_000, 0);
    expect(await inspectStore(path, { onBegun })).toMatchObject({ problems: [], identity: { peer: "p1" } });
  });

  test("includes one whose writer never finishes its commit", async ({ expect }) => {
    const path = join(copyOfCluster(), "p1");
    writeFileSync(slotFile(path), Float64Array.of(process.pid), { flag: "r+" });
    expect(await run("inspect", path)).toMatch(/^p1: UNKNOWN[\s\S]*has been committing/);
  });
});
