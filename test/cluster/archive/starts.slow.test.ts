import { describe, expect, inject, test, vi } from "vitest";
import { checkedText } from "../../../src/cluster/directory/checked-json.ts";
import { seeds } from "../../built/seed.ts";
import { contains, type Directory } from "./fixtures/model-cluster.ts";
import { idOf } from "./fixtures/random-run.ts";
import { type Run, World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

// Which directories may continue an archive, and what a start waits for.

const MISMATCH = { code: "ERR_ARCHIVE_MISMATCH" };

async function archive(world: World, run: Run): Promise<void> {
  await world.pass(10);
  world.write(run, 3);
  expect(await world.finish("archived()", world.archived(run))).toBe(true);
}

async function kill(world: World, { process }: Run): Promise<void> {
  process.isAlive = false;
  await world.pass(1_000);
}

/** A killed writer, and a copy that was taken before its last segment. */
async function writerAndCopy(beforeLast = (_: Directory) => {}) {
  const world = new World(1);
  const writer = world.newDirectory();
  const run = await world.started(writer);
  await archive(world, run);
  const copy = { ...writer };
  beforeLast(writer);
  await archive(world, run);
  await kill(world, run);
  return { world, writer, copy };
}

/** Leaves in the list of writers only what an earlier version records. */
function forgetTerms(directory: Directory, lastIndex?: number): void {
  const { cluster, writers } = JSON.parse(directory.writers[0] as string);
  const earlier = writers.map(({ id, url }: { id: string; url: string }) => ({ id, url, lastIndex }));
  directory.writers = [checkedText({ cluster, writers: earlier })];
}

async function expectToContinue(world: World, directory: Directory): Promise<void> {
  const run = await world.started(directory);
  expect(run.conflict).toBeUndefined();
  await archive(world, run);
  expect(idOf(await world.restore())).toBe(directory.tip.id);
}

describe("the history of a directory", () => {
  test.each([true, false])("survives runs without the archive (that update it: %s)", async (updates) => {
    const { world, writer, copy } = await writerAndCopy();
    for (const directory of [writer, writer, copy, copy]) await world.runWithoutArchive(directory, 10, updates);
    expect((await world.started(copy)).conflict).toMatchObject(MISMATCH);
    await expectToContinue(world, writer);
  });

  test("lacks a term that the original has begun after the copy, although the copy reaches the same", async () => {
    const { world, writer, copy } = await writerAndCopy((directory) => directory.term++);
    await world.runWithoutArchive(copy, 10, false);
    expect(copy.term).toBe(writer.term);
    expect((await world.started(copy)).conflict).toMatchObject(MISMATCH);
  });

  test("ends with its log, if its list of writers was copied later than its stores", async () => {
    const { world, writer, copy } = await writerAndCopy();
    copy.writers = writer.writers;
    for (let run = 0; run < 2; run++) await world.runWithoutArchive(copy, 10, true);
    expect((await world.started(copy)).conflict).toMatchObject(MISMATCH);
  });

  test("has the entries that a kill has kept out of its list of writers", async () => {
    const { world, writer, copy } = await writerAndCopy();
    writer.writers = copy.writers;
    for (let run = 0; run < 2; run++) await world.runWithoutArchive(writer, 10, true);
    await expectToContinue(world, writer);
  });

  test("is taken from the disk that knows most", async () => {
    const { world, writer, copy } = await writerAndCopy();
    for (let run = 0; run < 2; run++) await world.runWithoutArchive(writer, 10, false);
    writer.writers = [...copy.writers, ...writer.writers, ...copy.writers];
    await expectToContinue(world, writer);
  });

  test.each([true, false])("is found in the log if it was recorded without terms (updated: %s)", async (updates) => {
    const { world, writer, copy } = await writerAndCopy();
    for (const directory of [writer, copy]) {
      forgetTerms(directory);
      await world.runWithoutArchive(directory, 10, updates);
    }
    expect((await world.started(copy)).conflict).toMatchObject(MISMATCH);
    await expectToContinue(world, writer);
  });

  test("is repaired if an earlier version has recorded the end of a lagging store", async () => {
    const { world, writer, copy } = await writerAndCopy();
    forgetTerms(writer, copy.tip.index);
    await expectToContinue(world, writer);
  });

  test.each(seeds(20, inject("seed")))("never lets a start continue another one (seed %i)", async (seed) => {
    const world = new World(seed, { bound: 5 });
    const below = (count: number) => Math.floor(world.random() * count);
    const directories = [world.newDirectory()];
    for (let step = 0; step < 20; step++) {
      const directory = directories[below(directories.length)] as Directory;
      if (below(3) === 0) {
        await world.runWithoutArchive(directory, 1 + below(12), below(2) === 0);
        continue;
      }
      const isPrefix = contains(directory.tip, world.oracle.latest);
      // The world objects if the last writer is refused.
      const run = await world.started(directory);
      if (!isPrefix) expect(run.conflict).toMatchObject(MISMATCH);
      for (let writes = below(4); writes > 0 && run.conflict === undefined; writes--) {
        if (below(3) === 0) directories.push({ ...directory });
        if (below(3) === 0) directory.term++;
        if (below(2) === 0) await archive(world, run);
        else world.write(run, 3);
      }
      await kill(world, run);
    }
  });
});

test("of two first starts, one serves", async () => {
  const world = new World(1);
  const runs = [world.start(world.newDirectory()), world.start(world.newDirectory())];
  await world.until("a conflict", () => runs.some(({ conflict }) => conflict !== undefined));
  await world.pass(4_000);
  expect(runs.map(({ process }) => process.isAlive).sort()).toEqual([false, true]);
  expect(runs.find(({ process }) => !process.isAlive)?.conflict?.message).toContain("two instances");
});

describe("a slow archive", () => {
  /** Starts a directory whose requests each take this long. */
  async function startSlowly(world: World, directory: Directory, delayMs: number): Promise<Run> {
    const bucket = world.store.bucket.bind(world.store);
    const pause = () => new Promise<void>((resolve) => world.time.after(delayMs, resolve));
    vi.spyOn(world.store, "bucket").mockImplementationOnce((...given) => {
      const fast = bucket(...given);
      return {
        ...fast,
        get: (...request) => pause().then(() => fast.get(...request)),
        async *list(...request) {
          await pause();
          yield* fast.list(...request);
        },
      };
    });
    const run = world.start(directory);
    await world.pass(0);
    return run;
  }

  test("delays a start by a few seconds, with a warning", async () => {
    const { world, writer } = await writerAndCopy();
    const run = await startSlowly(world, writer, 2_000);
    await world.pass(4_000);
    expect(run.archiver).toBeDefined();
    expect(world.warnings).toEqual([expect.stringContaining("it is slow or unreachable")]);
    await archive(world, run);
  });

  test("delays a change of owner by less than a second", async () => {
    const { world, writer } = await writerAndCopy();
    Object.assign(world.settings, { replacesOwner: true });
    const run = await startSlowly(world, writer, 2_000);
    await world.pass(1_000);
    expect(run.archiver).toBeDefined();
    await archive(world, run);
    expect(world.warnings[0]).toContain("it is slow or unreachable");
  });

  test("refuses a copy as soon as its last segment is read", async () => {
    const { world, copy } = await writerAndCopy();
    const run = await startSlowly(world, copy, 850);
    await world.pass(3_100);
    expect([run.archiver, run.conflict]).toMatchObject([undefined, MISMATCH]);
  });
});

describe("a read-only owner", () => {
  test("sends no request, also while old files expire, until a change is made through it", async () => {
    const { world, writer } = await writerAndCopy();
    const { requests } = world.store;
    const run = await world.started(writer, true);
    await world.pass(2 * 3_600_000);
    await run.archiver?.archived(undefined, true);
    expect([world.store.requests, run.archiver?.status.lagMs]).toEqual([requests, 0]);
    world.write(run);
    await world.pass(2_000);
    expect(idOf(await world.restore())).toBe(writer.tip.id);
  });

  test("sends the commands of the previous owner if a process that may write waits for them", async () => {
    const { world, writer } = await writerAndCopy();
    world.entries.commit(writer, 1, world.now, world.now);
    const run = await world.started(writer, true);
    expect(await world.finish("archived()", world.archived(run))).toBe(true);
    expect(idOf(await world.restore())).toBe(writer.tip.id);
  });
});
