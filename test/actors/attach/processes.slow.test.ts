import { execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { Supervisor } from "../../../src/index.ts";
import { KvClient } from "../../../src/kv.ts";
import { builtUrl } from "../../built/compiled.ts";
import { isSoak } from "../../built/seed.ts";
import type { Report } from "../../fixtures/attached-app.ts";
import { suspend } from "../../fixtures/suspend.ts";
import { emptyDirectories } from "../fixtures/directories.ts";
import { newDirectory, share } from "./shared.ts";

type App = Awaited<ReturnType<typeof load>>;

async function load([directory, ...others]: readonly [string, ...string[]], name: string) {
  const child = fork(new URL("test/fixtures/attached-app.js", builtUrl()), [directory, name, ...others], {
    execArgv: [],
  });
  const exited = once(child, "close");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  await once(child, "message");
  const app = { name, child, exited, report: { isOwner: false, appended: 0 } as Report };
  child.on("message", (report: Report) => {
    app.report = report;
  });
  return app;
}

/** Starts processes at the same instant. */
async function startAll(directory: string, count: number): Promise<App[]> {
  const apps = await Promise.all(Array.from({ length: count }, (_, at) => load([directory], `app${at}`)));
  for (const { child } of apps) child.send("start");
  return apps;
}

/** Waits until all have made progress. @returns the only owner. */
async function working(apps: readonly App[]): Promise<App> {
  // The first report may have been on its way.
  for (let round = 0; round < 2; round++) {
    const before = apps.map(({ report }) => report);
    await vi.waitUntil(() => apps.every(({ report }, at) => report !== before[at]), { timeout: 100_000, interval: 5 });
  }
  const owners = apps.filter(({ report }) => report.isOwner);
  expect(owners).toHaveLength(1);
  return owners[0] as App;
}

async function finish(apps: readonly App[]): Promise<void> {
  for (const { child } of apps) child.send("finish");
  for (const { exited } of apps) expect(await exited).toEqual([0, null]);
}

/** Checks that each process's appends are there once and in order, including all that it has reported. */
async function audit(directory: string | string[], apps: readonly App[]): Promise<void> {
  await using supervisor = await Supervisor.start({
    ...(Array.isArray(directory) ? { directories: directory } : { directory }),
    verify: false,
    reuseThreads: true,
  });
  const log = String((await new KvClient(supervisor).get("log"))?.value).split(" ");
  for (const { name, report, child } of apps) {
    const own = log.filter((entry) => entry.startsWith(`${name}:`));
    expect(own).toEqual(own.map((_, at) => `${name}:${at}`));
    if (child.signalCode === null) expect(own.length).toBe(report.appended);
    else expect(own.length).toBeGreaterThanOrEqual(report.appended);
  }
}

test("processes that start at once get one owner, and their appends survive its deaths exactly once", async () => {
  const directory = await newDirectory();
  const ends = isSoak() ? ["kill", "kill", "stop", "kill"] : ["kill", "stop"];
  const apps = await startAll(directory, ends.length + 2);
  let alive = apps;
  for (const end of ends) {
    const owner = await working(alive);
    if (end === "kill") owner.child.kill("SIGKILL");
    else await finish([owner]);
    await owner.exited;
    alive = alive.filter((app) => app !== owner);
  }
  await working(alive);
  await finish(alive);
  expect(readdirSync(directory).sort()).toEqual(["cluster.json", "p1", "p2", "p3"]);
  await audit(directory, apps);
});

test("processes share directories, and their appends survive the death of an owner exactly once", async () => {
  const [a, b, c] = emptyDirectories();
  const apps = await Promise.all([load([a, b, c], "app0"), load([c, b, a], "app1"), load([b, c, a], "app2")]);
  for (const { child } of apps) child.send("start");
  const owner = await working(apps);
  owner.child.kill("SIGKILL");
  await owner.exited;
  const others = apps.filter((app) => app !== owner);
  await working(others);
  await finish(others);
  await audit([a, b, c], apps);
});

test("an attached process that is stopped by a signal holds up neither the others nor a takeover", async () => {
  const directory = await newDirectory();
  const apps = await startAll(directory, 3);
  const owner = await working(apps);
  const [stopped, other] = apps.filter((app) => app !== owner) as [App, App];
  await suspend(stopped.child.pid as number);
  await working([owner, other]);
  owner.child.kill("SIGKILL");
  await owner.exited;
  await working([other]);
  stopped.child.kill("SIGCONT");
  await working([stopped, other]);
  await finish([stopped, other]);
  await audit(directory, apps);
});

test("a process attaches, reads and writes while the owner's app waits for it synchronously", async () => {
  const directory = await newDirectory();
  const owner = await share(directory);
  await owner.session().propose({ op: "put", key: "k", value: "owner" }, { timeoutMs: 60_000 });
  // Peers that start later get a channel to the relay too.
  await Promise.all(owner.supervisor?.peers.map((peer) => peer.crash()) ?? []);
  const program = `
    const { Supervisor } = await import(${JSON.stringify(`${builtUrl()}src/index.js`)});
    const cluster = await Supervisor.start({ directory: ${JSON.stringify(directory)}, attach: true });
    await cluster.session().propose({ op: "append", key: "k", value: " guest" }, { timeoutMs: 60_000 });
    console.log(await cluster.query({ op: "get", key: "k" }, { timeoutMs: 60_000 }));
    await cluster.stop();`;
  const options = { encoding: "utf8", timeout: 100_000, killSignal: "SIGKILL" } as const;
  expect(execFileSync(process.execPath, ["--input-type=module", "-e", program], options)).toBe("owner guest\n");
  expect(await owner.query({ op: "get", key: "k" }, { timeoutMs: 60_000 })).toBe("owner guest");
});
