import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { ArchiveFiles } from "../../../src/cluster/archive/files.ts";
import { segmentFile, takeoverFile } from "../../../src/cluster/archive/format.ts";
import { writerFiles } from "../../../src/cluster/archive/writing/open-writers.ts";
import { enforceRetention } from "../../../src/cluster/archive/writing/retention.ts";
import { Writers } from "../../../src/cluster/archive/writing/writers.ts";
import type { Directory } from "./fixtures/model-cluster.ts";
import { type Run, World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

// Files that are intact but belong elsewhere, as after copying between archives or directories.

/** Archives one batch in a segment of its own. @returns the segment's name. */
async function archive(world: World, run: Run): Promise<string> {
  await world.pass(500);
  world.write(run, 3);
  expect(await world.finish("archived()", world.archived(run))).toBe(true);
  return `log/${world.store.names("log").at(-1)}`;
}

async function begin(settings = {}) {
  const world = new World(1, settings);
  const run = await world.started(world.newDirectory());
  await archive(world, run);
  return { world, run, files: world.store.files, directory: run.cluster.directory };
}

/** Deletes the files that are not among these. */
function rollBack(files: Map<string, Uint8Array>, kept: ReadonlySet<string>): void {
  for (const name of files.keys()) if (!kept.has(name)) files.delete(name);
}

const filesOf = (world: World) => new ArchiveFiles(world.store.bucket(), { attempts: 1, clock: world.time.clock() });

test("a restore does not continue with a segment that has followed another one", async () => {
  const { world, run, files } = await begin();
  const [name, next] = [await archive(world, run), await archive(world, run)];
  const segment = await filesOf(world).segment(Number(name.slice("log/".length)));
  if (segment instanceof Error) throw segment;
  const { number: _number, checksum: _checksum, batches, ...header } = segment;
  files.delete(name);
  await filesOf(world).create(
    name,
    { ...header, writer: "another run" },
    batches.map(({ bytes }) => bytes),
  );
  expect(await world.restore()).toMatchObject({
    code: "ERR_STORAGE_CORRUPT",
    message: expect.stringContaining(`${next} does not continue the segment before it`),
  });
});

test("a copy that has written other entries without the archive does not continue it", async () => {
  const { world, run, files, directory } = await begin();
  const copy: Directory = { ...directory };
  await archive(world, run);
  await world.finish("a stop", world.stop(run));
  copy.term++;
  world.entries.commit(copy, 10, world.now, world.now);
  const before = [...files.keys()];
  const second = world.start(copy);
  await world.until("a conflict", () => second.conflict !== undefined);
  expect(second.conflict?.message).toContain("has entries that this directory does not have");
  expect([...files.keys()]).toEqual(before);
  expect(await world.restore()).toBe(directory.tip);
});

test("a writer does not append to a last segment that is empty", async () => {
  const { world, run, files, directory } = await begin();
  const last = await archive(world, run);
  await world.finish("a stop", world.stop(run));
  files.set(last, new Uint8Array());
  const { conflict } = await world.started(directory);
  expect(conflict?.message).toContain(`cannot be continued: ${filesOf(world).url}/${last}`);
});

test("a writer warns if the archive has lost its last segments, and writes their entries again", async () => {
  const { world, run, files, directory } = await begin({ trustMs: 0 });
  const kept = new Set(files.keys());
  await archive(world, run);
  rollBack(files, kept);
  // The oracle would object to a second segment of the same number.
  run.process.onCreated = () => {};
  world.write(run, 3);
  await world.finish("archived()", run.archiver?.archived() as Promise<unknown>);
  expect(world.warnings).toContainEqual(expect.stringContaining("has lost the segments after"));
  expect(await world.restore()).toBe(directory.tip);
});

test("retention keeps files that are not the archive's, and a damaged segment that may be a takeover", async () => {
  const { world, run, files, directory } = await begin({ minLogBytes: 1 });
  while (world.store.names("bases").length < 3) await archive(world, run);
  await world.finish("a stop", world.stop(run));
  const others = ["log/notes.txt", "log/1", "bases/README", "data/0.bak", "takeovers/.keep", takeoverFile(2)];
  for (const name of [...others, segmentFile(2)]) files.set(name, new Uint8Array());
  expect(await enforceRetention(filesOf(world), 0, 0)).toBeGreaterThan(2);
  expect(files.has(segmentFile(1))).toBe(false);
  expect([...files.keys()]).toEqual(expect.arrayContaining([...others, segmentFile(2)]));
  expect(await world.restore()).toBe(directory.tip);
});

/** The list of a directory's runs, in memory. */
function writerList() {
  const save = vi.fn(async (text: string): Promise<void> => {
    list.texts = [text];
  });
  const list = { texts: [] as string[], save };
  const open = (cluster: string) =>
    Writers.open(cluster, { load: async () => list.texts, save: list.save }, async () => undefined);
  return { list, open };
}

test("a run that could not record itself tries again before its first segment", async () => {
  const { list, open } = writerList();
  const writers = await open("c1");
  list.save.mockRejectedValueOnce(new Error("the disk is full"));
  await expect(writers.record("url", { term: 1, lastIndex: 9 })).rejects.toThrow("the disk is full");
  await writers.record("url", { term: 1, lastIndex: 9 });
  expect((await open("c1")).hasWritten("url")).toBe(true);
});

test("a list of runs counts only if it is intact and of this cluster", async () => {
  const { list, open } = writerList();
  await (await open("c1")).record("url", { term: 1, lastIndex: 9 });
  const [text = ""] = list.texts;
  expect((await open("c2")).hasWritten("url")).toBe(false);
  list.texts = [text.slice(0, 20), text.replace('"id"', '"lastIndex":99,"id"')];
  expect((await open("c1")).hasWritten("url")).toBe(false);
  list.texts.push(text);
  expect((await open("c1")).hasWritten("url")).toBe(true);
});

test("a list of runs that no directory has taken is not saved", async () => {
  const storage = writerFiles(async () => [join(tmpdir(), randomUUID())]);
  await expect(storage.save("text")).rejects.toMatchObject({ code: "ERR_STORAGE_FAILED", cause: { code: "ENOENT" } });
});

test("a directory does not continue an archive whose last entry it has replaced since its start", async () => {
  const { world, run, directory } = await begin();
  const copy: Directory = { ...directory };
  await archive(world, run);
  await world.finish("a stop", world.stop(run));
  const stale: Directory = { ...directory };
  const second = world.start(stale);
  await world.pass(0);
  // The one store that had the archive's last entries has been read, and then misses the election.
  stale.tip = copy.tip;
  stale.compacted = copy.compacted;
  world.entries.commit(stale, 10, world.now, world.now);
  await world.until("a conflict", () => second.conflict !== undefined);
  const { tip } = directory;
  expect(second.conflict?.message).toContain(`has another entry ${tip.index} than this directory`);
  expect(await world.restore()).toBe(tip);
});

test("a writer notices that another segment has the number of its last one", async () => {
  const { world, run, files } = await begin();
  const name = await archive(world, run);
  const segment = await filesOf(world).segment(Number(name.slice("log/".length)));
  if (segment instanceof Error) throw segment;
  const { number: _number, checksum: _checksum, batches, ...header } = segment;
  // The base is still there and the next number is free, so only the checksum differs.
  files.delete(name);
  const payload = batches.map(({ bytes }) => bytes);
  await filesOf(world).create(name, { ...header, writer: "another run" }, payload);
  // The oracle has not seen that write, and would object to the conflict.
  vi.spyOn(world.oracle, "lastSender", "get").mockReturnValue(undefined);
  expect(await world.finish("archived()", world.archived(run))).toBe(false);
  expect(run.conflict).toMatchObject({ code: "ERR_ARCHIVE_MISMATCH" });
});
