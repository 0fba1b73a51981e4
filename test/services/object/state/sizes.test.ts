import { expect, test, vi } from "vitest";
import { objectOf } from "../../../../src/index.ts";
import { rowPrefix } from "../../../../src/services/object/store/keys.ts";
import { readPages } from "../../../../src/services/object/store/object-rows.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const LARGE = 200;

class List {
  static readonly reads = ["size", "hasAccessors"] as const;
  items = new Map<number, string>();
  count = 0;
  resize(size: number, throws = false): void {
    this.count++;
    for (const key of [...this.items.keys()]) if (key >= size) this.items.delete(key);
    for (let key = this.items.size; key < size; key++) this.items.set(key, `item ${key}`);
    if (throws) throw new Error("as planned");
  }
  /** Resizes another list in several calls. */
  resizeOther(id: string, sizes: number[], throws: boolean): void {
    for (const size of sizes) objectOf(List, id).resize(size);
    if (throws) throw new Error("as planned");
  }
  later(): void {
    queueMicrotask(() => this.items.clear());
  }
  size(): number {
    return this.items.size;
  }
  hasAccessors(): boolean {
    return Object.getOwnPropertyDescriptor(this, "count")?.get !== undefined;
  }
}

function rowsOf({ store }: MemoryCluster, id: string): string[] {
  const prefix = rowPrefix(`List/${id}`);
  return Array.from(store.state.entries({ prefix }), ([key]) => key.slice(prefix.length));
}

test("an object is one row and a plain instance while it is small, for every executor", async () => {
  const cluster = new MemoryCluster();
  await using one = await cluster.openMany({ List });
  await using other = await cluster.openMany({ List });
  for (const size of [2, LARGE, LARGE + 1, 3, LARGE, 0]) {
    await one.List.get("a").resize(size);
    expect(rowsOf(cluster, "a")).toEqual(size < LARGE ? [""] : expect.not.arrayContaining([""]));
    for (const app of [one, other]) {
      expect([await app.List.get("a").size(), await app.List.get("a").hasAccessors()]).toEqual([size, size >= LARGE]);
    }
  }
});

test("an executor follows several conversions at once, also of an object that it has not instantiated", async () => {
  const cluster = new MemoryCluster();
  await using writer = await cluster.openMany({ List });
  await using reader = await cluster.openMany({ List });
  await reader.List.exists("a");
  for (const sizes of [
    [LARGE + 9, 1, LARGE],
    [1, LARGE + 1],
    [2, LARGE, 3],
    [LARGE, 4],
  ]) {
    for (const size of sizes) await writer.List.get("a").resize(size);
    expect(await reader.List.get("a").size()).toBe(sizes.at(-1));
  }
});

test.each([1, LARGE])(
  "conversions within a call that is undone leave an object of %i items as it was",
  async (size) => {
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany({ List });
    await app.List.get("a").resize(size);
    const rows = rowsOf(cluster, "a");
    await expect(app.List.get("b").resizeOther("a", [LARGE + 1, LARGE + 2, 0, 5], true)).rejects.toThrow("as planned");
    expect([await app.List.get("a").size(), rowsOf(cluster, "a")]).toEqual([size, rows]);
    await app.List.get("b").resizeOther("a", [LARGE + 1, LARGE + 2, 0, 5], false);
    expect([await app.List.get("a").size(), rowsOf(cluster, "a")]).toEqual([5, [""]]);
  },
);

test("a small object that one call fills through many others is not encoded whole by each", async () => {
  let encodings = 0;
  class Item {}
  class Bag {
    static readonly classes = [{ class: Item, encode: () => ++encodings * 0, decode: () => new Item() }];
    items = new Map<number, Item>();
    add(): void {
      this.items.set(this.items.size, new Item());
    }
    fill(count: number): void {
      for (let at = 0; at < count; at++) objectOf(Bag, "other").add();
    }
  }
  await using app = await new MemoryCluster().openMany({ Bag });
  await app.Bag.get("a").fill(1_000);
  expect(encodings).toBeLessThan(10_000);
});

test("a small object and an absent one are loaded without a range read", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ List });
  await app.List.get("a").resize(1);
  const entries = vi.fn();
  const cursors = [["List/a", ""] as const, ["List/b", ""] as const];
  const pages = readPages({ get: (key) => cluster.store.state.get(key), entries }, cursors);
  expect(pages.map(([, , rows]) => rows !== "")).toEqual([true, false]);
  expect(entries).not.toHaveBeenCalled();
});

test("a change after the method has returned is discarded, and reported", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ List });
  await app.List.get("a").resize(2);
  await app.List.get("a").later();
  expect(await app.List.get("a").size()).toBe(2);
  expect(cluster.warnings).toEqual([expect.stringContaining("changed after its method had returned")]);
});
