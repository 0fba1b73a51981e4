import { type ChildProcess, execFileSync, fork } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync, renameSync, truncateSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { Verification } from "../../../../src/actors/supervision/healing/verification.ts";
import { LmdbStore, noGate } from "../../../../src/storage/index.ts";
import { StoreReader } from "../../../../src/storage/inspection/read-store.ts";
import { setTimeout } from "../../../../src/timers.ts";
import { appendSingles, lastBatch } from "../../../storage/fixtures/batches.ts";
import { OPTIONS } from "../../../storage/fixtures/options.ts";
import { raftError, temporaryFolder } from "../../fixtures/cluster.ts";

vi.mock("node:child_process", async (original) => {
  const module = await original<typeof import("node:child_process")>();
  return { ...module, fork: vi.fn(module.fork) };
});
// A store counts as slow only when a test says so.
vi.mock("../../../../src/timers.ts", async (original) => ({ ...(await original()), setTimeout: vi.fn() }));

beforeEach(() => void vi.clearAllMocks());
afterEach(() => expect(running().length).toBe(0));

const hasProc = existsSync("/proc/self/fd");
const started = () => vi.mocked(fork).mock.results.map(({ value }) => value as ChildProcess);
const running = () => started().filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);

/** Waits until `count` readings have begun. @returns a function that makes the last of them count as slow. */
async function begun(count: number): Promise<() => void> {
  const { calls } = vi.mocked(setTimeout).mock;
  await expect.poll(() => calls.length).toBe(count);
  return calls[count - 1]?.[0] as () => void;
}

async function sound(): Promise<string> {
  const path = join(temporaryFolder(), "store");
  const opened = await LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate });
  appendSingles(opened, lastBatch(opened, 1), 10);
  await opened.close();
  return path;
}

/** A store whose reader waits forever, to open a named pipe. */
async function hung(): Promise<string> {
  const path = await sound();
  const file = join(path, "bookmark");
  renameSync(file, `${file}.old`);
  execFileSync("mkfifo", [file]);
  return path;
}

/** Verifies the stores at once. Each outcome is "sound" or the error's message. */
function verifyAll(paths: readonly string[]) {
  const verification = new Verification({ verify: "full", durability: "process", emit: () => {} });
  const aborts = paths.map(() => new AbortController());
  const abortAll = () => aborts.map((abort) => abort.abort());
  onTestFinished(() => void abortAll());
  const outcomes = aborts.map(({ signal }, at) =>
    verification.verify(`p${at + 1}`, paths[at] as string, signal).then(
      () => "sound",
      (error: Error) => error.message,
    ),
  );
  return { outcomes, aborts, abortAll };
}

const ABORTED = expect.stringContaining("aborted");

it("reads sound stores in one process", async () => {
  const { outcomes } = verifyAll([await sound(), await sound(), await sound()]);
  expect(await Promise.all(outcomes)).toEqual(["sound", "sound", "sound"]);
  expect(started().length).toBe(1);
});

it("reads the stores after a damaged one in a new process", async () => {
  const damaged = await sound();
  truncateSync(join(damaged, "data.mdb"), 9_000);
  const { outcomes } = verifyAll([await sound(), damaged, await sound(), await sound()]);
  expect(await Promise.all(outcomes)).toEqual(["sound", expect.stringContaining("is broken"), "sound", "sound"]);
  expect(started().length).toBe(2);
});

it("blames a crash on the store that was being read, if it also crashes a new process", async () => {
  const { outcomes } = verifyAll([await sound(), await hung(), await sound()]);
  await begun(2);
  started()[0]?.kill("SIGABRT");
  await expect.poll(() => started().length).toBe(2);
  const second = started()[1] as ChildProcess;
  await begun(3);
  second.kill("SIGABRT");
  const crash = expect.stringMatching(/store of p2 .* crashed the process that was reading it \(SIGABRT\)/);
  expect(await Promise.all(outcomes)).toEqual(["sound", crash, "sound"]);
  expect(started().length).toBe(3);
});

it("does not blame a sound store for the crash of a process that has read another one", async () => {
  const [first, path] = [await sound(), await hung()];
  const { outcomes } = verifyAll([first, path]);
  await begun(2);
  started()[0]?.kill("SIGABRT");
  renameSync(join(path, "bookmark.old"), join(path, "bookmark"));
  expect(await Promise.all(outcomes)).toEqual(["sound", "sound"]);
  expect(started().length).toBe(2);
});

it("reads the other stores in a second process while one hangs", async () => {
  const { outcomes, abortAll } = verifyAll([await sound(), await hung(), await sound(), await sound()]);
  (await begun(2))();
  expect(await Promise.all(outcomes.toSpliced(1, 1))).toEqual(["sound", "sound", "sound"]);
  expect(started().length).toBe(2);
  expect(running().map(({ pid }) => pid)).toEqual([started()[0]?.pid]);
  abortAll();
  expect(await outcomes[1]).toEqual(ABORTED);
});

it("reads at most two stores at the same time, and goes on when one of them is aborted", async () => {
  const { outcomes, aborts, abortAll } = verifyAll([await hung(), await hung(), await sound()]);
  (await begun(1))();
  (await begun(2))();
  await new Promise(setImmediate);
  expect(started().length).toBe(2);
  aborts[0]?.abort();
  expect(await outcomes[2]).toBe("sound");
  abortAll();
  expect(await Promise.all(outcomes)).toEqual([ABORTED, ABORTED, "sound"]);
});

it.skipIf(!hasProc)("keeps no file of a store open or mapped once it has been read", async () => {
  const path = await sound();
  const reader = new StoreReader();
  onTestFinished(() => reader.close());
  await reader.read({ path, depth: "all", write: "disk" });
  const proc = `/proc/${started()[0]?.pid}`;
  const files = readdirSync(`${proc}/fd`).map((fd) => readlinkSync(`${proc}/fd/${fd}`));
  expect(files.join("\n") + readFileSync(`${proc}/maps`, "utf8")).not.toContain(dirname(path));
  expect((await raftError(reader.read({ path, depth: "all" }, { signal: AbortSignal.abort() }))).code).toBe(
    "ERR_ABORTED",
  );
  await reader.close();
});
