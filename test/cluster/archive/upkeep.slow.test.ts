import { describe, expect, inject, test, vi } from "vitest";
import { ArchiveFiles } from "../../../src/cluster/archive/files.ts";
import { type BaseName, baseFile, baseIn, pieceFile, segmentFile } from "../../../src/cluster/archive/format.ts";
import { inspectFiles } from "../../../src/cluster/archive/inspect-archive.ts";
import { enforceRetention } from "../../../src/cluster/archive/writing/retention.ts";
import { checkedText } from "../../../src/cluster/directory/checked-json.ts";
import { seeds } from "../../built/seed.ts";
import { idOf } from "./fixtures/random-run.ts";
import { type Run, World, type WorldSettings } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

// The search for missing files and retention, which run beside the uploads.

const filesOf = (world: World) => new ArchiveFiles(world.store.bucket(), { attempts: 1, clock: world.time.clock() });
const basesOf = (world: World) => world.store.names("bases").map(baseIn) as [BaseName, BaseName, ...BaseName[]];
const lastOf = (world: World) => Number(world.store.names("log").at(-1));

/** Commits once a second. */
async function work(world: World, run: Run, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    world.write(run, 3);
    await world.pass(1_000);
  }
}

async function begin(settings: Partial<WorldSettings>, seconds = 3, seed = 1) {
  const world = new World(seed, settings);
  const run = await world.started(world.newDirectory());
  await work(world, run, seconds);
  await world.finish("archived()", world.archived(run));
  return { world, run, directory: run.cluster.directory };
}

/** Moves the last segment of a stopped writer to a higher number. Only the names of those in between matter. */
async function lengthen(world: World, last: number): Promise<void> {
  const [files, first] = [filesOf(world), lastOf(world)];
  const { header } = await files.read<object>(segmentFile(first));
  for (let number = first + 1; number < last; number++) world.store.files.set(segmentFile(number), new Uint8Array());
  await files.create(segmentFile(last), header);
}

test("with 86,400 segments and 100 ms for each request, no upload waits for more than 5 s", async () => {
  const { world, run: first, directory } = await begin({ retainMs: 7_200_000 });
  await world.finish("a stop", world.stop(first));
  await lengthen(world, 86_400);
  Object.assign(world.store, { pageSize: 1_000, requestMs: 100 });
  world.oracle.maxWaitMs = 5_000;
  const run = await world.started(directory);
  await work(world, run, 12);
  run.process.cutOffUntil = world.time.now + 1_000;
  await work(world, run, 5);
  await world.pass(3_585_000);
  world.store.files.delete(segmentFile(50_000));
  await work(world, run, 25);
  expect(world.warnings.at(-1)).toContain(`${segmentFile(50_000)} is missing`);
  expect(idOf(await world.restore())).toBe(directory.tip.id);
});

test.each(seeds(5, inject("seed")))("slow listings, holes and locked files delay no upload (seed %i)", async (seed) => {
  const { world, run: first, directory } = await begin({ retainMs: 200_000, everyMs: 300 }, 3, seed);
  const { store, random } = world;
  await world.finish("a stop", world.stop(first));
  await lengthen(world, 500 + Math.floor(random() * 500));
  Object.assign(store, { pageMs: 150, isLocked: (name: string) => /[37]$/.test(name) });
  world.oracle.maxWaitMs = 5_000;
  // Powers of two are where probes land.
  for (const number of [256, 264, 16, 24, 10 + Math.floor(random() * 480)]) store.files.delete(segmentFile(number));
  let run = await world.started(directory);
  for (let step = 0; step < 12; step++) {
    const fate = random();
    if (fate < 0.2) {
      await world.finish("a stop", world.stop(run));
      run = await world.started(directory);
    } else if (fate < 0.5) run.process.cutOffUntil = world.time.now + 800;
    else if (fate < 0.7) store.files.delete(segmentFile(lastOf(world) - 1));
    await work(world, run, 8);
    await world.pass(random() * 60_000);
  }
  await world.pass(130_000);
  expect(run.conflict).toBeUndefined();
  expect(world.warnings).toContainEqual(expect.stringContaining("is missing, so a new base is uploaded"));
  expect(idOf(await world.restore())).toBe(directory.tip.id);
});

test("a stop ends a long search in time", async () => {
  const { world, run, directory } = await begin({});
  await world.finish("a stop", world.stop(run));
  await lengthen(world, 1_000);
  world.store.pageMs = 200;
  const [second, began] = [await world.started(directory), world.now];
  await world.finish("a stop", world.stop(second));
  expect(world.now - began).toBeLessThan(4_100);
});

test.each(["a restart", "a failure", "a silence"])("a replaced writer fills no hole after %s", async (event) => {
  let { world, run, directory } = await begin({ trustMs: 10_000 });
  const fence = segmentFile(lastOf(world) + 1);
  await world.finish("a takeover", world.takeOver(Number.POSITIVE_INFINITY));
  world.store.files.delete(fence);
  // Without that file, the writer cannot tell that the conflict is a takeover.
  vi.spyOn(world.oracle, "isFenced").mockReturnValue(false);
  if (event === "a restart") {
    run.process.isAlive = false;
    run = await world.started(directory);
  } else if (event === "a failure") run.process.cutOffUntil = world.time.now + 3_000;
  else await world.pass(61_000);
  await work(world, run, 8);
  expect([run.conflict?.code, world.store.files.has(fence)]).toEqual(["ERR_ARCHIVE_MISMATCH", false]);
});

describe("retention", () => {
  /** A stopped writer's archive with several bases, of which all but the last have expired for a `retainMs` of 0. */
  async function history(seconds = 20) {
    const { world, run, directory } = await begin({ minLogBytes: 300 }, seconds);
    await world.finish("a stop", world.stop(run));
    await world.pass(10_000);
    expect(basesOf(world).length).toBeGreaterThan(2);
    return { world, directory, store: world.store };
  }

  test("goes on past a locked piece, and reports it until it is gone", async () => {
    const { world, directory, store } = await history();
    const locked = pieceFile(basesOf(world)[0].id, 1);
    store.isLocked = (name) => name === locked;
    Object.assign(world.settings, { retainMs: 2_000 });
    const { archiver } = await world.started(directory);
    await world.pass(10_000);
    expect(store.names("log").map(Number)[0]).toBe(basesOf(world).at(-1)?.after);
    expect([archiver?.upkeepFailure, archiver?.lastFailure]).toEqual([expect.stringContaining(locked), undefined]);
    store.isLocked = () => false;
    await world.pass(3_000);
    expect([archiver?.upkeepFailure, store.files.has(locked)]).toEqual([undefined, false]);
  });

  test("keeps all that a base needs while it stays listed", async () => {
    const { world, store } = await history();
    const [bases, locked] = [basesOf(world), basesOf(world)[1]];
    store.isLocked = (name) => name === baseFile(locked);
    await expect(enforceRetention(filesOf(world), 0, 0)).rejects.toThrow("it is locked");
    expect(basesOf(world)).toEqual([locked, bases.at(-1)]);
    expect(Number(store.names("log")[0])).toBe(locked.after);
    expect(await world.inspect()).toMatchObject({ problems: [], ranges: [{ from: locked.time }] });
  });

  test("gives up after 32 failures in a row, and the next check gets past those files", async () => {
    const { world, store } = await history(70);
    store.isLocked = (name) => name.startsWith("log/") && name <= segmentFile(40);
    const [files, refused] = [filesOf(world), new Map()];
    await expect(enforceRetention(files, 0, 0, refused)).rejects.toThrow("it is locked");
    expect(files.counts.failures).toBe(32);
    await expect(enforceRetention(files, 0, 0, refused)).rejects.toThrow("it is locked");
    expect(Number(store.names("log")[40])).toBe(basesOf(world)[0].after);
  });

  test.each([false, true])("is no damage for an inspection (all its bases expire: %s)", async (allExpire) => {
    const { world, directory, store } = await history();
    const bucket = store.bucket();
    let expiry: Promise<unknown> | undefined;
    const expire = async () => {
      if (allExpire) await work(world, await world.started(directory), 12);
      await enforceRetention(filesOf(world), 0, 0);
    };
    const get = async (name: string) => {
      if (name.startsWith("data/")) expiry ??= expire();
      await expiry;
      return bucket.get(name);
    };
    const { problems, ranges, bases } = await inspectFiles(new ArchiveFiles({ ...bucket, get }, { attempts: 1 }));
    expect(await world.inspect()).toMatchObject({ problems, ranges, bases });
    expect([problems, bases.length]).toEqual([[], 1]);
  });

  test.each([true, false])("of a read-only owner ignores its own retainMs (recorded: %s)", async (isRecorded) => {
    const { world, directory, store } = await history();
    const { cluster, writers } = JSON.parse(directory.writers[0] as string);
    if (!isRecorded) directory.writers = [checkedText({ cluster, writers })];
    Object.assign(world.settings, { retainMs: 1_000 });
    const [before, run] = [[...store.files.keys()], await world.started(directory, true)];
    await work(world, run, 5);
    expect(before.filter((name) => !store.files.has(name))).toEqual([]);
    expect(run.archiver?.retainMs).toBe(isRecorded ? 7 * 86_400_000 : undefined);
    expect(run.archiver?.upkeepFailure === undefined).toBe(isRecorded);
  });
});
