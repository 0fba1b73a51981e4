import * as fc from "fast-check";
import { describe, expect, inject, onTestFinished, test } from "vitest";
import { type FieldChange, invertChanges, type PatchChange } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { CHOICES, describeGraph, Tangle } from "../fixtures/tangle.ts";
import { all } from "../history/entries.ts";

// biome-ignore lint/suspicious/noExplicitAny: the cases give it fields of any type
type Script = (self: any) => unknown;

const scripts: Script[] = [];

class Scripted {
  static history = true;
  padding = "";

  run(script: number): void {
    scripts[script]?.(this);
  }
}

/** The paths of the entries that are the only one to return to their Map or Set. */
function singleReturns(changes: readonly FieldChange[]) {
  const paths = changes.filter((change) => change.path.length > 1 && !("after" in change)).map(({ path }) => path);
  return paths.filter(([field]) => paths.filter(([other]) => other === field).length === 1);
}

describe.each([
  ["small", 0],
  ["large", 3_000],
])("in a %s object", (_, length) => {
  test("taking back a random call gives exactly the former object, or is refused", async () => {
    await using app = await openInMemory({ Tangle });
    const outcomes = { objects: 0, done: 0, refused: 0 };
    const calls = fc.array(fc.tuple(CHOICES, fc.integer({ min: 1, max: 3 })), { minLength: 8, maxLength: 8 });
    const property = fc.property(calls, async (steps) => {
      const id = String(outcomes.objects++);
      const tangle = app.Tangle.get(id);
      await tangle.pad(length + 1);
      for (const [choices, count] of steps) {
        const [before, position] = [await app.Tangle.fields(id), await app.Tangle.lastPosition()];
        await tangle.change(choices, count);
        const [entry] = await all(app.Tangle.changes({ after: position }));
        if (entry === undefined) continue;
        await tangle.increment(1);
        const changed = await tangle.describe();
        const error = await app.Tangle.patch(id, invertChanges(entry.changes)).catch((thrown) => thrown);
        outcomes[error ? "refused" : "done"]++;
        if (error) expect(error.message).toMatch(/cannot be taken back exactly|lose their place|would separate it/);
        const expected = error
          ? changed
          : describeGraph(
              Object.assign(before ?? {}, { count: (before?.count ?? 0) + 1 }),
              singleReturns(entry.changes),
            );
        expect(await tangle.describe()).toBe(expected);
        expect(describeGraph((await app.Tangle.fields(id)) ?? {})).toBe(expected);
        if (!error) await tangle.change(choices, count);
      }
    });
    await fc.assert(property, { seed: inject("seed"), numRuns: 40, endOnFailure: true });
    expect(outcomes.done).toBeGreaterThan(outcomes.refused / 2);
  });

  async function openScripted(setUp: Script) {
    const app = await openInMemory({ Scripted });
    onTestFinished(() => app.stop());
    const run = (script: Script) => app.Scripted.get("a").run(scripts.push(script) - 1);
    await run((self) => setUp(Object.assign(self, { padding: "x".repeat(length), n: 0 })));
    const latest = async () => (await all(app.Scripted.history("a", { reverse: true })))[0]?.changes ?? [];
    const state = async () => describeGraph((await app.Scripted.fields("a")) ?? {});
    return { app, run, latest, state, patch: (changes: PatchChange[]) => app.Scripted.patch("a", changes) };
  }

  const shop: Script = (self) => {
    const order = { status: "open" };
    self.byNumber = new Map<unknown, unknown>([[1, order]]).set(2, { status: "open" }).set(3, "c");
    self.bySeat = new Map([["A", order]]);
    self.waiting = new Set(["x", "y", "z"]);
    self.items = [{ name: "tea" }];
    self.child = { parent: self };
    self.options = Object.freeze({ a: 1 });
    self.ring = new Map();
    self.ring.set("next", self.ring);
    self.current = null;
  };

  test.each<[string, Script]>([
    ["a number", (self) => self.n++],
    ["a pushed item", (self) => self.items.push({ name: "rum" })],
    ["a change within an entry", (self) => (self.byNumber.get(2).status = "paid")],
    ["an entry of two Maps", (self) => self.bySeat.set("B", self.byNumber.set(4, {}).get(4))],
    ["a new reference", (self) => (self.current = self.byNumber.get(2))],
    ["a cleared Set", (self) => self.waiting.clear()],
    ["a replaced Set", (self) => (self.waiting = new Set(["w"]))],
    ["the removal of the last field", (self) => delete self.current],
  ])("%s is taken back exactly, whatever else is shared", async (_name, call) => {
    const { run, latest, state, patch } = await openScripted(shop);
    const before = await state();
    await run(call);
    await patch(invertChanges(await latest()));
    expect(await state()).toBe(before);
  });

  test.each<[string, string, Script, Script?]>([
    ["a change to a shared value", "share", (self) => (self.byNumber.get(1).status = "paid")],
    ["the removal of a shared value", "share", (self) => self.bySeat.clear()],
    ["an end of sharing", "share", (self) => self.bySeat.set("A", { status: "open" }) && self.n++],
    ["a value with a parent", "the object itself", (self) => (self.child = null)],
    ["a parent behind a frozen value", "as undefined", (self) => (self.current = [Object.freeze({}), self])],
    ["a frozen value with a parent", "as undefined", (self) => (self.current = Object.freeze({ parent: self }))],
    ["a parent in a named property", "as undefined", (self) => (self.current = Object.assign([], { parent: self }))],
    ["an entry that held its Map", "share", (self) => self.ring.set("next", 1)],
    ["a frozen value", "frozen", (self) => (self.options = null)],
    ["a moved key", "order", (self) => self.waiting.delete("x") && self.waiting.add("x") && self.n++],
    ["a removed field", "order", (self) => delete self.items],
    ["two of three keys", "their place", (self) => self.waiting.delete("x") && self.waiting.delete("y")],
    ["a list that was joined since", "their place", (self) => self.waiting.clear(), (self) => self.waiting.add("w")],
    ["an undefined that was removed since", "absent", (self) => (self.n = undefined), (self) => delete self.n],
    ["a value that was shared since", "separate", (self) => self.items.push(1), (self) => (self.n = self.items[0])],
  ])("taking back %s is refused", async (_name, reason, call, later = () => {}) => {
    const { run, latest, state, patch } = await openScripted(shop);
    await run(call);
    const changes = await latest();
    await run(later);
    const before = await state();
    await expect(patch(invertChanges(changes))).rejects.toThrow(reason);
    expect(await state()).toBe(before);
  });

  test("a first entry, which has every field, takes back only what its call has changed", async () => {
    const { app, run, latest, state, patch } = await openScripted(shop);
    const before = await state();
    await app.Scripted.dropHistory();
    await run((self) => self.bySeat.set("B", 1) && self.byNumber.set(4, 1));
    await patch(invertChanges(await latest()));
    expect(await state()).toBe(before);
  });

  test("two spellings of a path are one path, and so are two paths to one value", async () => {
    const { state, patch } = await openScripted(shop);
    const before = await state();
    const both = (one: unknown[], other: unknown[], old: object) =>
      patch([one, other].map((path, after) => ({ path, ...old, after })));
    await expect(both(["items", 1], ["items", "1"], {})).rejects.toThrow("overlaps");
    await expect(both(["items", 0, "a"], ["items", "0", "a"], {})).rejects.toThrow("overlaps");
    await expect(both(["byNumber", 0], ["byNumber", -0], {})).rejects.toThrow("overlaps");
    await expect(both(["child", "parent", "n"], ["n"], { before: 0 })).rejects.toThrow("another path");
    await expect(both(["byNumber", 1, "a"], ["bySeat", "A", "a"], {})).rejects.toThrow("another path");
    expect(await state()).toBe(before);
    await both(["byNumber", 5], ["byNumber", "5"], {});
  });

  test("a patch stores a new order", async () => {
    const { state, patch } = await openScripted(shop);
    await patch([{ path: ["waiting"], before: new Set("xyz"), after: new Set("zyx") }]);
    expect(await state()).toContain("'z': true,'y': true,'x': true");
  });
});

test("neither a migration nor an entry from before it is taken back", async () => {
  class InEuros {
    static history = true;
    balance = 0;
    fee = 1;
    set(balance: number): void {
      this.balance = balance;
    }
  }
  class InCents extends InEuros {
    static version = 1;
    migrate(): void {
      this.balance *= 100;
      this.fee *= 100;
    }
  }
  const old = await openInMemory({ Account: InEuros });
  for (const balance of [7, 0]) await old.Account.get("a").set(balance);
  await old.stop();
  await using app = await openInMemory({ Account: InCents }, { from: old });
  await app.Account.get("a").set(5);
  const [creation, emptying, migration, latest] = await all(app.Account.history("a"));
  const takeBack = (entry = latest) => app.Account.patch("a", invertChanges(entry?.changes ?? []));
  await takeBack();
  await expect(takeBack(migration)).rejects.toThrow("it is a migration");
  await expect(takeBack(emptying)).rejects.toThrow("migrated to version 1");
  await expect(takeBack(creation)).rejects.toThrow("created or deleted");
  expect(await app.Account.fields("a")).toEqual({ balance: 0, fee: 100 });
});
