import { describe, expect, test } from "vitest";
import { deleteObject, enqueue, objectOf, type ScheduleOptions, schedule, unschedule } from "../../../../src/index.ts";
import { checkDefaultKey } from "../../../../src/services/object/runner/default-keys.ts";
import { type Effect, TIMER } from "../../../../src/services/object/store/protocol.ts";
import { listTimers } from "../../../../src/services/object/store/work/timers.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { IndexStore } from "../store/index-store.ts";
import { QUIET } from "../work/common.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];

/** Sets a timer or, as a string, cancels that key. */
type Step = readonly [when: ScheduleOptions, note?: string, method?: "expire" | "remind"] | string;

class Order {
  notes: string[] = [];

  run(...steps: Step[]): string[] {
    return steps.flatMap((step) => {
      if (typeof step !== "string") return schedule(this as Order, step[2] ?? "expire", step[0], step[1] ?? "");
      unschedule(this, step);
      return [];
    });
  }
  runOn(id: string, ...steps: Step[]): void {
    for (const step of steps) objectOf(Order, id).run(step);
  }
  runLater(when: ScheduleOptions, id: string, ...steps: Step[]): void {
    schedule(this as Order, "runOn", when, id, ...steps);
  }
  send(): void {
    enqueue("mail", 1, { onSuccess: [this as Order, "expire"] as never });
  }
  expire(note: string): void {
    if (note === "fail") throw new Error("declined");
    this.notes.push(note);
  }
  remind(note: string): void {
    this.notes.push(note);
  }
}

describe("unschedule with the name of a method", () => {
  test("cancels exactly its timers that were set without a key", async () => {
    await using app = await openInMemory({ Order }, QUIET);
    const order = app.Order.get("a");
    await app.Order.get("ab").run([{ in: HOUR }]);
    await order.run([{ in: 0, retry: { attempts: 1 } }, "fail"]);
    await app.clock.idle();
    const [first, second] = await order.run([{ in: HOUR }], [{ in: HOUR }], [{ in: HOUR }], [{ every: HOUR }]);
    const spared: Step[] = [
      [{ in: HOUR }, "other method", "remind"],
      [{ in: HOUR, key: "k" }, "own key"],
      [{ in: HOUR, key: "expire~1" }, "similar key"],
      [{ in: HOUR, key: first }, "reused key", "remind"],
      [{ every: DAY, key: second }, "repeats under a reused key"],
    ];
    await order.run(...spared, [{ in: HOUR }], "expire", [{ in: HOUR }, "set afterwards"]);
    const notes = (await all(app.Order.timers("a"))).map(({ args }) => args[0]);
    expect(notes.sort()).toEqual([...spared.map((step) => step[1]), "set afterwards"].sort());
    expect(await all(app.Order.timers("ab"))).toHaveLength(1);
  });

  test("a returned key cancels one timer, and an absent object stays absent", async () => {
    await using app = await openInMemory({ Order });
    const [key = ""] = await app.Order.get("a").run([{ in: 1 }, "first"], [{ in: 1 }, "second"]);
    await app.Order.get("a").run(key);
    await app.Order.get("b").run("expire");
    await app.clock.advance(1);
    expect([await app.Order.fields("a"), await app.Order.exists("b")]).toEqual([{ notes: ["second"] }, false]);
  });

  test("leaves the callback of a task", async () => {
    await using app = await new MemoryCluster().openMany({ Order }, { runTimers: false });
    await app.Order.get("a").send();
    await app.work("mail", () => "sent");
    await expect.poll(() => all(app.Order.timers("a"))).toHaveLength(1);
    await app.Order.get("a").run("expire");
    expect(await all(app.Order.timers("a"))).toHaveLength(1);
  });

  test("stops the timers that are due in the same batch", async () => {
    const cluster = new MemoryCluster();
    cluster.time = 0;
    await using app = await cluster.openMany({ Order });
    const order = app.Order.get("a");
    await order.runLater({ at: 1 }, "a", [{ at: 3 }, "set before"], "expire", [{ at: 4 }, "set afterwards"]);
    await order.run([{ at: 2 }, "stored"], [{ at: 5, key: "k" }, "own key"]);
    cluster.time = HOUR;
    await expect.poll(() => order.run().then(() => all(app.Order.timers("a")))).toEqual([]);
    expect(await app.Order.fields("a")).toEqual({ notes: ["set afterwards", "own key"] });
  });

  test("works in a migration that removes the method", async () => {
    const before = await openInMemory({ Order });
    await before.Order.get("a").run([{ in: HOUR }]);
    await before.stop();
    class Next {
      static version = 1;
      notes = [];
      migrate(): void {
        unschedule(this, "expire");
      }
    }
    await using app = await openInMemory({ Order: Next }, { ...QUIET, from: before });
    await app.clock.advance(HOUR);
    expect(await all(app.Order.timers("a"))).toEqual([]);
  });

  test("a logged cancellation of format 17 removes only its key", () => {
    const store = new IndexStore();
    const timer = { method: "expire", given: "[[]]", at: DAY, due: DAY };
    const keys = () => listTimers(store.state, "Order/a", "").timers.map(([, key]) => key);
    store.commit(["expire~subscription.1.a", "subscription.1.a"].map((key) => [TIMER, "Order/a", key, timer]));
    store.commit([[TIMER, "Order/a", "expire", null, true]]);
    expect(keys()).toHaveLength(2);
    store.commit([[TIMER, "Order/a", "expire", null, true, true]]);
    expect(keys()).toEqual(["subscription.1.a"]);
  });
});

describe("repeating timers under one default key", () => {
  const DAILY = { every: DAY };
  const REFUSED = { name: "TypeError", message: expect.stringMatching(/Order\.expire\(\).*key: 'expire'/) };

  test.each<Step[]>([
    [[{ cron: "0 8 * * *" }], [{ cron: "0 20 * * *" }, "other"]],
    [[DAILY], [{ every: HOUR }], [{ every: HOUR, keepNext: false }, "other"]],
    [[DAILY, "one"], "remind", [DAILY, "", "remind"], [DAILY, "other"]],
  ])("one call may not set %j and %j", async (...steps) => {
    await using app = await openInMemory({ Order });
    await expect(app.Order.get("a").run(...steps)).rejects.toMatchObject(REFUSED);
    await expect(app.Order.get("b").runOn("a", ...steps)).rejects.toMatchObject(REFUSED);
    expect(await all(app.listTimers())).toEqual([]);
  });

  test.each<Step[]>([
    [[DAILY, "last"]],
    [
      [{ ...DAILY, at: HOUR }, "last"],
      [{ ...DAILY, at: new Date(HOUR) }, "last"],
    ],
    [[DAILY], "expire", [DAILY, "last"]],
    [[DAILY], [{ ...DAILY, key: "expire" }, "last"]],
  ])("one call may take the steps %j, %j", async (...steps) => {
    await using app = await new MemoryCluster().openMany({ Order }, { runTimers: false });
    await Promise.all([app.Order.get("a").run([DAILY, "of an earlier call"]), app.Order.get("a").run(...steps)]);
    expect(await all(app.listTimers())).toMatchObject([{ key: "expire", args: ["last"] }]);
  });

  test.each<[ScheduleOptions, ScheduleOptions]>([
    [{ cron: "0 8 * * *" }, { cron: "0 20 * * *" }],
    [{ cron: "0 8 * * *" }, { cron: "0 8 * * *", timeZone: "Asia/Tokyo" }],
    [{ cron: "0 8 * * *" }, DAILY],
    [DAILY, { every: HOUR }],
    [DAILY, { ...DAILY, in: HOUR }],
  ])("with equal arguments, %j is replaced by %j", async (first, second) => {
    await using app = await openInMemory({ Order });
    await app.Order.get("twice").run([first, "note"], [second, "note"]);
    await app.Order.get("once").run([second, "note"]);
    const timersOf = async (id: string) => (await all(app.Order.timers(id))).map((timer) => ({ ...timer, id: "" }));
    expect(await timersOf("twice")).toHaveLength(1);
    expect(await timersOf("twice")).toEqual(await timersOf("once"));
  });

  test("a subclass's constructor and a later step of a migration change the interval", async () => {
    class Feed {
      polls = 0;
      constructor() {
        schedule(this as Feed, "poll", { every: DAY }, { url: "a", depth: 1 });
      }
      poll(_: object): void {
        this.polls++;
      }
    }
    class Hourly extends Feed {
      static version = 2;
      constructor() {
        super();
        schedule(this as Feed, "poll", { every: HOUR }, { depth: 1, url: "a" });
      }
      migrate(from: number): void {
        if (from < 1) schedule(this as Feed, "poll", { every: 2 * DAY }, {});
        if (from < 2) schedule(this as Feed, "poll", { every: 2 * HOUR }, {});
      }
    }
    const before = await openInMemory({ Feed });
    await before.Feed.get("old").poll({});
    await before.stop();
    await using app = await openInMemory({ Feed: Hourly }, { ...QUIET, from: before });
    for (const id of ["old", "new"]) await app.Feed.get(id).poll({});
    const timers = await all(app.listTimers());
    expect(timers.map(({ id, every }) => [id, every]).sort()).toEqual([
      ["new", HOUR],
      ["old", 2 * HOUR],
    ]);
  });

  test("the timers of many objects are checked without a search of the call's effects", () => {
    const timer = { method: "expire", given: "[[]]", everyMs: DAY, at: DAY, due: DAY };
    const effects = new Proxy<Effect[]>([], { get: () => expect.unreachable("the effects were read") });
    for (const id of "abab") checkDefaultKey(effects, [TIMER, `Order/${id}`, "expire", timer], timer);
    const other = { ...timer, given: "[[1]]" };
    expect(() => checkDefaultKey(effects, [TIMER, "Order/a", "expire", other], other)).toThrow("were read");
  });

  test("a timer of the constructor, an undone method, a deleted object or another object does not count", async () => {
    class Feed {
      constructor() {
        this.set(DAY);
      }
      set(every: number, throws = false): void {
        schedule(this as Feed, "poll", { every });
        if (throws) throw new Error("undone");
      }
      poll(): void {}
      create(): void {
        schedule(this as Feed, "poll", { in: DAY, key: "first" });
      }
      setUp(): void {
        const [b, c] = [objectOf(Feed, "b"), objectOf(Feed, "c")];
        b.create();
        expect(() => b.set(2 * HOUR, true)).toThrow("undone");
        b.set(HOUR);
        c.set(2 * HOUR);
        deleteObject(c);
        schedule(c, "poll", { every: 3 * HOUR });
      }
    }
    await using app = await openInMemory({ Feed }, QUIET);
    await app.Feed.get("a").setUp();
    const timers = await all(app.listTimers({ key: "poll" }));
    expect(Object.fromEntries(timers.map(({ id, every }) => [id, every]))).toEqual({ b: HOUR, c: 3 * HOUR });
  });
});
