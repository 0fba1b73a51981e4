import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chown, mkdir, mkdtemp, readdir, rm, stat, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { FileQueue } from "../../../src/cluster/archive/buckets/file-queue.ts";
import { FolderBucket } from "../../../src/cluster/archive/buckets/folder-bucket.ts";
import { failureOf, namesIn } from "./fixtures/buckets.ts";

const system = vi.hoisted(() => ({ link: "works", aheadMs: 0 }));
vi.mock("../../../src/timers.ts", async (original) => ({
  ...(await original<typeof import("../../../src/timers.ts")>()),
  wallNow: () => Date.now() + system.aheadMs,
}));
vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  async function link(from: string, to: string): Promise<void> {
    if (system.link === "is missing") throw Object.assign(new Error("no links"), { code: "ENOTSUP" });
    if (system.link === "fails") throw Object.assign(new Error("the disk has failed"), { code: "EIO" });
    if (system.link === "is repeated") await fs.link(from, to);
    await fs.link(from, to);
  }
  return { ...fs, link };
});

const BYTES = Buffer.from("bytes");
let folder: string;
beforeEach(async () => {
  Object.assign(system, { link: "works", aheadMs: 0 });
  folder = await mkdtemp(join(tmpdir(), "flotilla-bucket-"));
});
afterEach(() => rm(folder, { recursive: true }));

it("creates nothing by reading, and never a parent", async () => {
  await namesIn(new FolderBucket(join(folder, "archive")), "log");
  const bucket = new FolderBucket(join(folder, "disk/archive"));
  const calls = [bucket.get("log/1"), bucket.create("log/1", BYTES), bucket.delete(["log/1"]), namesIn(bucket, "log")];
  for (const error of await Promise.all(calls.map(failureOf))) {
    expect(error).toMatchObject({ code: "ERR_ARCHIVE_FAILED", message: expect.stringMatching(/disk does not exist/) });
  }
  expect(await readdir(folder)).toEqual([]);
});

it("does not take a file for an empty archive", async () => {
  await writeFile(join(folder, "file"), "");
  expect((await failureOf(namesIn(new FolderBucket(join(folder, "file")), "log"))).message).toMatch(/is a file/);
});

it("does not list the files of systems", async () => {
  const bucket = new FolderBucket(folder);
  await bucket.create("log/1", BYTES);
  for (const name of [".DS_Store", "._1", "lost+found", "Thumbs.db", "1 (copy)"]) {
    await writeFile(join(folder, "log", name), "");
  }
  expect(await namesIn(bucket, "log")).toEqual(["1"]);
});

it.each([0, 86_400_000])("removes what a kill has left, but no new draft, with a clock %i ms ahead", async (ms) => {
  system.aheadMs = ms;
  const unfinished = join(folder, ".unfinished");
  await mkdir(unfinished);
  for (const name of ["old", "new"]) await writeFile(join(unfinished, name), "");
  await utimes(join(unfinished, "old"), 1, 1);
  await new FolderBucket(folder).create("log/1", BYTES);
  expect(await readdir(unfinished)).toEqual(["new"]);
});

it("recognizes its own link when a file server repeats the request", async () => {
  system.link = "is repeated";
  expect(await new FolderBucket(folder).create("log/1", BYTES)).toBe(true);
});

it("does not take a link that has failed for a file that exists", async () => {
  system.link = "fails";
  expect((await failureOf(new FolderBucket(folder).create("log/1", BYTES))).message).toContain("the disk has failed");
});

it("without links, finishes the file of a writer that was killed after its claim", async () => {
  system.link = "is missing";
  const claim = join(folder, ".unfinished/log.1.claim");
  await mkdir(claim, { recursive: true });
  await writeFile(join(claim, "draft"), "earlier");
  const bucket = new FolderBucket(folder);
  expect(await bucket.create("log/1", BYTES)).toBe(false);
  expect(await bucket.get("log/1")).toEqual(Buffer.from("earlier"));
  expect(existsSync(claim)).toBe(false);
});

it.runIf(process.geteuid?.() === 0)("gives what root creates to the folder's owner", async () => {
  await chown(folder, 1234, 1234);
  await new FolderBucket(folder).create("log/1", BYTES);
  for (const name of [".unfinished", "log", "log/1"]) expect((await stat(join(folder, name))).uid).toBe(1234);
});

it.skipIf(process.platform === "win32")("blocks one thread of the pool while its file system hangs", async () => {
  // Opening a pipe blocks until it has a writer.
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const read = () => failureOf(new FolderBucket(folder, 20).get("pipe"));
  const errors = [...(await Promise.all(Array.from({ length: 8 }, read))), await read()];
  for (const { message } of errors) expect(message).toMatch(/has not answered/);
  await writeFile(pipe, "");
  await expect.poll(() => new FolderBucket(folder).get("none").catch(() => "stalled")).toBeUndefined();
});

it.skipIf(process.platform === "win32")("settles every call by its signal while its file system hangs", async () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const [bucket, controller] = [new FolderBucket(folder), new AbortController()];
  const { signal } = controller;
  const calls = [
    bucket.get("pipe", signal),
    bucket.create("log/1", BYTES, signal),
    bucket.delete(["log/1"], signal),
    bucket.now(signal),
    bucket.createdAt("log/1", signal),
    namesIn(bucket, "log", undefined, signal),
  ].map(failureOf);
  expect(await readdir(folder)).toEqual(["pipe"]);
  controller.abort();
  for (const { code } of await Promise.all(calls)) expect(code).toBe("ERR_ABORTED");
  await writeFile(pipe, "");
});

it("an abort ends the wait for a running task, and drops a waiting one", async () => {
  const queue = new FileQueue(60_000);
  const controller = new AbortController();
  let finish = () => {};
  const waiting = vi.fn(async () => {});
  const calls = [() => new Promise<void>((resolve) => (finish = resolve)), waiting].map((task) =>
    failureOf(queue.run(task, controller.signal)),
  );
  controller.abort("enough");
  expect(await Promise.all(calls)).toEqual(["enough", "enough"]);
  const next = queue.run(async () => "next");
  finish();
  expect(await next).toBe("next");
  expect(waiting).not.toHaveBeenCalled();
});
