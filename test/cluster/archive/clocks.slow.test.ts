import { describe, expect, test, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { sleep } from "../../../src/base/time/clock.ts";
import { ArchiveFiles } from "../../../src/cluster/archive/files.ts";
import { decodeFile, encodeFile, type LogHeader } from "../../../src/cluster/archive/format.ts";
import { withRestoredTime } from "../../../src/cluster/archive/restoring/restored-time.ts";
import type { RestoreResult } from "../../../src/cluster/backup/make-cluster.ts";
import type { Entry } from "./fixtures/model-cluster.ts";
import { idOf, restoreWithTime } from "./fixtures/random-run.ts";
import { type Run, World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

const MONTH_MS = 30 * 86_400_000;
const REFUSED = expect.stringContaining("the writer's clock was wrong");

interface Moment {
  readonly at: number;
  readonly tip: Entry;
}

/** Commits every 150 ms, and archives that. @returns a moment between each two commits, by a clock that is right. */
async function work(world: World, run: Run, ms: number): Promise<Moment[]> {
  const moments: Moment[] = [];
  for (const end = world.now + ms; world.now < end; await world.pass(75)) {
    world.write(run);
    await world.pass(75);
    moments.push({ at: world.now, tip: run.cluster.directory.tip });
  }
  await world.finish("archived()", world.archived(run));
  return moments;
}

async function begin(offset = 0) {
  const world = new World(1);
  world.offset = offset;
  const run = await world.started(world.newDirectory());
  return { world, run, early: await work(world, run, 1_500) };
}

/** The ways in which a clock changes to another offset. Each returns the run that writes afterwards. */
const CHANGES = {
  "while running": async (world: World, run: Run, offset: number) => {
    world.offset = offset;
    return run;
  },
  "while idle": async (world: World, run: Run, offset: number) => {
    await world.pass(2_500);
    world.offset = offset;
    await world.pass(2_500);
    return run;
  },
  "between runs": async (world: World, run: Run, offset: number) => {
    await world.finish("a stop", world.stop(run));
    world.offset = offset;
    return world.started(run.cluster.directory);
  },
  "across a takeover": async (world: World, run: Run, offset: number) => {
    run.process.isAlive = false;
    world.offset = offset;
    return world.started(await world.finish("a takeover", world.takeOver(Number.POSITIVE_INFINITY)));
  },
};

async function expectExact(world: World, moments: readonly Moment[]): Promise<void> {
  for (const { at, tip } of moments) expect(idOf(await world.restore(at))).toBe(tip.id);
}

async function expectExactOrRefused(world: World, moments: readonly Moment[]): Promise<void> {
  for (const { at, tip } of moments) expect([tip.id, REFUSED]).toContainEqual(idOf(await world.restore(at)));
}

describe.each(Object.entries(CHANGES))("a clock that changes %s", (_, change) => {
  test.each([300, 1_500])("and is set back by %i ms gives exact states or none, and then all again", async (ms) => {
    const { world, run: first } = await begin(ms);
    const run = await change(world, first, 0);
    const catchingUp = await work(world, run, 10 * ms + 11_000);
    const later = await work(world, run, 1_000);
    await expectExactOrRefused(world, catchingUp);
    await expectExact(world, later);
  });

  test("to a month ahead and back leaves the earlier times restorable, and refuses those that it has skipped", async () => {
    const { world, run: first, early } = await begin();
    const ahead = await change(world, first, MONTH_MS);
    const skipped = await work(world, ahead, 1_000);
    await world.pass(100);
    for (const isCorrected of [false, true]) {
      if (isCorrected) await work(world, await change(world, ahead, 0), 300);
      world.offset = 0;
      await expectExact(world, early);
      for (const { at } of skipped) expect(idOf(await world.restore(at))).toEqual(REFUSED);
      world.offset = MONTH_MS;
    }
  });
});

test("the idle times before a clock jumps ahead stay restorable", async () => {
  const { world, run } = await begin();
  await world.pass(10_000);
  const idle = { at: world.now - 1_100, tip: run.cluster.directory.tip };
  for (const offset of [MONTH_MS, 0]) await work(world, await CHANGES["while idle"](world, run, offset), 300);
  await expectExact(world, [idle]);
});

test.each([false, true])(
  "a base of a log that is ahead claims no time of its upload (saved later: %s)",
  async (isLater) => {
    const world = new World(1);
    const directory = world.newDirectory();
    world.entries.commit(directory, 1, world.now, world.now + 60_000);
    const run = world.start(directory);
    const { cluster } = run;
    const backup = cluster.backup.bind(cluster);
    let openedAt = 0;
    vi.spyOn(cluster, "backup").mockImplementation(async () => {
      if (isLater) cluster.write(1, world.now);
      directory.compacted = directory.tip.index;
      const { header, parts } = await backup();
      openedAt = world.now;
      async function* slowParts() {
        await sleep(run.process.clock, 500);
        cluster.write(1, world.now);
        await sleep(run.process.clock, 500);
        yield* parts;
      }
      return { header, parts: slowParts() };
    });
    await world.until("a base", () => world.oracle.beginsAt !== undefined);
    expect(world.oracle.beginsAt).toBeLessThanOrEqual(openedAt);
  },
);

test("a log that is a little ahead is not trusted in segments without `through`", async () => {
  const { world, run } = await begin(1_500);
  world.offset = 0;
  const moments = await work(world, run, 17_000);
  let previous = 0;
  for (const name of world.store.names("log").map((number) => `log/${number}`)) {
    const [header, payload] = await decodeFile<LogHeader>(name, world.store.files.get(name) as Uint8Array);
    const { through: _through, since: _since, skewedUntil: _until, ...rest } = header;
    const file = await encodeFile(name, { ...rest, previous }, [payload]);
    world.store.files.set(name, file);
    previous = file.readUInt32LE(8);
  }
  await expectExactOrRefused(world, moments);
  expect(idOf(await world.restore())).toBe(run.cluster.directory.tip.id);
});

describe("a time after a writer's last upload gives the time of that upload", () => {
  /** A writer that loses its archive, and keeps committing. */
  async function outage() {
    const { world, run } = await begin();
    const [{ tip }, end] = [run.cluster.directory, (await world.inspect()).end as number];
    run.process.cutOffUntil = Number.POSITIVE_INFINITY;
    await world.pass(100);
    world.write(run);
    await world.pass(3_000);
    return { world, run, at: world.now - 1, known: { result: tip.id, time: end } };
  }
  const restored = async (world: World, at: number) => {
    const { result, time } = await restoreWithTime(world, at);
    return { result: idOf(result), time };
  };

  test("until the outage ends", async () => {
    const { world, run, at, known } = await outage();
    expect(await restored(world, at)).toEqual(known);
    run.process.cutOffUntil = 0;
    await world.finish("archived()", world.archived(run));
    expect(await restored(world, at)).toEqual({ result: run.cluster.directory.tip.id, time: at });
  });

  test("also if the restore is resumed, and no time if the archive has grown since", async () => {
    const { world, run, at, known } = await outage();
    const files = new ArchiveFiles(world.store.bucket(), { attempts: 1, clock: world.newProcess().clock });
    const resumed = { isResumed: true, lastIndex: world.oracle.latest.index } as RestoreResult;
    const onWarning = vi.fn();
    expect((await withRestoredTime(files, { at, onWarning }, resumed)).time).toEqual(new Date(known.time));
    expect(onWarning.mock.calls).toMatchObject([[{ message: expect.stringContaining("ends at") }]]);
    run.process.cutOffUntil = 0;
    await world.finish("archived()", world.archived(run));
    expect((await withRestoredTime(files, { at }, resumed)).time).toBeUndefined();
  });

  test.each([false, true])("also after a takeover (with that time: %s)", async (goesBack) => {
    const { world, run, at, known } = await outage();
    run.process.isAlive = false;
    const successor = await world.finish("a takeover", world.takeOver(goesBack ? at : Number.POSITIVE_INFINITY));
    await work(world, await world.started(successor), 300);
    expect(await restored(world, at)).toEqual(known);
    expect((await world.inspect()).takeovers).toMatchObject([{ previousEnd: known.time }]);
    expect(await world.restore(world.now)).not.toBeInstanceOf(RaftError);
  });
});
