import { crc32 } from "node:zlib";
import { describe, expect, test, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { readCatalog } from "../../../src/cluster/archive/catalog.ts";
import { ArchiveFiles } from "../../../src/cluster/archive/files.ts";
import { type BaseName, baseIn, pieceFile, pieceIn, segmentFile } from "../../../src/cluster/archive/format.ts";
import { inspectFiles } from "../../../src/cluster/archive/inspect-archive.ts";
import { withArchivedBackup } from "../../../src/cluster/archive/restoring/choose-base.ts";
import type { Entry } from "./fixtures/model-cluster.ts";
import { idOf, isListed, timesIn } from "./fixtures/random-run.ts";
import { type Run, World, type WorldSettings } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

const LATEST = Number.POSITIVE_INFINITY;

/** Archives some batches, each in its own segment. */
async function archive(world: World, run: Run, batches = 1): Promise<Entry> {
  for (let batch = 0; batch < batches; batch++) {
    await world.pass(500);
    world.write(run, 3);
    expect(await world.finish("archived()", world.archived(run))).toBe(true);
  }
  return run.cluster.directory.tip;
}

async function begin(settings: Partial<WorldSettings> = {}) {
  const world = new World(1, settings);
  const run = await world.started(world.newDirectory());
  await archive(world, run);
  return { world, run, directory: run.cluster.directory };
}

function setFormat(world: World, name: string, format: number): void {
  const file = Buffer.from(world.store.files.get(name) as Uint8Array);
  file.writeUInt32LE(format, 12);
  file.writeUInt32LE(crc32(file.subarray(12), crc32(name)), 8);
  world.store.files.set(name, file);
}

describe("a file that is missing or has a flipped bit", () => {
  /** An archive with several bases and both kinds of takeover, and some of its times. */
  async function history() {
    let { world, run } = await begin({ minLogBytes: 300 });
    const times = [LATEST];
    for (const at of [LATEST, world.now, undefined]) {
      for (let pair = 0; pair < 3; pair++) times.push((await archive(world, run, 2)).time + 1);
      run.process.isAlive = false;
      await world.pass(100);
      if (at !== undefined) run = await world.started(await world.finish("a takeover", world.takeOver(at)));
    }
    return { world, times };
  }

  test("in the first base leaves a later time to offer for one that is too early", async () => {
    const { world } = await history();
    const first = baseIn(world.store.names("bases")[0] as string) as BaseName;
    expect(world.store.files.delete(pieceFile(first.id, 0))).toBe(true);
    const offered = timesIn((await world.restore(first.time - 1)) as RaftError);
    expect(offered).toHaveLength(1);
    expect(await world.restore(offered[0])).not.toBeInstanceOf(RaftError);
  });

  test.each(["is missing", "fails its checksum"])("never gives a wrong state if it %s", async (problem) => {
    const { world, times } = await history();
    const { files } = world.store;
    const outcomes = new Set<string>();
    // The loss of the last segment cannot be detected.
    const last = `log/${world.store.names("log").at(-1)}`;
    const { bases } = await readCatalog(
      new ArchiveFiles(world.store.bucket(), { attempts: 1, clock: world.time.clock() }),
    );
    // A writer that is killed during an upload leaves pieces that belong to no base.
    const isLeftOver = (name: string) =>
      name.startsWith("data/") && !bases.some(({ id }) => id === pieceIn(name.slice("data/".length))?.id);
    for (const [name, bytes] of [...files]) {
      if (problem === "is missing" ? name === last : bytes.length === 0) continue;
      const flipped = Buffer.from(bytes);
      const bit = Math.floor(world.random() * bytes.length * 8);
      if (problem === "is missing") files.delete(name);
      else files.set(name, flipped.fill((flipped[bit >> 3] as number) ^ (1 << (bit & 7)), bit >> 3, (bit >> 3) + 1));
      const report = await world.inspect();
      const problems = isLeftOver(name) ? [] : [`${report.url}/${name} ${problem}`];
      if (bytes.length > 0) expect(report.problems).toEqual(problems);
      for (const at of times) {
        const warnings: string[] = [];
        const result = await world.restore(at, ({ message }) => warnings.push(message));
        expect(isListed(report, at), `${name} at ${at}: ${idOf(result)}`).toBe(!(result instanceof RaftError));
        if (!(result instanceof RaftError)) {
          expect(world.oracle.hadState(result, Math.min(at, world.now), at), name).toBe(true);
          for (const warning of warnings) expect(warning).toContain(`${name} ${problem}`);
          outcomes.add(warnings.length > 0 ? "another base" : "not needed");
          continue;
        }
        // Without its listing, the first base looks as if it had expired.
        if (bytes.length > 0) expect(result).toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
        if (bytes.length > 0) expect(result.message).toContain(`${name} ${problem}`);
        outcomes.add(timesIn(result).length > 0 ? "another time" : "no earlier time");
        for (const time of timesIn(result)) {
          const offered = await world.restore(time);
          expect(offered instanceof RaftError ? offered.message : world.oracle.hadState(offered, time, time)).toBe(
            true,
          );
        }
      }
      files.set(name, bytes);
    }
    expect([...outcomes].sort()).toEqual(["another base", "another time", "no earlier time", "not needed"]);
  });

  test("is not taken for the end of the log if the whole log is missing, and the bases are left", async () => {
    const { world, run } = await begin();
    await archive(world, run, 3);
    run.process.isAlive = false;
    for (const name of world.store.names("log")) world.store.files.delete(`log/${name}`);
    world.oracle.emptied();
    const refusal = await world.restore();
    expect(refusal).toMatchObject({
      code: "ERR_STORAGE_CORRUPT",
      message: expect.stringMatching(/log.\d+ is missing/),
    });
    await expect(world.finish("a takeover", world.takeOver(LATEST))).rejects.toThrow("is missing");
    const [time = Number.NaN] = timesIn(refusal as RaftError);
    expect((await world.inspect()).ranges).toEqual([{ from: time, to: time }]);
    const successor = await world.started(await world.finish("a takeover", world.takeOver(time)));
    const tip = await archive(world, successor);
    expect(idOf(await world.restore())).toBe(tip.id);
  });

  test("makes a takeover fail before it fences the writer", async () => {
    const { world, run } = await begin();
    await archive(world, run, 3);
    world.store.files.delete(segmentFile(3));
    await expect(world.finish("a takeover", world.takeOver(LATEST))).rejects.toThrow(`${segmentFile(3)} is missing`);
    await archive(world, run);
  });

  test("is replaced at the next start, if it belongs to the latest base", async () => {
    const { world, run, directory } = await begin();
    run.process.isAlive = false;
    world.store.files.delete(`data/${world.store.names("data").at(-1)}`);
    const tip = await archive(world, await world.started(directory));
    expect(idOf(await world.restore())).toBe(tip.id);
    expect(world.warnings).toEqual([expect.stringContaining("is missing, so a new base is uploaded")]);
  });
});

test("a release that reads an older base is stopped before the new entries, and no time is lost", async () => {
  const { world, run, directory } = await begin({ kind: "own" });
  const before = directory.tip;
  run.process.isAlive = false;
  for (const name of world.store.names("data").filter((piece) => piece.endsWith(".0")))
    setFormat(world, `data/${name}`, 3);
  const earlier = world.store.names("log").length;
  await world.pass(1_000);
  const between = world.now;
  await world.pass(1_000);
  const tip = await archive(world, await world.started(directory));
  const added = world.store.names("log").slice(earlier);
  const formats = added.map((name) => Buffer.from(world.store.files.get(`log/${name}`) as Uint8Array).readUInt32LE(12));
  // The last segment has format 1, so that a writer of that release can learn that it was replaced.
  expect(formats.join()).toMatch(/^6(,1)+$/);
  expect(idOf(await world.restore(between))).toBe(before.id);
  expect(idOf(await world.restore())).toBe(tip.id);
});

test("an archive of a later format is neither read nor continued", async () => {
  const { world, run, directory } = await begin();
  run.process.isAlive = false;
  setFormat(world, `log/${world.store.names("log").at(-1)}`, 7);
  const before = new Map(world.store.files);
  const error = { code: "ERR_STORAGE_LOST", message: expect.stringMatching(/has format 7.*upgrade it/) };
  expect(await world.restore()).toMatchObject(error);
  await expect(world.inspect()).rejects.toMatchObject(error);
  await expect(world.finish("a takeover", world.takeOver(LATEST))).rejects.toMatchObject(error);
  expect((await world.started(directory)).conflict).toMatchObject(error);
  expect(world.store.files).toEqual(before);
});

test("a store that ignores conditional writes gets a warning at each start, and allows no takeover", async () => {
  const world = new World(1);
  world.store.isConditional = false;
  const directory = world.newDirectory();
  for (const starts of [1, 2]) {
    const run = await world.started(directory);
    await archive(world, run, 2);
    await world.finish("a stop", world.stop(run));
    expect(world.warnings).toEqual(Array(starts).fill(expect.stringContaining("ignores conditional writes")));
  }
  for (const at of [LATEST, world.now])
    await expect(world.finish("a takeover", world.takeOver(at))).rejects.toThrow("cannot be taken over");
  expect(world.oracle.hasTakeover).toBe(false);
  expect(idOf(await world.restore())).toBe(directory.tip.id);
});

test("a busy writer notices that its store was emptied, although each segment is accepted", async () => {
  const { world, run } = await begin();
  world.store.files.clear();
  for (let second = 0; second < 70; second++) {
    world.write(run);
    await world.pass(1_000);
  }
  await world.pass(1_000);
  expect(idOf(await world.restore())).toBe(run.cluster.directory.tip.id);
  expect(world.warnings).toEqual([expect.stringContaining("is missing, so a new base is uploaded")]);
});

test("archived() of an idle writer finds a takeover", async () => {
  const { world, run } = await begin();
  await world.finish("a takeover", world.takeOver(LATEST));
  expect(await world.finish("archived()", world.archived(run))).toBe(false);
  expect(run.conflict?.message).toContain("has taken the archive");
});

test.each(["none", "work"] as const)("a copy that loses ends only if it waits: %s", async (wait) => {
  const { world, run, directory } = await begin({ wait });
  await world.finish("a stop", world.stop(run));
  const copy = world.start({ ...directory });
  copy.process.cutOffUntil = world.time.now + 20_000;
  await archive(world, await world.started(directory));
  await world.until("a conflict", () => copy.conflict !== undefined);
  expect(copy.process.isAlive).toBe(wait === "none");
});

test("a writer that stays idle finds a takeover when retention runs", async () => {
  const { world, run } = await begin({ retainMs: 100_000 });
  await world.finish("a takeover", world.takeOver(LATEST));
  await world.pass(55_000);
  expect(run.conflict?.message).toContain("has taken the archive");
});

test("a takeover succeeds against a writer that calls archived() without a pause", async () => {
  const { world, run } = await begin();
  const writing = async () => {
    do world.write(run);
    while (await world.archived(run));
  };
  world.watch(writing());
  await world.pass(5_000);
  const { tip } = await world.finish("a takeover", world.takeOver(LATEST));
  expect(tip.id).toBe(world.oracle.latest.id);
  await world.until("the writer's end", () => !run.process.isAlive);
});

/** Begins a takeover that goes back, and that pauses for ten seconds when it has uploaded a piece. */
function slowTakeover(world: World) {
  const process = world.newProcess();
  const takeover = world.takeOver(world.now, process);
  const [{ after }, observe] = [process.clock, process.onCreated];
  let pauseMs = 0;
  process.clock.after = (ms, task) => after(ms + pauseMs, task);
  process.onCreated = (name, bytes) => {
    observe(name, bytes);
    pauseMs = name.endsWith(".1") ? 10_000 : 0;
  };
  return takeover;
}

test("the writer's retention spares the base that a takeover is uploading", async () => {
  const { world, run } = await begin({ retainMs: 2_000 });
  const takeover = slowTakeover(world);
  await archive(world, run, 14);
  const { tip } = await world.finish("a takeover", takeover);
  expect(idOf(await world.restore())).toBe(tip.id);
});

test("a successor finds a takeover that began before its own", async () => {
  const { world } = await begin();
  const takeover = slowTakeover(world);
  const run = await world.started(await world.finish("a takeover", world.takeOver(LATEST)));
  await archive(world, run);
  await world.finish("a takeover", takeover);
  world.write(run);
  expect(await world.finish("archived()", world.archived(run))).toBe(false);
  expect(run.conflict?.message).toContain("has taken the archive");
});

test("a restore begins again if retention deletes its segments meanwhile", async () => {
  const { world, run } = await begin({ retainMs: 2_000 });
  const files = new ArchiveFiles(world.store.bucket(), { attempts: 1 });
  const onWarning = vi.fn();
  let attempts = 0;
  const { tip } = await withArchivedBackup(files, { at: LATEST, successor: undefined, onWarning }, async (backup) => {
    async function* parts() {
      for await (const part of backup.parts) {
        yield part;
        if (attempts++ === 0) await archive(world, run, 14);
      }
    }
    return world.entries.restore(
      Object.create(backup, { parts: { value: parts() }, header: { get: () => backup.header } }),
      "",
    );
  });
  expect(tip.id).toBe(run.cluster.directory.tip.id);
  expect(onWarning).not.toHaveBeenCalled();
});

test.each([false, true])("a store that is full still loses its expired files (restarted: %s)", async (restarts) => {
  const { world, run, directory } = await begin({ retainMs: 20_000, minLogBytes: 300 });
  await archive(world, run, 12);
  expect(world.store.names("bases").length).toBeGreaterThan(1);
  world.store.isFull = true;
  run.process.isAlive = !restarts;
  world.write(restarts ? await world.started(directory) : run);
  await world.pass(40_000);
  expect(world.store.names("bases")).toHaveLength(1);
});

test("a directory continues its archive after any number of runs that could not write to it", async () => {
  const { world, run, directory } = await begin();
  run.process.isAlive = false;
  world.store.isFull = true;
  for (let start = 0; start < 110; start++) {
    const { process } = await world.started(directory);
    await world.pass(100);
    process.isAlive = false;
  }
  world.store.isFull = false;
  const last = await world.started(directory);
  expect(last.conflict).toBeUndefined();
  await archive(world, last);
});

test("a setback is recorded although the clock has caught up before the next segment", async () => {
  const { world, run } = await begin();
  world.offset = 20_000;
  await archive(world, run);
  world.offset = 0;
  await world.pass(10_000);
  const at = world.now;
  await world.pass(20_000);
  await archive(world, run);
  expect(idOf(await world.restore(at))).toContain("the writer's clock was wrong");
});

test("a setback is recorded although the clock has caught up before the next round", async () => {
  const { world, run } = await begin({ everyMs: 60_000 });
  world.offset = 20_000;
  await archive(world, run);
  world.offset = 0;
  await world.pass(10_000);
  world.write(run);
  const at = world.now;
  await world.pass(20_000);
  await archive(world, run);
  expect(idOf(await world.restore(at))).toContain("the writer's clock was wrong");
});

test("the log's time is not taken for right because an outage has delayed a segment by as much as it is ahead", async () => {
  const { world, run } = await begin();
  world.offset = 20_000;
  await archive(world, run);
  world.offset = 0;
  await archive(world, run);
  const writeInOutage = async () => {
    run.process.cutOffUntil = world.time.now + 25_000;
    world.write(run);
    const at = world.now + 1;
    await world.pass(30_000);
    return { at, tip: run.cluster.directory.tip };
  };
  await writeInOutage();
  const { at, tip } = await writeInOutage();
  expect([tip.id, expect.stringContaining("the writer's clock was wrong")]).toContainEqual(
    idOf(await world.restore(at + 2_000)),
  );
  await world.pass(300_000);
  const later = await archive(world, run, 3);
  await archive(world, run);
  expect(idOf(await world.restore(later.time))).toBe(later.id);
});

test("a clock that was wrong only while nothing was written makes no time ambiguous", async () => {
  const { world, run } = await begin();
  world.offset = 3_600_000;
  await world.pass(5_000);
  world.offset = 0;
  const tip = await archive(world, run);
  await archive(world, run);
  expect(idOf(await world.restore(tip.time))).toBe(tip.id);
});

describe("a restore is refused", () => {
  const refusal = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });

  test("if the archive is empty", async () => {
    expect(await new World(1).restore()).toMatchObject(refusal("ERR_STORAGE_LOST", "holds no archive"));
  });

  test("as damaged, and not as empty, if only a damaged segment is left", async () => {
    const world = new World(1);
    world.store.files.set(segmentFile(1), new Uint8Array(20));
    expect(await world.restore()).toMatchObject(refusal("ERR_STORAGE_CORRUPT", `${segmentFile(1)} fails its checksum`));
  });

  test("if its time is more than a minute ahead", async () => {
    const { world, directory } = await begin();
    expect(idOf(await world.restore(world.now + 60_000))).toBe(directory.tip.id);
    expect(await world.restore(world.now + 60_001)).toMatchObject(refusal("ERR_INVALID_OPTION", "is in the future"));
  });

  test("with the same nearest times if their base is not listed", async () => {
    const { world, run: first } = await begin();
    first.process.isAlive = false;
    const run = await world.started(await world.finish("a takeover", world.takeOver(world.now)));
    world.offset = 20_000;
    await archive(world, run);
    world.offset = 0;
    await world.pass(10_000);
    const ambiguous = world.now;
    await world.pass(20_000);
    await archive(world, run, 2);
    run.process.isAlive = false;
    await world.finish("a takeover", world.takeOver(world.now));
    const offered = async () => timesIn((await world.restore(ambiguous)) as RaftError);
    const withListing = await offered();
    expect(withListing).toHaveLength(2);
    expect(world.store.files.delete(`bases/${world.store.names("bases")[1]}`)).toBe(true);
    expect(await offered()).toEqual(withListing);
  });
});

describe("an unusual archive", () => {
  test("whose bases cannot be fetched is not reported as damaged", async () => {
    const { world } = await begin();
    const [bucket, failure] = [world.store.bucket(), new RaftError("ERR_ARCHIVE_FAILED", "no answer")];
    const get = (name: string) => (name.startsWith("data/") ? Promise.reject(failure) : bucket.get(name));
    const files = new ArchiveFiles({ ...bucket, get }, { attempts: 1 });
    await expect(inspectFiles(files)).rejects.toBe(failure);
    // The search for the earliest time reads the first base.
    await expect(withArchivedBackup(files, { at: 0, successor: undefined }, vi.fn())).rejects.toBe(failure);
  });

  test("whose last segment is damaged can be taken over at an earlier time", async () => {
    const { world, run, directory } = await begin();
    const { tip } = directory;
    await archive(world, run, 2);
    world.store.files.set(`log/${world.store.names("log").at(-1)}`, new Uint8Array());
    const successor = await world.finish("a takeover", world.takeOver(tip.time));
    expect(successor.tip.id).toBe(tip.id);
    const latest = await archive(world, await world.started(successor));
    expect(idOf(await world.restore())).toBe(latest.id);
    expect(await world.finish("archived()", world.archived(run))).toBe(false);
    expect(run.conflict?.message).toContain("has taken the archive");
  });

  test("whose first history lies wholly after the second lists no times for it", async () => {
    const world = new World(1);
    world.offset = 3_600_000;
    const first = await world.started(world.newDirectory());
    await archive(world, first);
    first.process.isAlive = false;
    world.offset = 0;
    const run = await world.started(await world.finish("a takeover", world.takeOver(world.now + 3_600_000)));
    await archive(world, run, 2);
    // Otherwise the times of the second history have no end, and include all others.
    world.store.files.delete(`log/${world.store.names("log").at(-2)}`);
    const { ranges } = await world.inspect();
    expect(ranges).toHaveLength(1);
    expect(ranges[0]?.from).toBeLessThan(world.now);
  });

  test("that was emptied between two runs gets a warning and a new base", async () => {
    const { world, run, directory } = await begin();
    await world.finish("a stop", world.stop(run));
    world.store.empty();
    world.oracle.emptied();
    const tip = await archive(world, await world.started(directory));
    expect(world.warnings).toEqual([expect.stringContaining("is empty, although this directory has written to it")]);
    expect(idOf(await world.restore())).toBe(tip.id);
  });

  test.each([0, 60_000])("that is emptied at any request gets a new base, with trustMs %i", async (trustMs) => {
    // These requests include the start, several segments and a further base.
    for (let request = 1; request <= 60; request++) {
      const { world, run: first, directory } = await begin({ trustMs, minLogBytes: 300 });
      await world.finish("a stop", world.stop(first));
      const [last, run] = [world.store.requests + request, world.start(directory)];
      for (let ms = 0; world.store.requests < last && run.conflict === undefined; ms++) {
        if (ms % 200 === 0) world.write(run, 3);
        await world.pass(1);
      }
      world.store.empty();
      world.oracle.emptied();
      await world.until("a start", () => run.archiver !== undefined || run.conflict !== undefined);
      expect(run.conflict, `request ${request}`).toBeUndefined();
      const tip = await archive(world, run);
      expect(idOf(await world.restore()), `request ${request}`).toBe(tip.id);
    }
  });
});

test("a base whose state is ahead of the segments is not listed", async () => {
  const { world, run, directory } = await begin({ minLogBytes: 1 });
  const { cluster } = run;
  await world.pass(5_000);
  const [bases, backup] = [world.store.names("bases"), cluster.backup.bind(cluster)];
  // A peer has applied and saved an entry, and the archiver has not heard that it is committed.
  const ahead = vi.spyOn(cluster, "backup").mockImplementation(async () => {
    const { compacted } = directory;
    await world.archived(run);
    world.entries.commit(directory, 1, world.now, world.now);
    directory.compacted = directory.tip.index;
    return backup().finally(() => Object.assign(directory, { tip, compacted }));
  });
  world.write(run, 100);
  const { tip } = directory;
  await world.until("the end of an upload", () => ahead.mock.calls.length > 1);
  expect(world.store.names("bases")).toEqual(bases);
  expect(idOf(await world.restore())).toBe(tip.id);
});

test("archived() rejects if its signal is aborted already", async () => {
  const { world, run } = await begin();
  const waiting = run.archiver?.archived(AbortSignal.abort()) as Promise<void>;
  await expect(world.finish("archived()", waiting)).rejects.toMatchObject({ code: "ERR_ABORTED" });
});
