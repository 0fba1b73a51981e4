import { execFile } from "node:child_process";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { makeProject, type Project } from "./project.ts";

// Checks what each entry point and thread of the built package loads. V8's coverage lists the scripts of each thread.

/** What one thread has loaded. */
interface Loaded {
  /** The number of flotilla's files. */
  readonly files: number;
  /** flotilla's modules in these files, by their paths below `src`. */
  readonly modules: readonly string[];
  readonly packages: readonly string[];
  /** The URLs of all scripts, including those of Node.js. */
  readonly urls: readonly string[];
}

let project: Project;
beforeAll(async () => {
  project = await makeProject();
});
afterAll(() => project[Symbol.asyncDispose]());

/** Runs a program. @returns its output, and what each of its threads and processes has loaded. */
async function run(program: string): Promise<{ stdout: string; threads: Loaded[] }> {
  await project.write("app.js", program);
  const folder = await mkdtemp(join(project.folder, "coverage-"));
  const env = { ...process.env, NODE_V8_COVERAGE: folder };
  const { stdout } = await promisify(execFile)(process.execPath, ["app.js"], { cwd: project.folder, env });
  return { stdout, threads: await Promise.all((await readdir(folder)).map((name) => loadedIn(join(folder, name)))) };
}

async function loadedIn(coverage: string): Promise<Loaded> {
  const { result }: { result: { url: string }[] } = JSON.parse(await readFile(coverage, "utf8"));
  const urls = result.map(({ url }) => url);
  const own = urls.filter((url) => url.includes("/node_modules/flotilla/dist/"));
  const code = (await Promise.all(own.map((url) => readFile(new URL(url), "utf8")))).join("\n");
  // In a bundle, a comment with its path precedes each module.
  const bundled = [...code.matchAll(/^\/\/ (\w\S*)\.js$/gm)].map(([, module = ""]) => module);
  const paths = own.map((url) => url.replace(/.*\/dist\/(.*)\.js$/, "$1"));
  const packages = urls.flatMap((url) => /.*\/node_modules\/([^/]+)/.exec(url)?.[1] ?? []);
  return {
    files: own.length,
    modules: [...bundled, ...paths.filter((path) => !bundled.includes(path))],
    packages: [...new Set(packages)].filter((name) => name !== "flotilla"),
    urls,
  };
}

/**
 * @param unwanted the beginnings of the paths of modules that must not be loaded.
 * @param needed the large packages that are loaded.
 */
function expectLean(loaded: Loaded, maxFiles: number, unwanted: readonly string[], needed: string[] = []): void {
  expect(loaded.modules).toContain("base/errors/errors");
  expect(loaded.modules.filter((module) => unwanted.some((path) => module.startsWith(path)))).toEqual([]);
  expect(loaded.files).toBeLessThanOrEqual(maxFiles);
  expect(loaded.packages.filter((name) => LARGE_PACKAGES.includes(name)).sort()).toEqual(needed);
}

const LARGE_PACKAGES = [
  "@aws-sdk",
  "acorn",
  "bcryptjs",
  "comlink",
  "croner",
  "hono",
  "piscina",
  "tsx",
  "valibot",
  "yaml",
];
const FOR_OBJECTS = ["acorn", "croner"];
/** The parts of the objects that only a call of `open` or `replicate` loads. */
const OBJECTS = ["api", "classes", "executor", "runner", "store"].map((folder) => `services/object/${folder}/`);
const TOOLS = ["cli/", "services/dashboard/", "tools/bench/", "tools/lab/", "tools/page/", "tools/testing/"];
const NOT_IN_THREADS = [...TOOLS, "services/etcd/", "services/hosts/", "cluster/client/client"];
const PEER = "actors/peer/peer";
const SUPERVISOR = "actors/supervision/supervisor-thread";

function threadsOf(threads: readonly Loaded[], start: string): Loaded[] {
  return threads.filter(({ modules }) => modules.includes(start));
}

test.each([
  ["flotilla", 12, [...TOOLS, ...OBJECTS, "services/etcd/", "services/hosts/", "actors/peer/", "raft/raft"]],
  ["flotilla/raft", 3, [...TOOLS, "actors/", "machine/", "storage/", "home"]],
  ["flotilla/etcd", 16, [...TOOLS, "services/object/", "services/hosts/host", "actors/peer/"]],
  ["flotilla/hosts", 16, [...TOOLS, "services/object/", "services/etcd/member/", "actors/peer/"]],
  [
    "flotilla/testing",
    11,
    ["cli/", "tools/page/", "services/etcd/", "services/object/", "tools/lab/", "tools/testing/simulator/world"],
  ],
])("importing %s loads only its own bundles", async (name, maxFiles, unwanted) => {
  const { threads } = await run(`import "${name}";`);
  expect(threads).toHaveLength(1);
  for (const thread of threads) {
    expectLean(thread, maxFiles, unwanted);
    expect(thread.packages).toEqual([]);
  }
});

test("a peer with a machine in TypeScript loads no tool", async () => {
  await project.write("machine.ts", "export default class { apply() {} query() {} snapshot(): void {} restore() {} }");
  const { threads } = await run(`
    import { Supervisor } from "flotilla";
    const machine = new URL("./machine.ts", import.meta.url);
    await (await Supervisor.start({ peers: 1, machine, snapshotEvery: 0 })).stop();`);
  const modules = threadsOf(threads, PEER).flatMap((thread) => thread.modules);
  expect(modules).toContain("machine/loading/tsx");
  expect(modules.filter((module) => TOOLS.some((path) => module.startsWith(path)))).toEqual([]);
});

test("the dashboard loads Hono, and no other tool", async () => {
  const { threads } = await run(`import "flotilla/dashboard";`);
  expect(threads).toHaveLength(1);
  for (const thread of threads)
    expectLean(thread, 20, ["cli/", "tools/lab/", "tools/page/", "tools/testing/"], [...FOR_OBJECTS, "hono"]);
});

test("the live page loads nothing of the dashboard", async () => {
  const { threads } = await run(`import "flotilla/page";`);
  expect(threads[0]?.modules).toContain("base/system/secret-url");
  expect(threads[0]?.packages).not.toContain("hono");
});

test("the harness of benchmarks loads neither the built-in ones nor what replaces the global clocks", async () => {
  const { threads } = await run(`import "flotilla/bench";`);
  expect(threads).toHaveLength(1);
  const unwanted = ["cli/", "services/", "tools/bench/latency", "tools/testing/globals/", "tools/testing/simulator/"];
  for (const thread of threads) expectLean(thread, 60, unwanted, ["hono"]);
});

test("a simulated cluster starts no thread, and loads no objects", async () => {
  const { threads } = await run(`import { simulateCluster } from "flotilla/testing"; await simulateCluster();`);
  expect(threads).toHaveLength(1);
  for (const thread of threads)
    expectLean(thread, 20, ["cli/", "tools/page/", "services/etcd/", "services/object/", "tools/lab/"]);
});

test("the lab's grader loads neither the simulator nor objects", async () => {
  await project.write("raft.js", "export default class {}");
  const { threads } = await run(`
    process.argv.push("lab", "--raft", "raft.js", "BasicAgree3B");
    await import("./node_modules/flotilla/dist/cli/main.js");
    process.exitCode = 0;`);
  const graders = threadsOf(threads, "tools/lab/grader/sandbox");
  // The command's thread, and that of its pool.
  expect(graders).toHaveLength(2);
  const isUnwanted = (module: string) => module.startsWith("services/") || module === "tools/testing/simulator/world";
  expect(graders.flatMap(({ modules }) => modules.filter(isUnwanted))).toEqual([]);
});

const MACHINE = "apply() {} query() {} snapshot() { return new Uint8Array(); } restore() {}";

test.each([
  ["the built-in state machine", "undefined"],
  ["a user's state machine", `new URL("machine.js", import.meta.url)`],
])("a cluster with %s loads only what it runs", async (_, machine) => {
  await project.write("machine.js", `export default class { ${MACHINE} }`);
  const { threads } = await run(`
    import { Supervisor } from "flotilla";
    const supervisor = await Supervisor.start({ peers: 1, machine: ${machine} });
    await supervisor.propose({ op: "put", key: "k", value: 1 }, { timeoutMs: 60_000 });
    await supervisor.stop();`);
  const [peers, supervisors] = [threadsOf(threads, PEER), threadsOf(threads, SUPERVISOR)];
  expect([threads.length, peers.length, supervisors.length]).toEqual([3, 1, 1]);
  const ofArchive = threads.flatMap(({ modules }) => modules.filter((module) => module.startsWith("cluster/archive/")));
  const forEveryStart = ["archived-log", "has-writers", "location", "takeover-note"];
  expect(ofArchive.sort()).toEqual(forEveryStart.map((module) => `cluster/archive/${module}`));
  const others = [...NOT_IN_THREADS, "services/object/", "encoding/"];
  for (const peer of peers) expectLean(peer, 10, [...others, "actors/supervision/", "cluster/options/schema"]);
  for (const supervisor of supervisors) {
    expectLean(supervisor, 8, [...others, "actors/peer/", "raft/raft", "machine/codec/codec"]);
    expect(supervisor.packages).toEqual([]);
  }
  const urls = threads.flatMap((thread) => thread.urls);
  expect(urls).toContain("node:worker_threads");
  expect(urls.filter((url) => url.includes("undici"))).toEqual([]);
  expect(urls.filter((url) => /\/lmdb\/(dist\/)?[^/]+$/.test(url))).toHaveLength(1);
});

test.each([
  ["with a global `document`", "", `globalThis.document = { baseURI: "http://localhost/" };`],
  ["without lmdb's CommonJS build", "node_modules/lmdb/dist/index.cjs", ""],
])("a store opens %s", async (_, pruned, prelude) => {
  await using own = await makeProject("app", ["lmdb"]);
  if (pruned) await rm(join(own.folder, pruned));
  const program = `${prelude}
    const { loadLmdb } = await import("./node_modules/flotilla/dist/storage/lmdb/load-lmdb.js");
    await (await loadLmdb()).open("store", {}).close();`;
  await own.write("app.js", program);
  await promisify(execFile)(process.execPath, ["app.js"], { cwd: own.folder });
  expect(await readdir(join(own.folder, "store"))).toContain("data.mdb");
});

test("code that imports lmdb beside a store has its own copy, and its reads do not disturb the store", async () => {
  const { stdout } = await run(`
    import { mkdirSync } from "node:fs";
    import lmdb, { allDbs } from "lmdb";
    import { noGate } from "flotilla/storage";
    import { openEnvironment } from "./node_modules/flotilla/dist/storage/lmdb/lmdb-records.js";
    import { decodeRecord, sealMachineRecord } from "./node_modules/flotilla/dist/storage/tables/codec.js";
    mkdirSync("store");
    const records = await openEnvironment({ path: "store", durability: "process", gate: noGate });
    const own = lmdb.open("own", { useVersions: true });
    // To read so long a value, lmdb replaces the thread's native buffer.
    own.putSync("long", "x".repeat(17_000_000), 7);
    console.log(own.get("long").length, lmdb.getLastVersion(), allDbs.size);
    const put = (key) => ({ table: "machine", key, value: sealMachineRecord(key, Buffer.from("v")) });
    for (const key of ["a1", "a2", "a3"]) records.commit([put(key)]);
    console.log(decodeRecord("meta", "machineRecords", records.get("meta", "machineRecords")));
    await records.close();`);
  expect(stdout).toBe("17000000 7 1\n3\n");
});

test("a machine with `state` loads the encoding of objects, and nothing else of them", async () => {
  await project.write("simple.js", "export default class { state = 0; apply() { return ++this.state; } }");
  const { stdout, threads } = await run(`
    import { Supervisor } from "flotilla";
    const supervisor = await Supervisor.start({ peers: 1, machine: new URL("simple.js", import.meta.url) });
    console.log((await supervisor.propose(null, { timeoutMs: 60_000 })).result);
    await supervisor.stop();`);
  expect(stdout).toBe("1\n");
  const peers = threadsOf(threads, "encoding/values/encoder").filter(({ modules }) => modules.includes(PEER));
  expect(peers).toHaveLength(1);
  for (const peer of peers) expectLean(peer, 15, [...NOT_IN_THREADS, "services/object/"], ["acorn"]);
});

test("a state machine that imports flotilla shares its peer's modules", async () => {
  await project.write(
    "extended.js",
    `import { KeyValueMap } from "flotilla";
     export default class extends KeyValueMap {}`,
  );
  const { threads } = await run(`
    import { Supervisor } from "flotilla";
    const supervisor = await Supervisor.start({ peers: 1, machine: new URL("extended.js", import.meta.url) });
    await supervisor.propose({ op: "put", key: "k", value: 1 }, { timeoutMs: 60_000 });
    await supervisor.stop();`);
  const peers = threadsOf(threads, PEER);
  expect(peers).toHaveLength(1);
  for (const peer of peers) {
    expectLean(peer, 17, [...TOOLS, ...OBJECTS, "services/etcd/", "services/hosts/"]);
    expect(new Set(peer.modules).size).toBe(peer.modules.length);
  }
});

test("a peer that stores objects loads no executor", async () => {
  const { stdout, threads } = await run(`
    import { open } from "flotilla";
    const app = await open({ Counter: class { n = 0; add() { return ++this.n; } } }, { directory: "data", peers: 1 });
    console.log(await app.Counter.get("a").add());
    await app.stop();`);
  expect(stdout).toBe("1\n");
  const peers = threadsOf(threads, PEER);
  expect(peers).toHaveLength(1);
  for (const peer of peers)
    expectLean(peer, 15, [...NOT_IN_THREADS, "services/object/executor/", "services/object/runner/"]);
});

test("an archive in a folder loads no client for S3", async () => {
  const { threads } = await run(`
    import { Supervisor } from "flotilla";
    const supervisor = await Supervisor.start({ peers: 1, directory: "archived", archive: "archive" });
    await supervisor.stop();`);
  expect(threadsOf(threads, "cluster/archive/buckets/folder-bucket")).not.toEqual([]);
  expect(threads.flatMap(({ packages }) => packages)).not.toContain("@aws-sdk");
});

test("the process that reads stores loads no peer", async () => {
  // In a cluster this process is killed, and then writes no coverage. Here it has no parent to give it a task.
  const { threads } = await run(`
    await import("./node_modules/flotilla/dist/storage/inspection/reading-process.js").catch(() => {});`);
  expect(threads).toHaveLength(1);
  for (const reader of threads)
    expectLean(reader, 7, [...NOT_IN_THREADS, "services/object/", "actors/peer/", "raft/raft"]);
});

test("all entry points have the same classes, under their own names", async () => {
  const { stdout } = await run(`
    import { RaftError, Supervisor } from "flotilla";
    import { startEtcd } from "flotilla/etcd";
    import { Host } from "flotilla/hosts";
    import { checkLinearizable, openInMemory, simulate, spawnCluster } from "flotilla/testing";
    const failures = await Promise.allSettled([
      startEtcd({ peers: -1 }), Host.start({ etcd: 1 }), spawnCluster({ peers: -1 }), openInMemory({}),
      simulate({ forMs: -1 }), checkLinearizable([], {}, { maxSteps: -1 }),
    ]);
    console.log(failures.map(({ reason }) => reason instanceof RaftError).join(), Supervisor.name, Host.name);`);
  expect(stdout).toBe("true,true,true,true,true,true Supervisor Host\n");
});

test("the bundles keep the names of classes, and the licences of the packages in them", async () => {
  const dist = join(project.folder, "node_modules/flotilla/dist");
  const bundles = (await readdir(dist)).filter((name) => name.endsWith(".bundled.js"));
  const code = (await Promise.all(bundles.map((name) => readFile(join(dist, name), "utf8")))).join("\n");
  // The bundler adds a suffix if two classes in a bundle have one name, which would change their `name`.
  expect(code.match(/\w+\$\d+ = class( extends| \{)|class \w+\$\d+/g)).toBeNull();
  const packagesIn = (pattern: RegExp) => new Set([...code.matchAll(pattern)].map(([, name]) => name));
  expect(packagesIn(/^\/\*! This file includes ([@\w-]+)/gm)).toEqual(packagesIn(/^\/\/ .*node_modules\/([^/]+)/gm));
});
