import { describe, expect, onTestFinished, test, vi } from "vitest";
import { sleep } from "../../../src/base/time/clock.ts";
import type { Bucket } from "../../../src/cluster/archive/buckets/bucket.ts";
import { bucketFailure } from "../../../src/cluster/archive/buckets/bucket-rules.ts";
import { lastAfter } from "../../../src/cluster/archive/catalog.ts";
import { ArchiveFiles } from "../../../src/cluster/archive/files.ts";
import { segmentFile } from "../../../src/cluster/archive/format.ts";
import { Writers } from "../../../src/cluster/archive/writing/writers.ts";
import { checkedText } from "../../../src/cluster/directory/checked-json.ts";
import type { Directory } from "./fixtures/model-cluster.ts";
import { World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

// The searches for missing files and for the end of the log, when runs are short and the store is slow or fails.

/** A stopped writer's archive with one base. */
async function archiveOf(segments: number) {
  const world = new World(1);
  world.store.requestMs = 20;
  const directory = world.newDirectory();
  const run = await world.started(directory);
  while (world.store.names("log").length < segments) {
    world.write(run);
    await world.finish("archived()", world.archived(run));
  }
  await world.finish("a stop", world.stop(run));
  return { world, directory, store: world.store };
}

/** Replaces methods of the buckets that later runs open. */
function override({ store }: World, methods: (bucket: Bucket) => Partial<Bucket>): void {
  // A later override wraps the earlier ones.
  const open = vi.isMockFunction(store.bucket)
    ? (vi.mocked(store.bucket).getMockImplementation() as typeof store.bucket)
    : store.bucket.bind(store);
  const spy = vi.spyOn(store, "bucket").mockImplementation((sender, trustMs) => {
    const bucket = open(sender, trustMs);
    return sender === undefined ? bucket : { ...bucket, ...methods(bucket) };
  });
  onTestFinished(() => spy.mockRestore());
}

/** Makes a base take longer than a stop waits, and delays each listing of pieces. */
function slowBases(world: World, listingMs: number): void {
  const clock = world.time.clock();
  override(world, (bucket) => ({
    async create(name, bytes, signal) {
      if (name.startsWith("data/")) await sleep(clock, 5_000, signal);
      return bucket.create(name, bytes, signal);
    },
    async *list(folder, after, signal, wantsMore) {
      if (folder === "data") await sleep(clock, listingMs, signal);
      yield* bucket.list(folder, after, signal, wantsMore);
    },
  }));
}

/** Makes a call, awaits `archived()` and stops. @returns whether a restore had the call when that resolved. */
async function script(world: World, directory: Directory): Promise<boolean> {
  const run = await world.started(directory);
  world.write(run);
  expect(await world.finish("archived()", world.archived(run))).toBe(true);
  const isRestorable = (await world.restore()) === directory.tip;
  await world.finish("a stop", world.stop(run));
  return isRestorable;
}

const lossesIn = ({ warnings }: World) => warnings.filter((warning) => warning.includes("is missing"));

describe("a loss", () => {
  /** An archive whose writer has found a file missing, and was stopped before it could upload a base. */
  async function afterLoss(kind: "segment" | "piece") {
    const { world, directory, store } = await archiveOf(5);
    const name = kind === "segment" ? segmentFile(3) : `data/${store.names("data").at(-1)}`;
    const bytes = store.files.get(name) as Uint8Array;
    store.files.delete(name);
    slowBases(world, 1_500);
    await world.finish("a stop", world.stop(await world.started(directory)));
    expect([lossesIn(world), store.names("bases").length]).toEqual([[expect.stringContaining(name)], 1]);
    // From here on, a run confirms its call before its own search finds anything.
    store.pageMs = 500;
    return { world, directory, store, bringBack: () => store.files.set(name, bytes) };
  }

  test.each(["segment", "piece"] as const)("of a %s makes the next run wait for a base", async (kind) => {
    const { world, directory } = await afterLoss(kind);
    expect(await script(world, directory)).toBe(true);
  });

  test("is still known after a run without the archive", async () => {
    const { world, directory } = await afterLoss("piece");
    const { compacted } = directory;
    await world.runWithoutArchive(directory, 1, true);
    // A gap in the log would cause a base by itself.
    directory.compacted = compacted;
    expect(await script(world, directory)).toBe(true);
  });

  test("makes a read-only owner upload a base before it confirms another process's calls", async () => {
    const { world, directory } = await afterLoss("piece");
    const run = await world.started(directory, true);
    await world.finish("archived()", run.archiver?.archived() as Promise<void>);
    expect(await world.restore()).toBe(directory.tip);
  });

  test("is forgotten when the file has been brought back", async () => {
    const { world, directory, store, bringBack } = await afterLoss("piece");
    bringBack();
    expect(await script(world, directory)).toBe(true);
    expect([lossesIn(world).length, store.names("bases").length]).toEqual([1, 1]);
    expect(directory.writers[0]).not.toContain("missing");
  });

  test.each(["segment", "piece"] as const)("of a %s is not reported again after a failed request", async (kind) => {
    const { world, directory, store, bringBack } = await afterLoss(kind);
    bringBack();
    const failed = new Set<string>();
    override(world, (bucket) => {
      function failOnce(request: string): void {
        if (failed.has(request)) return;
        failed.add(request);
        throw bucketFailure(bucket.url, request, "the store is unavailable");
      }
      return {
        async get(name, signal) {
          failOnce(`read ${name}`);
          return bucket.get(name, signal);
        },
        async *list(folder, after, signal, wantsMore) {
          failOnce(`list ${folder} after ${after}`);
          yield* bucket.list(folder, after, signal, wantsMore);
        },
      };
    });
    expect(await script(world, directory)).toBe(true);
    expect([lossesIn(world).length, store.names("bases").length]).toEqual([1, 1]);
  });

  test("is repaired in a store that refuses to read a missing file", async () => {
    const { world, directory, store } = await afterLoss("piece");
    override(world, (bucket) => ({
      async get(name, signal) {
        const bytes = await bucket.get(name, signal);
        if (bytes === undefined && name.startsWith("data/")) throw bucketFailure(bucket.url, `read ${name}`, "denied");
        return bytes;
      },
    }));
    expect(await script(world, directory)).toBe(true);
    expect(store.names("bases")).toHaveLength(2);
  });

  test("does not concern a later base", async () => {
    const { world, directory, store } = await afterLoss("piece");
    await script(world, directory);
    expect(directory.writers[0]).toContain("missing");
    await script(world, directory);
    expect([lossesIn(world).length, store.names("bases").length]).toEqual([2, 2]);
  });

  test.each([0, 1])("counts if only disk %i of two has recorded it", async (disk) => {
    const copy = (at: number) => {
      const searches = [at === disk ? { base: "b", missing: "log/3" } : { base: "b", resumesAfter: 2 }];
      return checkedText({ cluster: "c", writers: [], searches });
    };
    const storage = { load: async () => [copy(0), copy(1)], save: async () => {} };
    const writers = await Writers.open("c", storage, async () => undefined);
    expect(writers.searchOf("b")?.missing).toBe("log/3");
  });
});

describe("a search that takes longer than a run", () => {
  test("reaches a late hole over several runs", async () => {
    const { world, directory, store } = await archiveOf(100);
    store.files.delete(segmentFile(90));
    store.pageMs = 900;
    let runs = 0;
    for (; runs < 6 && lossesIn(world).length === 0; runs++) await script(world, directory);
    expect(runs).toBeGreaterThan(1);
    expect(await script(world, directory)).toBe(true);
  });

  test("wraps around to a segment that was lost behind its position", async () => {
    const { world, directory, store } = await archiveOf(100);
    store.pageMs = 900;
    await script(world, directory);
    expect(JSON.parse(directory.writers[0] as string).searches[0].resumesAfter).toBeGreaterThan(3);
    store.files.delete(segmentFile(3));
    await world.started(directory);
    await world.pass(30_000);
    expect(await world.restore()).toBe(directory.tip);
  });

  test("reports a missing piece before it has listed the log", async () => {
    const { world, directory, store } = await archiveOf(100);
    store.files.delete(`data/${store.names("data").at(-1)}`);
    store.pageMs = 500;
    await script(world, directory);
    expect(lossesIn(world)).toHaveLength(1);
  });

  test("reports a missing segment before it has listed the pieces", async () => {
    const { world, directory, store } = await archiveOf(5);
    store.files.delete(segmentFile(3));
    slowBases(world, 6_000);
    await world.finish("a stop", world.stop(await world.started(directory)));
    expect(lossesIn(world)).toHaveLength(1);
  });
});

test.each([70_000, 300_000, 2_200_000])("a failed check is repeated when an outage of %i ms ends", async (ms) => {
  const { world, directory } = await archiveOf(3);
  const run = await world.started(directory);
  run.process.cutOffUntil = world.time.now + ms;
  world.write(run);
  await world.pass(ms);
  expect(run.archiver?.upkeepFailure).toBeDefined();
  await world.finish("archived()", world.archived(run));
  await world.pass(2_000);
  expect(run.archiver?.upkeepFailure).toBeUndefined();
});

describe("the search for the end", () => {
  /** Searches a log with slow pages of 7 names, in a store that refuses to read a missing file. */
  async function searchEnd(segments: number) {
    const world = new World(1);
    const [{ store }, process] = [world, world.newProcess()];
    for (let number = 1; number <= segments; number++) store.files.set(segmentFile(number), new Uint8Array());
    store.pageMs = 350;
    const bucket = store.bucket(process);
    const get = vi.fn(async (name: string) => {
      return (await bucket.get(name)) ?? Promise.reject(bucketFailure(bucket.url, `read ${name}`, "access is denied"));
    });
    const files = new ArchiveFiles({ ...bucket, get }, { attempts: 3, clock: process.clock });
    const last = await world.finish("the search", lastAfter(files, 0));
    return { last, probes: get.mock.calls.length, failures: files.counts.failures };
  }

  test.each([8, 14])("does not probe after the last page of %i segments", async (segments) => {
    expect(await searchEnd(segments)).toEqual({ last: segments, probes: 0, failures: 0 });
  });

  test("skips ahead although its probes of missing files are refused", async () => {
    expect(await searchEnd(500)).toEqual({ last: 500, probes: 80, failures: 0 });
  });
});
