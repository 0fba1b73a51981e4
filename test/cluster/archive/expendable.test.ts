import { expect, test, vi } from "vitest";
import type { Archiver } from "../../../src/cluster/archive/writing/archiver.ts";
import { type Run, World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

/** A writer that has archived all. */
async function begin() {
  const world = new World(1);
  const run = await world.started(world.newDirectory());
  world.write(run);
  await world.pass(5_000);
  return { world, run, archiver: run.archiver as Archiver, directory: run.cluster.directory };
}

async function durationOf(world: World, work: Promise<unknown>): Promise<number> {
  const began = world.now;
  return await world.finish(
    "the work",
    work.then(() => world.now - began),
  );
}

const OUTAGES = {
  unreachable: (_: World, { process }: Run) => (process.cutOffUntil = Number.POSITIVE_INFINITY),
  full: ({ store }: World) => (store.isFull = true),
  slow: ({ store }: World) => (store.dropsUploads = true),
};

test("expendable entries are shipped in one segment each, and by a stop", async () => {
  const { world, run, directory } = await begin();
  const segments = world.store.names("log").length;
  for (let minute = 1; minute <= 3; minute++) {
    world.writeExpendable(run);
    await world.pass(60_000);
    expect(world.store.names("log")).toHaveLength(segments + minute);
  }
  world.writeExpendable(run);
  await world.finish("a stop", world.stop(run));
  expect(await world.restore()).toBe(directory.tip);
});

test.each(Object.entries(OUTAGES))("with a store that is %s, only other entries count as lag", async (_, fail) => {
  const { world, run, archiver } = await begin();
  fail(world, run);
  world.writeExpendable(run);
  await world.pass(120_000);
  expect([archiver.isUpToDate, archiver.status.lagMs]).toEqual([true, 0]);

  world.write(run);
  world.writeExpendable(run);
  const archived = world.archived(run);
  await world.pass(10_000);
  expect(archiver.isUpToDate).toBe(false);
  expect(archiver.status.lagMs).toBeGreaterThanOrEqual(10_000);
  expect(archiver.status.lagMs).toBeLessThanOrEqual(11_000);
  expect(await durationOf(world, world.stop(run))).toBeGreaterThanOrEqual(4_000);
  expect(await archived).toBe(false);
  expect(world.warnings.at(-1)).toContain("the last commands are not in the archive");
});

test.each(Object.entries(OUTAGES))("with a store that is %s, a stop leaves them to the next start", async (_, fail) => {
  const { world, run, directory } = await begin();
  fail(world, run);
  world.writeExpendable(run);
  expect(await durationOf(world, world.stop(run))).toBeLessThanOrEqual(200);
  expect(world.warnings).toEqual([]);

  Object.assign(world.store, { isFull: false, dropsUploads: false });
  for (const one of [{ ...directory }, directory]) {
    const reader = await world.started(one, true);
    // The model has a command in place of the no-op of a new leader.
    world.entries.expendable.add(one.tip.id);
    await world.finish("a read", (reader.archiver as Archiver).awaitCoverage());
    await world.finish("a stop", world.stop(reader));
  }
  await world.finish("a stop", world.stop(await world.started(directory)));
  expect(await world.restore()).toBe(directory.tip);
});

test.each(["full", "slow"] as const)("archived() does not wait for them if the store is %s", async (outage) => {
  const { world, run } = await begin();
  OUTAGES[outage](world);
  world.writeExpendable(run);
  for (const pauseMs of [0, 10, 30_000]) {
    await world.pass(pauseMs);
    expect(await durationOf(world, world.archived(run))).toBeLessThan(100);
  }
});

test("nor does a call that came during the upload of the last required entry", async () => {
  const { world, run } = await begin();
  world.write(run);
  const { onCreated } = run.process;
  const second = new Promise((resolve) => {
    run.process.onCreated = (...file) => {
      onCreated(...file);
      OUTAGES.slow(world);
      world.writeExpendable(run);
      resolve(world.archived(run));
    };
  });
  expect(await world.finish("archived()", second)).toBe(true);
});

test("archived() still notices a takeover", async () => {
  const { world, run } = await begin();
  await world.finish("a takeover", world.takeOver(Number.POSITIVE_INFINITY));
  world.writeExpendable(run);
  expect(await world.finish("archived()", world.archived(run))).toBe(false);
  expect(run.conflict?.code).toBe("ERR_ARCHIVE_MISMATCH");
});

test("a stop that has waited for a base waits only the rest of its four seconds", async () => {
  const { world, run, archiver } = await begin();
  OUTAGES.unreachable(world, run);
  world.write(run);
  expect(archiver.stopPatienceMs()).toBe(4_000);
  await world.pass(3_000);
  expect(await durationOf(world, world.stop(run))).toBeLessThan(1_500);
});
