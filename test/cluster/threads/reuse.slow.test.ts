import { execFile } from "node:child_process";
import { readdirSync, readlinkSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { unlessThrown } from "../../../src/base/errors/thrown.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { open } from "../../../src/index.ts";
import { allUp, PATIENT, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { compiled } from "../../built/compiled.ts";
import { inTime } from "./fixtures/in-time.ts";
import type Classes from "./fixtures/resident-classes.ts";

const machine = new URL("./fixtures/resident.ts", import.meta.url);
const REUSING = { peers: 1, machine, reuseThreads: true, durability: "process" } as const;

const start = (options = {}) => startCluster({ ...REUSING, ...options });
const threadOf = async (target: Pick<Supervisor, "query">) =>
  ((await target.query(null, { consistency: "local" })) as { threadId: unknown }).threadId;
const workers = () => (process.report.getReport() as { workers: unknown[] }).workers.length;

/** Starts and stops a cluster. @returns the id of its peer's thread. */
async function visit(options = {}) {
  const cluster = await start(options);
  await cluster.propose(null);
  const thread = await threadOf(cluster);
  await cluster.stop();
  return thread;
}

it("a cluster without the option neither takes a thread nor leaves one", async () => {
  const idle = await visit();
  const own = await visit({ reuseThreads: false });
  expect(own).not.toBe(idle);
  expect(await visit()).not.toBe(own);
});

it("clusters that run at once have threads of their own, which they all pass on", async () => {
  const visitTwo = async () => {
    const clusters = await Promise.all([start({ peers: 3 }), start({ peers: 3 })]);
    await Promise.all(clusters.map(allUp));
    for (const cluster of clusters) expect((await cluster.propose(null)).result).toBe(1);
    const threads = await Promise.all(clusters.flatMap(({ peers }) => peers.map(threadOf)));
    await Promise.all(clusters.map((cluster) => cluster.stop()));
    return new Set(threads);
  };
  await inTime(async () => {
    const first = await visitTwo();
    expect(first.size).toBe(6);
    expect(await visitTwo()).toEqual(first);
  });
});

it("a crash terminates the thread", async () => {
  const cluster = await start({ restart: false });
  const crashed = await threadOf(cluster);
  for (const peer of cluster.peers) await peer.crash().then(() => peer.start());
  const restarted = await threadOf(cluster);
  await cluster.stop();
  expect(restarted).not.toBe(crashed);
  expect(await visit()).not.toBe(crashed);
});

it.each(["timer", "unreferenced timer", "unreferenced server", "port"])(
  "a thread in which the state machine has left its %s is not reused",
  async (options) => {
    const first = await visit({ machine: { module: machine, options } });
    expect(await visit()).not.toBe(first);
  },
);

it("another module, or a changed one, gets another thread", async () => {
  const path = join(temporaryFolder(), "machine.mjs");
  const answerOf = async (answer: string) => {
    const methods = `apply() {} snapshot() { return new Uint8Array(); } restore() {}`;
    const text = `export default class { ${methods} query() { return { threadId: "${answer}" }; } }`;
    writeFileSync(path, text);
    return visit({ machine: path });
  };
  await visit();
  expect(await answerOf("old")).toBe("old");
  expect(await answerOf("changed")).toBe("changed");
});

it("the built-in machines of an earlier cluster do not count for the kind of a later one", async () => {
  const directory = temporaryFolder();
  await visit({ machine: { module: machine, options: "map" } });
  await visit({ directory });
  const refusal = await raftError(Supervisor.start({ ...REUSING, machine: undefined, directory }));
  expect(refusal.message).toMatch(/written by another state machine/);
});

it("a built-in machine that the module creates counts for the kind of every cluster", async () => {
  const [loadsMap, directory] = [compiled("test/cluster/threads/fixtures/loads-map.ts"), temporaryFolder()];
  const first = await visit({ machine: loadsMap });
  // The map could not restore that machine's snapshot.
  expect(await visit({ machine: loadsMap, directory, snapshotEvery: 0 })).toBe(first);
  await start({ machine: undefined, directory });
});

it("a module that draws a random number gets new threads, so that all peers have the same one", async () => {
  const methods = "apply() {} snapshot() { return new Uint8Array(); } restore() {}";
  const text = `const salt = Math.random(); export default class { ${methods} query() { return { threadId: salt }; } }`;
  const salted = { machine: `data:text/javascript,${encodeURIComponent(text)}` };
  await visit(salted);
  const cluster = await start({ ...salted, peers: 2 });
  await allUp(cluster);
  expect(new Set(await Promise.all(cluster.peers.map(threadOf))).size).toBe(1);
});

it("a refused start leaves its directory free", async () => {
  const directory = temporaryFolder();
  await visit({ directory });
  await raftError(Supervisor.start({ ...REUSING, machine: join(directory, "missing.mjs"), directory }));
  await visit({ directory });
});

it("the threads of a cluster that has lost its directory are not reused", async () => {
  const directory = temporaryFolder();
  const cluster = await start({ directory });
  const lost = await threadOf(cluster);
  rmSync(directory, { recursive: true });
  await expect.poll(() => cluster.stopReason).toBeDefined();
  await cluster.stop();
  expect(await visit()).not.toBe(lost);
});

it.runIf(process.platform === "linux").each<[string, (folder: string) => SupervisorOptions]>([
  ["directory", (folder) => ({ directory: join(folder, "data") })],
  ["directories", () => ({ directories: [temporaryFolder()] })],
  ["attach", (folder) => ({ directory: join(folder, "data"), attach: true })],
  ["archive", (folder) => ({ directory: join(folder, "data"), archive: join(folder, "archive") })],
  ["record", (folder) => ({ directory: join(folder, "data"), record: join(folder, "records"), repair: true })],
])("with %s, idle threads hold no file, and resume the cluster", async (_, optionsIn) => {
  const folder = realpathSync(temporaryFolder());
  const options = { ...REUSING, ...optionsIn(folder) };
  let count = 0;
  const resume = async () => {
    const cluster = await Supervisor.start(options);
    expect((await cluster.propose(null, PATIENT)).result).toBe(++count);
    const thread = await threadOf(cluster);
    await cluster.stop();
    const files = readdirSync("/proc/self/fd").map((fd) => unlessThrown(() => readlinkSync(`/proc/self/fd/${fd}`)));
    expect(files.filter((file) => file?.startsWith(String(options.directories?.[0] ?? folder)))).toEqual([]);
    return thread;
  };
  await inTime(async () => expect(await resume()).toBe(await resume()));
});

it("open reuses the thread that runs the methods, without its objects", async () => {
  const visitObject = async () => {
    const classes = new URL("./fixtures/resident-classes.ts", import.meta.url);
    const app = await open<typeof Classes>(classes, { peers: 1, reuseThreads: true, durability: "process" });
    return app.Resident.get("a")
      .visit()
      .finally(() => app.stop());
  };
  await inTime(async () => {
    const { threadId } = await visitObject();
    expect(await visitObject()).toEqual({ threadId, count: 1 });
  });
});

it("reused threads print all their output, and keep no process alive", async () => {
  const built = pathToFileURL(compiled("test/cluster/threads/fixtures/resident.ts")).href;
  const app = compiled("test/cluster/threads/fixtures/reusing-app.ts");
  const { stdout } = await promisify(execFile)(process.execPath, [app, built]);
  const lines = ["first", "second"].flatMap((name) => [1, 2, 3].map((line) => `${name} ${line}`));
  expect(stdout.trim().split("\n")).toEqual([...lines, "idle supervisors: 1"]);
});

it("idle threads end by themselves", async () => {
  await visit();
  expect(workers()).toBeGreaterThan(0);
  await expect.poll(workers, { interval: 1_000 }).toBe(0);
});
