import { execFile } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { afterEach, expect, test, vi } from "vitest";
import { fitted, heapLimits } from "../../src/base/system/memory-limit.ts";
import { parseOptions } from "../../src/cluster/options/supervisor-options.ts";
import { spawnThread } from "../../src/cluster/threads/thread.ts";
import { limitsOf } from "../../src/services/etcd/limits.ts";
import { parseHostOptions } from "../../src/services/hosts/options.ts";
import { parseObjectOptions } from "../../src/services/object/serving/options.ts";
import { builtUrl, compiled } from "../built/compiled.ts";
import { ownModule } from "../built/home.ts";

const MIB = 1 << 20;
const limitTo = (bytes: number | undefined) => vi.spyOn(process, "constrainedMemory").mockReturnValue(bytes as number);
afterEach(() => vi.restoreAllMocks());

test.each([0, undefined, 2 ** 64, 2_048 * MIB])("a limit of %s changes nothing", (limit) => {
  limitTo(limit);
  expect(fitted(64 * MIB)).toBe(64 * MIB);
  expect(heapLimits()).toEqual({ maxYoungGenerationSizeMb: 24 });
  expect(heapLimits(192)).toEqual({ maxYoungGenerationSizeMb: 192 });
});

test.each([
  [1_024 * MIB, 32],
  [512 * MIB, 16],
  [512e6, 16],
  [256 * MIB, 8],
  [1, 4],
])("under a limit of %d bytes, 64 MiB become %d", (limit, mib) => {
  limitTo(limit);
  expect(fitted(64 * MIB)).toBe(mib * MIB);
});

test("the defaults follow the limit, and explicit options win", () => {
  limitTo(256 * MIB);
  expect(parseOptions({})).toMatchObject({ cacheBytes: 2 * MIB, maxPendingBytes: 8 * MIB });
  expect(parseHostOptions({ etcd: { hosts: ["127.0.0.1"], prefix: "a/" } }).maxPendingBytes).toBe(8 * MIB);
  expect(parseObjectOptions({}).cacheBytes).toBe(8 * MIB);
  expect(limitsOf().maxClientBytes).toBe(32 * MIB);
  const explicit = parseOptions({ logCacheBytes: 100 * MIB, maxPendingBytes: 200 * MIB });
  expect(explicit).toMatchObject({ cacheBytes: 100 * MIB, maxPendingBytes: 200 * MIB });
  expect(parseObjectOptions({ objectCacheBytes: 100 * MIB }).cacheBytes).toBe(100 * MIB);
});

test("the default of maxPendingBytes has room for the largest command", () => {
  limitTo(256 * MIB);
  expect(parseOptions({ maxCommandBytes: 20 * MIB }).maxPendingBytes).toBe(20 * MIB);
});

test("a new thread gets a small young generation, and Node's own limit for the old one", async () => {
  limitTo(256 * MIB);
  expect(heapLimits()).toEqual({ maxYoungGenerationSizeMb: 3 });
  const worker = spawnThread("cluster/threads/task-thread", { workerData: { module: "version" } }).on(
    "error",
    () => {},
  );
  const { resourceLimits } = worker;
  await worker.terminate();
  expect(resourceLimits).toMatchObject({ maxYoungGenerationSizeMb: 3 });
});

test("a memory limit never enlarges a young generation", () => {
  limitTo(1_800 * MIB);
  expect([12, 192].map((usualMb) => heapLimits(usualMb).maxYoungGenerationSizeMb)).toEqual([12, 24]);
});

test.each([
  ["actors/peer/peer", 24],
  ["actors/supervision/supervisor-thread", 24],
  ["services/object/runner/runner-thread", 24],
  ["services/hosts/replica-thread", 12],
] as const)("without a limit, the young generation of %s has %d MB", async (module, megabytes) => {
  limitTo(undefined);
  const worker = spawnThread(module, {}).on("error", () => {});
  const { resourceLimits } = worker;
  await worker.terminate();
  expect(resourceLimits).toMatchObject({ maxYoungGenerationSizeMb: megabytes });
});

test.each([
  ["no flag", [], "", 48],
  ["a flag on the command line", ["--max-semi-space-size=32"], "", 96],
  ["a flag in NODE_OPTIONS", [], "--max-semi-space-size=32", 96],
])("with %s, V8 gives a state machine the expected young generation", async (_, flags, NODE_OPTIONS, megabytes) => {
  const args = ["--max-old-space-size=500", ...flags, compiled("test/base/fixtures/print-heap-limit.ts")];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_OPTIONS } });
  expect(Number(stdout) / MIB).toBe(500 + megabytes);
});

test("a thread fits its own caches to the limit that its parent has read", async () => {
  limitTo(256 * MIB);
  heapLimits();
  const module = JSON.stringify(new URL("src/base/system/memory-limit.js", builtUrl()).href);
  const code = `import(${module}).then(({ fitted }) => require("node:worker_threads").parentPort.postMessage(fitted(64)))`;
  expect(await once(new Worker(code, { eval: true, execArgv: [] }), "message")).toEqual([8]);
});

test("a thread with one of flotilla's own machines has the usual young generation", async () => {
  const worker = spawnThread("cluster/threads/task-thread", {
    imports: ownModule("services/object/store/object-store").href,
  });
  const { resourceLimits } = worker.on("error", () => {});
  await worker.terminate();
  expect(resourceLimits).toMatchObject(heapLimits());
});
