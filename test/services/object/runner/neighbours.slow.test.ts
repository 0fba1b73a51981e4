import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { describe, expect, inject, test } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { isSoak, seeds } from "../../../built/seed.ts";
import classes, { type Ending, type Fields, PlainNote } from "../fixtures/neighbours.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// A call succeeds or fails as it would if the calls ran one after another.

const MODULE = new URL("../fixtures/neighbours.ts", import.meta.url);
const PATIENT = { timeoutMs: 100_000 };
const LOCAL = { ...PATIENT, consistency: "local" } as const;
const IDS = ["a", "b", "c", "d", "e", "f"];
/** Too long for a page. */
const HUGE = 2_200_000;

type App = Awaited<ReturnType<typeof start>>["app"];
type Step = (app: App, ending: Ending) => Promise<unknown>;

/** An app that has loaded none of these notes. */
async function start(notes: Record<string, Fields>, isThreaded: boolean, options = {}) {
  const cluster = new MemoryCluster();
  const first = await cluster.openMany({ Note: PlainNote });
  for (const [id, fields] of Object.entries(notes)) await first.Note.get(id, PATIENT).set(fields);
  await first.stop();
  const app = await cluster.openMany<typeof classes>(isThreaded ? MODULE : classes, { isAlone: true, ...options });
  return { cluster, app, desk: app.Desk.get("main", PATIENT), [Symbol.asyncDispose]: () => app.stop() };
}

const outcomeOf = (call: Promise<unknown>) => call.catch((error) => error.code ?? error);

function generate(seed: number) {
  const random = seededRandom(seed);
  const below = (bound: number) => Math.floor(random() * bound);
  const pick = <Item>(...items: readonly Item[]) => items[below(items.length)] as Item;
  const fields = () =>
    pick<Fields>(
      { code: below(8) },
      { code: below(8) },
      { code: null },
      { rank: below(9) },
      { length: pick(0, 3_000) },
    );
  const query = () => [pick("byCode", "byRank"), pick(1, 2, 3, 4, 100), pick(true, false)] as const;
  const huge = pick(...IDS);
  const step = (): Step => {
    const [id, desk, asked, code] = [pick(...IDS), pick("1", "2"), query(), below(8)];
    const change = id === huge ? { code, rank: below(9) } : fields();
    const once = { ...PATIENT, idempotencyKey: `${below(2)}` };
    const deletes = id !== huge && below(3) === 0;
    if (below(80) === 0) return (app) => app.Note.get(id, PATIENT).set({ length: HUGE });
    return pick<Step>(
      (app) => app.Note.get(id, PATIENT).set(change),
      (app) => app.Note.get(id, once).set(change),
      (app) => app.Note.get(id, PATIENT).get(),
      (app) => (deletes ? app.Note.delete(id, PATIENT) : app.Note.exists(id, PATIENT)),
      (app) => app.Desk.get(desk, PATIENT).setNote(id, change),
      (app) => app.Desk.get(desk, PATIENT).page(...asked),
      (app) => app.Desk.get(desk, PATIENT).changeAndPage(id, deletes ? null : change, ...asked),
      (app, ending) => app.Desk.get(desk, PATIENT).endAt(id, code, ending),
      // What a local read sees depends on timing.
      async (app) => void (await app.Note.get(id, LOCAL).get()),
    );
  };
  return {
    // Some have the same code, so the index is faulty until a call repairs it.
    notes: Object.fromEntries(
      IDS.map((id) => [id, { code: below(8), rank: below(9), length: id === huge ? HUGE : 1 }]),
    ),
    steps: Array.from({ length: 80 }, () => ({ step: step(), pauses: below(30) === 0 })),
    options: { cacheBytes: pick(0, 1 << 30, 1 << 30, 1 << 30), isAlone: pick(true, false) },
  };
}

test.each([
  ...seeds(isSoak() ? 8 : 3, inject("seed")).map((seed) => [seed, false] as const),
  ...seeds(isSoak() ? 2 : 1, inject("seed")).map((seed) => [seed, true] as const),
])("random calls have the outcomes of the same calls one by one; seed %i, thread: %s", async (seed, isThreaded) => {
  const { notes, steps, options } = generate(seed);
  await using serial = await start(notes, false);
  const expected = [];
  for (const { step } of steps) expected.push(await outcomeOf(step(serial.app, "throw")));

  await using run = await start(notes, isThreaded, options);
  // A batch ends at an object that is not loaded.
  for (const id of IDS.slice(1)) await run.app.Note.get(id, PATIENT).get();
  const outcomes = [];
  for (const { step, pauses } of steps) {
    outcomes.push(outcomeOf(step(run.app, isThreaded ? "exit" : "throw")));
    if (pauses) await setImmediate();
  }
  expect(await Promise.all(outcomes)).toEqual(expected);
  for (const id of IDS) expect(await run.app.Note.get(id).get()).toEqual(await serial.app.Note.get(id).get());
});

describe("a query in a method", () => {
  const NOTES = { a: { rank: 1 }, huge: { rank: 2, length: HUGE }, c: { rank: 3 } };

  test("fails only for a large object that is in its page", async () => {
    await using run = await start(NOTES, false);
    const { desk } = run;
    expect(await desk.changeAndPage("c", { rank: 4 }, "byRank", 1, false)).toEqual(["a null 0", expect.any(String)]);
    expect(await desk.changeAndPage("c", { rank: 0 }, "byRank", 2, false)).toHaveLength(3);
    expect(await outcomeOf(desk.changeAndPage("c", { rank: 5 }, "byRank", 2, false))).toBe("ERR_LIMIT_EXCEEDED");
    expect(await desk.changeAndPage("huge", null, "byRank", 9, false)).toEqual(["c null 0", "a null 0", undefined]);
  });

  test("fails for a large object also if an earlier call of its batch has changed that", async () => {
    await using run = await start(NOTES, false);
    await run.desk.setNote("huge", {});
    const calls = [run.desk.setNote("huge", { rank: 0 }), run.desk.page("byRank", 1, false)];
    expect(await Promise.all(calls.map(outcomeOf))).toEqual([HUGE, "ERR_LIMIT_EXCEEDED"]);
  });

  test("sees an earlier call's repair of the index", async () => {
    await using run = await start({ a: { code: 1 }, b: { code: 1 } }, true);
    const { desk } = run;
    await desk.setNote("b", {});
    const calls = [desk.page("byCode", 1, true), desk.setNote("b", { code: 2 }), desk.page("byCode", 1, true)];
    expect(await Promise.all(calls.map(outcomeOf))).toEqual([
      "ERR_INDEX_UNAVAILABLE",
      0,
      ["b 2 0", expect.any(String)],
    ]);
  });
});

test("a key that an earlier call has passed on to a duplicate is still taken", async () => {
  await using run = await start({ a: { code: 1 }, b: { code: 1 }, c: { rank: 1 } }, false);
  const { desk } = run;
  for (const id of ["a", "c"]) await desk.setNote(id, {});
  const calls = [desk.setNote("a", { code: null }), desk.setNote("c", { code: 1 })];
  expect(await Promise.all(calls.map(outcomeOf))).toEqual([0, "ERR_DUPLICATE_KEY"]);
});

describe("when the thread dies", () => {
  const THREW = "ERR_MACHINE_THREW";

  test("a local read is not blamed for the call that it waits behind", async () => {
    await using run = await start({ a: { code: 1 } }, true, { stuckMs: 1_000 });
    await run.desk.add();
    const hung = outcomeOf(run.desk.endInRead("hang"));
    await setImmediate();
    expect([await run.app.Note.get("a", LOCAL).get(), await hung]).toEqual([[1, 0, 0], "ERR_MACHINE_STUCK"]);
  });

  test("local reads go on while a commit waits", async () => {
    await using run = await start({ a: { code: 1 } }, true);
    const { held, release } = run.cluster.holdNext();
    const write = run.desk.add();
    await held;
    const reads = [run.app.Desk.get("main", LOCAL).endInRead("exit"), run.app.Note.get("a", LOCAL).get()];
    expect(await Promise.all(reads.map(outcomeOf))).toEqual([THREW, [1, 0, 0]]);
    const next = run.desk.add();
    release();
    expect([await write, await next]).toEqual([1, 2]);
  });

  test("a call is not blamed for a run on a state that it would never see", async () => {
    await using run = await start({ a: { code: 1 }, b: { code: 2 } }, true);
    const { desk } = run;
    await desk.setNote("a", {});
    // The last call is probed while the first waits for its note.
    const probed = [desk.setNote("b", {}), desk.setNote("a", { code: 3 }), desk.endAt("a", 1, "exit")];
    expect(await Promise.all(probed.map(outcomeOf))).toEqual([0, 0, 4]);
    const assumed = [desk.setNote("a", { code: 2 }), desk.endAt("a", 2, "exit")];
    expect(await Promise.all(assumed.map(outcomeOf))).toEqual(["ERR_DUPLICATE_KEY", 5]);
  });

  test("a call whose codec ends it fails alone", async () => {
    await using run = await start({}, true);
    const { desk } = run;
    expect(await Promise.all([desk.add(), desk.endInCodec(), desk.add()].map(outcomeOf))).toEqual([1, THREW, 2]);
  });

  test("only the last of a chain of timers fails", async () => {
    await using run = await start({}, true);
    run.cluster.time += 3_600_000;
    await run.desk.endAfterTimers(3);
    await expect.poll(() => run.cluster.warnings.filter((text) => text.includes("failedTimers"))).toHaveLength(1);
    expect(await run.desk.add()).toBe(4);
  });

  test("only a call that runs out of memory by itself fails", async () => {
    // This applies to the heaps of the threads that start from now on.
    setFlagsFromString("--max-old-space-size=200");
    try {
      await using run = await start({}, true, { stuckMs: 0 });
      const { desk } = run;
      await desk.allocate(120, true);
      const calls = [desk.add(), desk.allocate(120, false), desk.allocate(1_000, false), desk.add()];
      expect(await Promise.all(calls.map(outcomeOf))).toEqual([1, undefined, THREW, 2]);
    } finally {
      setFlagsFromString("--max-old-space-size=0");
    }
  });
});
