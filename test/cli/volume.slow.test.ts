import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { allUp, startCluster, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { get, put } from "../actors/fixtures/directories.ts";
import { command } from "../built/command.ts";

const APP = { uid: 65_534, gid: 65_534 };

function run(user: Partial<typeof APP>, args: readonly string[]) {
  return spawnSync(process.execPath, [command(), ...args], { ...user, cwd: "/", encoding: "utf8" });
}

/** @returns stderr. */
function fails(...args: string[]): string {
  const { status, stderr } = run(APP, args);
  expect(status).toBe(1);
  return stderr;
}

function works(user: Partial<typeof APP>, ...args: string[]): void {
  const { status, stderr } = run(user, args);
  expect(status, stderr).toBe(0);
}

/** A backup, and the roots of three empty volumes of the app's user, in a folder that only root can write. */
async function volumes() {
  const root = temporaryFolder();
  chmodSync(root, 0o755);
  const cluster = await startCluster({ directory: join(root, "original") });
  await put(cluster, "kept");
  await cluster.backup(join(root, "backup"));
  chownSync(join(root, "backup"), APP.uid, APP.gid);
  await cluster.stop();
  const [a, b, c] = ["a", "b", "c"].map((name) => format(join(root, name))) as [string, string, string];
  return { root, file: join(root, "backup"), a, b, c };
}

function format(path: string): string {
  rmSync(path, { recursive: true, force: true });
  mkdirSync(path);
  chownSync(path, APP.uid, APP.gid);
  mkdirSync(join(path, "lost+found"), { mode: 0o700 });
  return path;
}

// The app's user may be unable to read a checkout in root's home.
const canSwitch = process.getuid?.() === 0 && run(APP, ["--version"]).status === 0;

describe.runIf(canSwitch)("at the root of a volume", () => {
  it("the app's user can follow the advice of restore, backup and rebuild", async () => {
    const { root, file, a, b } = await volumes();
    expect(fails("restore", file, join(root, "new"))).toContain("created with this user as its owner");
    expect(fails("restore", file, root)).toContain("run this as its owner");
    writeFileSync(join(a, "notes"), "");
    expect(fails("restore", file, a)).toMatch(/move these out of it: notes\n$/);
    renameSync(join(a, "notes"), join(b, "notes"));
    works(APP, "restore", file, a, "--peers", "5");
    expect(fails("restore", file, a, "--peers", "5")).toContain("completely restored from the same data");
    expect(fails("backup", a, join(root, "copy"))).toContain(`cannot create files in ${root}; choose another folder`);
    works(APP, "backup", a, join(b, "copy"));
    rmSync(join(a, "p1"), { recursive: true });
    // As after a copy that root has made.
    chownSync(join(a, "p2"), 0, 0);
    chmodSync(join(a, "p2"), 0o700);
    expect(fails("rebuild", a, "p1")).toMatch(/name all of these peers: p1 p2\n$/);
    works(APP, "rebuild", a, "p1", "p2");
    works(APP, "inspect", a);
  });

  it("the command that rebuild suggests for a lost disk works", async () => {
    const { file, a, b, c } = await volumes();
    works(APP, "restore", file, a, b, c);
    format(b);
    const [, suggested = ""] = /`flotilla (.*)`/.exec(fails("rebuild", a, "p2")) ?? [];
    works(APP, ...suggested.split(" "));
    renameSync(a, `${a}2`);
    expect(fails("rebuild", `${a}2`, "p2")).toContain("name all of them");
    renameSync(`${a}2`, a);
    const cluster = await startCluster({ directories: [a, b, c] });
    await allUp(cluster);
    expect(await get(cluster)).toBe("kept");
  });
});
