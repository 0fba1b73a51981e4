import { join } from "node:path";
import { beforeAll, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { type Envelope, enclose } from "../../../src/base/system/own-messages.ts";
import { markDiverged } from "../../../src/storage/files/divergence.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import type { ReadingEvent, ReadingRequest, ReadingTask } from "../../../src/storage/inspection/reading-task.ts";
import { openEnvironment } from "../../../src/storage/lmdb/lmdb-records.ts";
import { corrupt } from "../../../src/storage/tables/codec.ts";
import { batchAfter, lastBatch, saveBatches } from "../fixtures/batches.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { withTables } from "../fixtures/tables.ts";

// The program that reads stores, run in this process so that its writes can be made to fail.

vi.mock("../../../src/storage/lmdb/lmdb-records.ts", { spy: true });

let receive: (request: Envelope<ReadingRequest>) => void;
beforeAll(async () => {
  using on = vi.spyOn(process, "on").mockReturnThis();
  await import("../../../src/storage/inspection/reading-process.ts");
  receive = on.mock.calls.findLast(([event]) => event === "message")?.[1] as typeof receive;
});

let path: string;
beforeEach(async () => {
  const folder = temporaryFolder();
  onTestFinished(folder.remove);
  path = join(folder.path, "a");
  const store = await LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate });
  const first = batchAfter(lastBatch(store, 1), { count: 1_200 });
  saveBatches(store, first, batchAfter(first, { count: 300 }));
  await store.close();
});

/** Runs a task. @returns its last event, and the indexes of the entries in each message. */
async function perform(task: Partial<ReadingTask> = {}) {
  const [end, entries] = [Promise.withResolvers<ReadingEvent>(), [] as number[][]];
  using _ = vi.spyOn(process as Required<typeof process>, "send").mockImplementation((...args: unknown[]) => {
    const event = (args[0] as Envelope<ReadingEvent>).flotilla;
    if (event.kind === "entries") entries.push(event.entries.map(({ index }) => index));
    if (event.kind === "done" || event.kind === "failed") end.resolve(event);
    (args.at(-1) as () => void)();
    return true;
  });
  receive(enclose({ task: { path, depth: "all", ...task } }));
  return { end: await end.promise, entries };
}

const done = (problems: unknown[], remarks: unknown[] = []) => ({ kind: "done", report: { problems, remarks } });

it("a store that is marked as diverged fails an inspection, although all of its records are intact", async () => {
  expect((await perform()).end).toMatchObject(done([]));
  await markDiverged(path, "a test");
  expect((await perform()).end).toMatchObject(done([expect.stringContaining("its state differs")]));
});

it.each([
  ["damage", corrupt("a page is broken"), done([expect.stringContaining("a page is broken")])],
  ["a full disk", new Error("no space"), done([], ["it could not be written to: no space"])],
])("a trial write that finds %s reports it as that", async (_, error, expected) => {
  vi.mocked(openEnvironment).mockImplementationOnce(async (options) => ({
    ...(await openEnvironment(options)),
    commit() {
      throw error;
    },
  }));
  expect((await perform({ write: "process" })).end).toMatchObject(expected);
});

it("many entries arrive once each and in order, in several messages", async () => {
  const store = await LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate, born: true });
  const singles = [batchAfter(lastBatch(store, 1_501))];
  while (singles.length < 600) singles.push(batchAfter(singles.at(-1) ?? expect.unreachable()));
  saveBatches(store, ...singles);
  await store.close();
  const { entries } = await perform({ entries: [2, 9_999] });
  expect(entries.flat()).toEqual(Array.from({ length: 2_100 }, (_, at) => 2 + at));
  expect(entries.length).toBeGreaterThan(1);
});

it("a key of the log that is not a number is reported", async () => {
  await withTables(path, ({ log }) => log.putSync("text", Buffer.from("x")));
  expect((await perform()).end).toMatchObject(done(expect.arrayContaining([expect.stringContaining("not a number")])));
});

it("a store whose table of places is damaged is still read", async () => {
  await withTables(path, ({ places }) => places.putSync(7, Buffer.from("damaged")));
  const report = { log: { lastIndex: 1_501 }, problems: [expect.stringContaining("places")] };
  expect((await perform()).end).toMatchObject({ kind: "done", report });
});
