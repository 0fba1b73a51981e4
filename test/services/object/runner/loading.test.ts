import { expect, test } from "vitest";
import { objectOf } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

function classesOf() {
  const counts = { runs: 0, loads: new Map<string, number>() };
  class Wallet {
    cards = [Object.seal({ balance: 0 })];
    favourite = this.cards[0] as { balance: number };
    notes = new Map<number, string>();
    constructor(id: string) {
      if (id !== "sample") counts.loads.set(id, (counts.loads.get(id) ?? 0) + 1);
    }
    fill(notes: number): void {
      while (this.notes.size < notes) this.notes.set(this.notes.size, "x".repeat(1_000));
    }
    credit(): number {
      return ++this.favourite.balance;
    }
  }
  class Payroll {
    pay(ids: string[]): number[] {
      counts.runs++;
      return ids.map((id) => objectOf(Wallet, id).credit());
    }
  }
  return { counts, classes: { Wallet, Payroll } };
}

test.each([
  ["small", 1],
  ["read in several pages", 500],
])("a call that reaches n objects runs n + 1 times, if they are sealed within and %s", async (_, notes) => {
  const { counts, classes } = classesOf();
  const cluster = new MemoryCluster();
  const ids = ["a", "b", "c", "d", "e"];
  const first = await cluster.openMany(classes);
  for (const id of ids) await first.Wallet.get(id).fill(notes);
  const app = await cluster.openMany(classes, { cacheBytes: 0 });
  expect(await app.Payroll.get("june").pay(ids)).toEqual([1, 1, 1, 1, 1]);
  expect(counts.runs).toBe(ids.length + 1);
  await cluster.store.stop();
});

test.each([
  ["fills the cache", 2_200_000, []],
  ["exceeds the cache", 1_000_000, [expect.stringMatching(/'large' alone takes .* raise objectCacheBytes/)]],
])("an object that %s stays loaded between calls to others, as they do", async (_, cacheBytes, warnings) => {
  const { counts, classes } = classesOf();
  const cluster = new MemoryCluster();
  const app = await cluster.openMany(classes, { cacheBytes });
  await app.Wallet.get("large").fill(500);
  for (let round = 0; round < 3; round++) {
    for (const id of ["a", "b", "large"]) await app.Wallet.get(id).fill(id === "large" ? 501 + round : 100 + round);
  }
  expect([[...counts.loads.values()], cluster.warnings]).toEqual([[1, 1, 1], warnings]);
  await cluster.store.stop();
});

test("an oversized object that is no longer used is evicted, and a pass over many objects is no cause for a warning", async () => {
  const { counts, classes } = classesOf();
  const cluster = new MemoryCluster();
  const app = await cluster.openMany(classes, { cacheBytes: 2_200_000 });
  await app.Wallet.get("large").fill(500);
  for (let id = 0; id < 20; id++) await app.Wallet.get(`${id}`).fill(100);
  await app.Wallet.get("large").credit();
  await app.Wallet.get("large").credit();
  expect([counts.loads.get("large"), cluster.warnings]).toEqual([2, []]);
  await cluster.store.stop();
});

test("the logger is told once if the objects in use keep evicting each other", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany(classesOf().classes, { cacheBytes: 1_000_000 });
  for (let call = 0; call < 30; call++) await app.Wallet.get(`${call % 5}`).fill(100);
  expect(cluster.warnings).toEqual([expect.stringContaining("evicted and soon loaded again")]);
  await cluster.store.stop();
});

test("a full cache keeps the instances that are in use, and few of the others", async () => {
  const constructed: string[] = [];
  class Counter {
    count = 0;
    constructor(id: string) {
      constructed.push(id);
    }
    add(): number {
      return ++this.count;
    }
  }
  await using app = await new MemoryCluster().openMany({ Counter }, { cacheBytes: 100_000, isAlone: true });
  const ids = Array.from({ length: 250 }, (_, at) => String(at));
  for (const id of ids) await Promise.all([app.Counter.get("busy").add(), app.Counter.get(id).add()]);
  constructed.length = 0;
  expect(await app.Counter.get("busy").add()).toBe(251);
  expect(await Promise.all(ids.map((id) => app.Counter.get(id).add()))).toEqual(ids.map(() => 2));
  expect(constructed).not.toContain("busy");
  expect(ids.length - new Set(constructed).size).toBeLessThan(40);
});

test.each([
  ["a Uint8Array", () => new Uint8Array([1, 2])],
  ["a Float64Array", () => new Float64Array([0.5])],
  ["a Buffer", () => Buffer.from("salt")],
  ["an empty Uint8Array", () => new Uint8Array()],
])("an object loads again with %s that is not extensible", async (_, make) => {
  class Holder {
    bytes: ArrayBufferView = new Uint8Array();
    fill(): void {
      this.bytes = Object.preventExtensions(make());
    }
    show() {
      return { bytes: this.bytes, isExtensible: Object.isExtensible(this.bytes) };
    }
  }
  const cluster = new MemoryCluster();
  const writer = await cluster.openMany({ Holder });
  await writer.Holder.get("a").fill();
  const reader = await cluster.openMany({ Holder });
  expect(await reader.Holder.get("a").show()).toEqual({ bytes: make(), isExtensible: false });
  await cluster.store.stop();
});
