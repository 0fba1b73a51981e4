import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { builtUrl } from "../../built/compiled.ts";
import { suspend } from "../../fixtures/suspend.ts";

const TMPDIR = tmpdir();

/** A folder in which only this test creates temporary folders. */
function ownTmpdir(): string {
  const path = mkdtempSync(join(TMPDIR, "flotilla-tmpdir-"));
  process.env["TMPDIR"] = path;
  onTestFinished(() => {
    process.env["TMPDIR"] = TMPDIR;
    rmSync(path, { recursive: true, force: true });
  });
  return path;
}

/** Starts an app with a cluster in `directory`. @returns the cluster's folder, and functions that signal the app. */
async function app(
  directory?: string,
): Promise<{ path: string; suspend: () => Promise<void>; kill: () => Promise<void> }> {
  const options = JSON.stringify({ peers: 1, directory });
  const program = `import(${JSON.stringify(new URL("src/index.js", builtUrl()).href)})
    .then(({ Supervisor }) => Supervisor.start(${options}))
    .then((supervisor) => console.log(supervisor.directory));`;
  const child = spawn(process.execPath, ["-e", program], { stdio: ["ignore", "pipe", "inherit"] });
  const kill = async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  };
  onTestFinished(kill);
  const [line] = (await once(child.stdout, "data")) as [Buffer];
  return { path: line.toString().trim(), suspend: () => suspend(child.pid as number), kill };
}

/** Two ways to run clusters until `isRemoved`. Neither expects a single `stop()` to wait for a slow disk. */
const RUNS = {
  "a cluster that keeps running": async (isRemoved: () => boolean) => {
    const supervisor = await Supervisor.start({ peers: 1 });
    try {
      await expect.poll(isRemoved).toBe(true);
    } finally {
      await supervisor.stop();
    }
  },
  "clusters that stop at once": async (isRemoved: () => boolean) => {
    for (let starts = 0; !isRemoved(); starts++) {
      expect(starts).toBeLessThan(10);
      await (await Supervisor.start({ peers: 1 })).stop();
    }
  },
};

test.each(Object.entries(RUNS))(
  "temporary folders of processes that were killed are removed by %s, and nothing else is",
  async (_, run) => {
    const folder = ownTmpdir();
    const given = join(folder, "flotilla-mydata");
    const [dead, alive, named] = await Promise.all([app(), app(), app(join(folder, "flotilla-backup"))]);
    // The other apps look for abandoned folders too, so they must not run once there is one.
    await alive.suspend();
    await named.kill();
    await dead.kill();
    mkdirSync(given);
    writeFileSync(join(folder, "flotilla-abcdef"), "a file");
    mkdirSync(join(folder, "flotilla-ABCDEF"));
    expect(existsSync(dead.path)).toBe(true);

    await run(() => !existsSync(dead.path));

    const left = [alive.path, named.path, given, join(folder, "flotilla-abcdef"), join(folder, "flotilla-ABCDEF")];
    expect(
      readdirSync(folder)
        .filter((name) => !name.startsWith("node-compile-cache"))
        .map((name) => join(folder, name))
        .sort(),
    ).toEqual(left.sort());
    expect(readdirSync(named.path)).toContain("cluster.json");
  },
);
