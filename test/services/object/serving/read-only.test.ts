import { describe, expect, onTestFinished, test, vi } from "vitest";
import { DEFINE_VERIFIED_INDEX } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { Cart, CHANGES, OldCart } from "../fixtures/canary.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const REFUSED = { code: "ERR_READ_ONLY", outcome: "not-applied" };
const UNBUILT = { code: "ERR_INDEX_UNAVAILABLE", message: expect.stringContaining("readOnly") };

/** A small and a large cart of the old release, and the new release beside it. */
async function setUp(options = {}) {
  const cluster = new MemoryCluster();
  const old = await cluster.openMany({ Cart: OldCart }, { runTimers: false });
  await old.Cart.get("small").add(1, 1);
  await old.Cart.get("large").add(2, 500);
  await old.Cart.get("small").addLater(1, 0);
  await old.Cart.waitForIndex("byOwner");
  const propose = vi.spyOn(cluster.store, "propose");
  const app = await cluster.openMany({ Cart }, { readOnly: true, ...options });
  onTestFinished(async () => void (await Promise.all([app.stop(), old.stop()])));
  return { cluster, old, app, propose };
}

describe.each([{ isAlone: true, answersAtOnce: true }, { cacheBytes: 0 }])("with %o", (options) => {
  test("reads see migrated objects, and propose nothing", async () => {
    const { app, propose } = await setUp(options);
    for (let round = 0; round < 2; round++) {
      expect(await app.Cart.get("absent").sum(["small", "large", "other"])).toBe(300);
      expect(await app.Cart.get("small").view()).toEqual([100, 1]);
      expect(await app.Cart.get("large", { consistency: "local" }).view()).toEqual([200, 500]);
      expect(await app.Cart.get("small").query("byOwner")).toEqual(["large", "small"]);
      const { items } = await app.Cart.find("byOwner");
      expect(items.map(({ fields }) => fields)).toMatchObject([{ cents: 200 }, { cents: 100 }]);
    }
    expect(await app.Cart.exists("absent")).toBe(false);
    await app.Cart.waitForIndex("byOwner");
    await app.stop();
    expect(propose).not.toHaveBeenCalled();
  });

  test.each(CHANGES)("a change (%s) fails alone, and leaves no trace", async (what) => {
    const { app, propose } = await setUp(options);
    const views = { small: [100, 1], large: [200, 500], absent: [0, 0] };
    for (const [id, view] of Object.entries(views)) {
      const cart = app.Cart.get(id);
      const settled = await Promise.allSettled([
        ...[cart.change(what, "large"), cart.view(), cart.add(0)],
        ...[app.Cart.get("small").tryChange(id, what), app.Cart.get("new").sum([id, "large"]), app.Cart.exists(id)],
      ]);
      const values = [view[0], (view[0] as number) + 200, id !== "absent"].map((value) => ({ value }));
      const refused = { reason: REFUSED };
      // An assignment would create the absent object, whatever the value.
      const assigned = id === "absent" ? refused : values[0];
      expect(settled).toMatchObject([refused, { value: view }, assigned, refused, values[1], values[2]]);
    }
    expect(propose).not.toHaveBeenCalled();
  });
});

test("a call whose changes are undone keeps its own outcome", async () => {
  const { app } = await setUp();
  for (const id of ["small", "large", "absent"]) {
    await expect(app.Cart.get(id).failAfterChange()).rejects.toThrow(RangeError);
    expect(await app.Cart.get("caller").survive(id)).toBe("survived");
  }
});

test("an idempotency key is replayed, but not stored", async () => {
  const { old, app } = await setUp();
  await old.Cart.get("small", { idempotencyKey: "used" }).add(0);
  expect(await app.Cart.get("small", { idempotencyKey: "used" }).add(0)).toBeUndefined();
  await expect(app.Cart.get("small", { idempotencyKey: "new" }).add(0)).rejects.toMatchObject(REFUSED);
  expect(await app.Cart.get("small", { idempotencyKey: "new" }).view()).toEqual([100, 1]);
});

test("every method of the handle that writes is refused", async () => {
  const { app, propose } = await setUp();
  const timer = { class: "Cart", id: "small", key: "later" };
  const calls = [
    ...[app.work("mail", () => {}), app.enqueue("mail", 1), app.retryTask("mail", "k"), app.cancelTask("mail", "k")],
    ...[app.consume("log", () => {}), app.removeConsumer("log"), app.skipEvent("log", 1)],
    ...[app.retryTimer(timer), app.cancelTimer(timer), app.Cart.delete("small"), app.Cart.delete("absent")],
    ...[app.Cart.migrateAll(), app.Cart.dropIndex("unknown")],
  ];
  const [settled, view] = await Promise.all([Promise.allSettled(calls), app.Cart.get("small").view()]);
  expect(settled).toMatchObject(calls.map(() => ({ reason: REFUSED })));
  expect(view).toEqual([100, 1]);
  expect(propose).not.toHaveBeenCalled();
});

test("a migrated object follows the commits of others, as it grows, shrinks and is deleted", async () => {
  const { old, app } = await setUp();
  const [writer, reader] = [old.Cart.get("small"), app.Cart.get("small")];
  const steps = [
    [() => writer.add(1, 1), [200, 2]],
    [() => writer.add(1, 500), [300, 502]],
    [() => writer.remove("item 3"), [300, 501]],
    [() => writer.add(1).then(() => writer.remove("item 4")), [400, 500]],
    [() => writer.empty(), [400, 0]],
    [() => old.Cart.delete("small"), [0, 0]],
    [() => writer.add(7), [700, 0]],
  ] as const;
  await reader.view();
  for (const [step, view] of steps) {
    await step();
    expect(await reader.view()).toEqual(view);
  }
});

test("a query in a method that is overtaken by a commit runs again, without queueing for the lease", async () => {
  const { cluster, old, app, propose } = await setUp();
  await app.Cart.get("small").view();
  cluster.beforeAnswer = () => old.Cart.get("third").add(1);
  expect(await app.Cart.get("small").query("byOwner")).toEqual(["large", "small", "third"]);
  expect(propose).toHaveBeenCalledTimes(1);
});

test("an index that is not stored, or that nobody builds, is unavailable at once", async () => {
  const { cluster, old, app } = await setUp();
  // The command that defines an index also builds a small one.
  await Promise.all(Array.from({ length: 1_100 }, (_, id) => old.Cart.get(String(id)).add(1)));
  await using alone = await cluster.openMany({ Cart }, { readOnly: true, isAlone: true });
  const queries = () => [alone.Cart.find("byCents"), alone.Cart.count("byCents"), alone.Cart.waitForIndex("byCents")];
  await expect(app.Cart.get("small").query("byCents")).rejects.toMatchObject(UNBUILT);
  expect(await Promise.allSettled(queries())).toMatchObject(Array(3).fill({ reason: UNBUILT }));
  await cluster.store.propose([
    DEFINE_VERIFIED_INDEX,
    "v",
    "Cart",
    { name: "byCents", fields: ["cents"], unique: false },
  ]);
  expect(await Promise.allSettled(queries())).toMatchObject(Array(3).fill({ reason: UNBUILT }));
});

test("the object of replicate is neither created nor migrated", async () => {
  const cluster = new MemoryCluster();
  const [Single, OldSingle] = [class extends Cart {}, class extends OldCart {}];
  for (const Class of [Single, OldSingle]) Object.assign(Class, { indexes: undefined });
  const reader = await cluster.open(Single, { readOnly: true });
  expect(await reader.object.view()).toEqual([0, 0]);
  expect(cluster.logBytes).toBe(0);
  const writer = await cluster.open(OldSingle);
  await writer.object.add(3);
  expect(await reader.object.view()).toEqual([300, 0]);
  await expect(reader.object.add(1)).rejects.toMatchObject(REFUSED);
  expect(await writer.object.total()).toBe(3);
  await Promise.all([reader.stop(), writer.stop()]);
});

test("in memory, time passes without timers and sweeps", async () => {
  await using old = await openInMemory({ Cart: OldCart });
  await old.Cart.get("a").addLater(1, 10);
  const options = { readOnly: true, eventRetentionMs: 1 };
  await using app = await openInMemory({ Cart }, { from: old, ...options });
  await app.clock.advance(1_000);
  await app.clock.idle();
  expect(await app.Cart.get("a").view()).toEqual([0, 0]);
  await using after = await openInMemory({ Cart: OldCart }, { from: app });
  expect((await after.events({ after: 0 }).next()).value).toMatchObject({ event: "planned" });
  await after.clock.idle();
  expect(await after.Cart.get("a").total()).toBe(1);
});
