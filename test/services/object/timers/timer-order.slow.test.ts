import { expect, test, vi } from "vitest";
import { idOf, objectOf, type ScheduleOptions, schedule, unschedule } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Journal {
  lines = new Map<number, string>();
  add(line: string): void {
    this.lines.set(this.lines.size, line);
  }
  read(): string[] {
    return [...this.lines.values()];
  }
}

class Rental {
  set(when: ScheduleOptions, method: "charge" | "end" | "fail" = "charge"): void {
    schedule(this, method, when);
  }
  charge(): void {
    objectOf(Journal, "all").add(`charge ${idOf(this)}`);
  }
  /** Repeats without an interval. */
  chain(at: number, step: number): void {
    this.charge();
    schedule(this, "chain", { at: at + step, key: "charge" }, at + step, step);
  }
  end(): void {
    objectOf(Journal, "all").add(`end ${idOf(this)}`);
    unschedule(this, "charge");
  }
  fail(): void {
    throw new Error("as planned");
  }
  stop(): void {
    unschedule(this, "charge");
  }
}

const classes = { Journal, Rental };
const silent = { debug() {}, info() {}, warn() {}, error() {} };

function clusterAt(time: number): MemoryCluster {
  return Object.assign(new MemoryCluster(), { time });
}

test.each([3, 700])(
  "after downtime, the timers of %i objects take effect as if the app had stayed up",
  async (count) => {
    await using live = await openInMemory(classes, { now: 0, logger: silent });
    const cluster = clusterAt(0);
    const script = await cluster.openMany(classes, { runTimers: false });
    for (const app of [live, script]) {
      const calls = Array.from({ length: count }, (_, id) => {
        const rental = app.Rental.get(`${id}`);
        const step = 20 + (id % 7) * 5;
        const start = id % 3 === 0 ? rental.chain(0, step) : rental.set({ every: step });
        return [start, rental.set({ in: 100 + (id % 5) * 10 }, "end"), id % 50 === 0 && rental.set({ in: 1 }, "fail")];
      });
      await Promise.all(calls.flat());
    }
    await live.clock.advance(200);
    const expected = await live.Journal.get("all").read();
    cluster.time = 200;
    await Promise.all([cluster.openMany(classes), cluster.openMany(classes)]);
    await vi.waitFor(async () => expect(await script.Journal.get("all").read()).toEqual(expected), 60_000);
    await cluster.store.stop();
  },
);

test("an interval catches up many occurrences in one commit", async () => {
  const cluster = clusterAt(0);
  await (await cluster.openMany(classes, { runTimers: false })).Rental.get("a").set({ every: 1 });
  cluster.time = 1_200;
  const propose = vi.spyOn(cluster.store, "propose");
  const app = await cluster.openMany(classes);
  await vi.waitFor(async () => expect(await app.Journal.get("all").read()).toHaveLength(1_200), 60_000);
  expect(propose.mock.calls.length).toBeLessThan(6);
  await cluster.store.stop();
});

test("a timer that keeps setting itself to a past time holds up no other", async () => {
  class Spinner {
    start(): void {
      schedule(this, "spin", { in: 1, key: "spin" });
      schedule(this, "end", { in: 2 });
    }
    spin(): void {
      schedule(this, "spin", { at: 1, key: "spin" });
    }
    end(): void {
      unschedule(this, "spin");
    }
  }
  const cluster = clusterAt(0);
  await (await cluster.openMany({ Spinner }, { runTimers: false })).Spinner.get("a").start();
  cluster.time = 10;
  const app = await cluster.openMany({ Spinner });
  await vi.waitFor(async () => expect(await all(app.Spinner.timers("a"))).toEqual([]), 60_000);
  await cluster.store.stop();
});

test.each([false, true])(
  "an interval whose `at` has passed runs once, and keeps its phase: skipMissed %s",
  async (skipMissed) => {
    await using app = await openInMemory(classes, { now: 1_050 });
    await app.Rental.get("a").set({ at: 30, every: 100, skipMissed });
    await app.clock.advance(0);
    expect(await app.Journal.get("all").read()).toHaveLength(1);
    expect(await all(app.Rental.timers("a"))).toMatchObject([{ due: new Date(1_130) }]);
  },
);

test("migrate cancels or replaces the timer that loads its object", async () => {
  class Migrated extends Rental {
    static readonly version = 1;
    migrate(): void {
      if (idOf(this) === "free") unschedule(this, "charge");
      else if (idOf(this) === "hourly") schedule(this, "charge", { every: 3_600_000 });
    }
  }
  const cluster = clusterAt(0);
  const old = await cluster.openMany(classes, { runTimers: false });
  const ids = ["free", "hourly", "same"];
  for (const id of ids) await old.Rental.get(id).set({ every: 100 });
  cluster.time = 100;
  const app = await cluster.openMany({ Journal, Rental: Migrated });
  await vi.waitFor(async () => expect(await app.Journal.get("all").read()).toEqual(["charge same"]), 60_000);
  const timers = await Promise.all(ids.map((id) => all(app.Rental.timers(id))));
  expect(timers).toMatchObject([[], [{ every: 3_600_000 }], [{ every: 100, due: new Date(200) }]]);
  await cluster.store.stop();
});

test("a constructor's timer has no effect on a stored object, and the logger is told once", async () => {
  class Swept extends Journal {
    constructor() {
      super();
      schedule(this, "read", { every: 100 });
    }
  }
  const cluster = new MemoryCluster();
  const old = await cluster.openMany(classes);
  for (const id of ["a", "b"]) await old.Journal.get(id).add("old");
  const app = await cluster.openMany({ Journal: Swept });
  await app.Journal.get("new").add("new");
  expect(cluster.warnings).toEqual([]);
  for (const id of ["a", "b"]) await app.Journal.get(id).add("new");
  expect(cluster.warnings).toEqual([expect.stringContaining("the constructor of Journal calls schedule()")]);
  expect([(await all(app.Journal.timers("a"))).length, (await all(app.Journal.timers("new"))).length]).toEqual([0, 1]);
  await cluster.store.stop();
});

test("cancelling a timer creates no object, and reaches the timers of one that is absent", async () => {
  class Planner {
    plan(id: string): void {
      schedule(objectOf(Rental, id), "charge", { every: 100 });
    }
  }
  await using app = await openInMemory({ ...classes, Planner });
  await app.Planner.get("p").plan("a");
  await app.Rental.get("a").stop();
  expect([await app.Rental.exists("a"), await all(app.Rental.timers("a"))]).toEqual([false, []]);
});
