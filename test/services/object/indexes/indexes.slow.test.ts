import { describe, expect, expectTypeOf, test, vi } from "vitest";
import { deleteObject, objectOf, open } from "../../../../src/index.ts";
import { DEFINE_VERIFIED_INDEX, INDEX_STEP } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { exportOf, importOf } from "../transfer.ts";

class Plain {
  status: string | undefined = undefined;
  total = 0;
  email: string | null = null;
  set(fields: object): void {
    Object.assign(this, fields);
  }
}

class Order extends Plain {
  static indexes = { byStatus: ["status", "total"], byEmail: { fields: ["email"], unique: true } } as const;
  swap(id: string, email: string): void {
    objectOf(Order, id).set({ email: this.email });
    this.email = email;
  }
  inherit(id: string, email: string): void {
    deleteObject(objectOf(Order, id));
    this.email = email;
  }
}

const PATIENT = { timeoutMs: 60_000 };
const idsOf = ({ items }: { items: { id: string }[] }) => items.map(({ id }) => id);
const range = (length: number) => Array.from({ length }, (_, at) => at);

type Setter = { get(id: string, options: typeof PATIENT): { set(fields: object): Promise<void> } };
const fill = (orders: Setter, count: number) =>
  Promise.all(
    range(count).map((at) => orders.get(`${at}`, PATIENT).set({ status: "paid", total: at, email: `${at}@` })),
  );

test("names, values and results are typed from the class", async () => {
  await using app = await openInMemory({ Order });
  await fill(app.Order, 3);
  const { items } = await app.Order.find("byStatus", { where: ["paid"], from: 1, to: 2, select: ["total"] });
  expectTypeOf(items[0]?.fields).toEqualTypeOf<{ total: number } | undefined>();
  expect(items).toEqual([{ id: "1", fields: { total: 1 } }]);
  // @ts-expect-error There is no such index.
  await expect(app.Order.find("bystatus")).rejects.toThrow("one that Order has (byStatus, byEmail), got 'bystatus'");
  // @ts-expect-error The next field is a number.
  expect(await app.Order.count("byStatus", { where: ["paid"], from: "1" })).toBe(0);
  // @ts-expect-error The index has one field.
  await expect(app.Order.count("byEmail", { where: ["a", "b"] })).rejects.toThrow("has only the fields email");
});

test("a cursor is safe in a URL, and belongs to its query", async () => {
  await using app = await openInMemory({ Order });
  await fill(app.Order, 3);
  const { next: after = "" } = await app.Order.find("byStatus", { limit: 1 });
  expect(encodeURIComponent(after)).toBe(after);
  expect(idsOf(await app.Order.find("byStatus", { after }))).toEqual(["1", "2"]);
  for (const options of [{ after, reverse: true }, { after: after.slice(0, -2) }, { after: "x" }]) {
    await expect(app.Order.find("byStatus", options)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  }
});

test("a duplicate fails its call, and keys can be swapped and inherited", async () => {
  await using app = await openInMemory({ Order }, { objectCacheBytes: 0 });
  await fill(app.Order, 3);
  await expect(app.Order.get("1").set({ email: "0@", total: 9 })).rejects.toMatchObject({
    code: "ERR_DUPLICATE_KEY",
    outcome: "not-applied",
    message: "Order '1' would have the same email as Order '0', which the unique index byEmail does not allow",
  });
  await app.Order.get("0").swap("1", "1@");
  await app.Order.get("new").inherit("2", "2@");
  const { items } = await app.Order.find("byEmail");
  expect(items.map(({ id, fields }) => [id, fields.total])).toEqual([
    ["1", 1],
    ["0", 0],
    ["new", 0],
  ]);
});

test.each([
  [{}, "status is an object"],
  [Number.NaN, "status is NaN"],
  [new Date(Number.NaN), "status is an invalid date"],
  ["\ud800", "status is a string with a lone surrogate"],
  ["é".repeat(320), "status makes the key 642 bytes long"],
])("the key %o fails its call", async (status, message) => {
  await using app = await openInMemory({ Order });
  await expect(app.Order.get("a").set({ status })).rejects.toThrow(
    `Order 'a' does not fit the index byStatus: ${message}`,
  );
  expect(await app.Order.exists("a")).toBe(false);
});

test("a page has the selected fields of an object that is too large for it", async () => {
  await using app = await openInMemory({ Order }, { maxCommandBytes: 8 << 20 });
  await app.Order.get("a").set({ status: "paid", log: "x".repeat(3 << 20) });
  await expect(app.Order.find("byStatus")).rejects.toMatchObject({ code: "ERR_LIMIT_EXCEEDED" });
  expect((await app.Order.find("byStatus", { select: ["status"] })).items).toEqual([
    { id: "a", fields: { status: "paid" } },
  ]);
});

test("a path reaches the elements and the length of an array", async () => {
  class Cart extends Plain {
    static indexes = { bySize: { fields: ["items.length", "items.0"], unique: true } } as const;
  }
  await using app = await openInMemory({ Cart });
  await app.Cart.get("a").set({ items: ["x", "y"] });
  await app.Cart.get("b").set({ items: Object.assign(["x"], { length: 5 }) });
  await expect(app.Cart.get("c").set({ items: ["x", "z"] })).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
  expect(idsOf(await app.Cart.find("bySize", { from: 3 }))).toEqual(["b"]);
  expect(await app.Cart.count("bySize", { where: [2, "x"] })).toBe(1);
});

test.each([["items[0]"], ["-total"], [""], ["a..b"], [5]])("the path %o is refused", async (path) => {
  const Cart = Object.assign(class extends Plain {}, { indexes: { by: [path] } });
  await expect(openInMemory({ Cart })).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
});

describe("on existing data", () => {
  test("problems are reported, calls continue, and the index answers once they are fixed", async () => {
    const cluster = new MemoryCluster();
    const old = await cluster.openMany({ Order: Plain });
    for (const id of "abc") await old.Order.get(id).set({ email: "same" });
    await old.Order.get("d").set({ email: [] });
    const app = await cluster.openMany({ Order });
    const message = /3 objects .* 'd': email is an object.*; 'b': has the key of 'a'; 'c': has the key of 'a'/;
    await expect(app.Order.count("byEmail")).rejects.toThrow(message);
    await vi.waitFor(() => expect(cluster.warnings.join()).toMatch(message), 60_000);
    for (const id of "bd") await app.Order.get(id).set({ total: 1 });
    await Promise.all([app.Order.delete("a"), app.Order.delete("d"), old.Order.get("c").set({ email: "other" })]);
    expect(idsOf(await app.Order.find("byEmail"))).toEqual(["c", "b"]);
    await cluster.store.stop();
  });

  test("a query continues a build whose process has stopped", async () => {
    const cluster = new MemoryCluster();
    const old = await cluster.openMany({ Order: Plain });
    await fill(old.Order, 2_000);
    const index = { name: "byEmail", ...Order.indexes.byEmail };
    await cluster.store.propose([DEFINE_VERIFIED_INDEX, "defined", "Order", index]);
    const orders = old.Order as unknown as Awaited<ReturnType<typeof openInMemory<{ Order: typeof Order }>>>["Order"];
    await expect(orders.count("byEmail", { timeoutMs: 1 })).rejects.toThrow("is still being built");
    expect(await orders.count("byEmail", PATIENT)).toBe(2_000);
    await cluster.store.stop();
  });

  test("another definition needs another name, and a dropped index checks nothing and leaves nothing", async () => {
    const cluster = new MemoryCluster();
    const first = await cluster.openMany({ Order });
    await fill(first.Order, 600);
    await expect(first.Order.dropIndex("byEmail")).rejects.toThrow("remove it from `static indexes` first");
    await first.stop();
    class Changed extends Plain {
      static indexes = { byEmail: ["email"] };
    }
    await expect(cluster.openMany({ Order: Changed })).rejects.toThrow("give the new definition another name");
    const app = await cluster.openMany({ Order: Plain }, { isAlone: true });
    await expect(app.Order.get("0").set({ email: {} })).rejects.toThrow("does not fit");
    for (const name of ["byEmail", "byStatus"]) expect(await app.Order.dropIndex(name)).toBe(true);
    expect(await app.Order.dropIndex("byEmail")).toBe(false);
    await app.Order.get("0").set({ email: {} });
    await vi.waitFor(() => expect(cluster.store.state.get("indexes")).toBeUndefined(), { timeout: 60_000 });
    expect([...cluster.store.state.entries({ prefix: "k/" })]).toEqual([]);
    await cluster.store.stop();
  });

  test("migrateAll stores each migration, and lists the objects that fail", async () => {
    const cluster = new MemoryCluster();
    await fill((await cluster.openMany({ Order: Plain })).Order, 600);
    class Next {
      static version = 1;
      static indexes = { byCents: ["cents"] } as const;
      cents = 0;
      migrate(_from: number, { total }: Plain) {
        if (total === 7) throw new Error("unlucky");
        this.cents = 100 * total;
      }
    }
    const app = await cluster.openMany({ Order: Next });
    await expect(app.Order.count("byCents", PATIENT)).rejects.toThrow("call app.Order.migrateAll()");
    expect(await app.Order.migrateAll()).toMatchObject({ objects: 600, failed: [{ id: "7" }] });
    await expect(app.Order.count("byCents")).rejects.toThrow("has failed, as for '7'");
    await app.Order.delete("7");
    await app.Order.migrateAll();
    expect(await app.Order.count("byCents", { from: 500 })).toBe(594);
    await cluster.store.stop();
  });
});

test("a count of several steps is that of one state", async () => {
  const cluster = new MemoryCluster();
  const [app, other] = [await cluster.openMany({ Order }), await cluster.openMany({ Order })];
  await fill(app.Order, 5_000);
  cluster.beforeAnswer = async () => {
    await other.Order.get("0").set({ total: 1e9 });
    await cluster.store.propose([INDEX_STEP]);
  };
  expect(await app.Order.count("byStatus")).toBe(5_000);
  await cluster.store.stop();
});

test("indexes on disk are read in both directions, and survive a restart and an import", async () => {
  const options = { directory: temporaryFolder(), peers: 1, durability: "process" } as const;
  const first = await open({ Order }, options);
  await fill(first.Order, 700);
  const query = { where: ["paid"], from: 10, to: 690, reverse: true, limit: 300, ...PATIENT } as const;
  const { next: after } = await first.Order.find("byStatus", query);
  await first.stop();
  for (const directory of [await importOf(await exportOf(options.directory)), options.directory]) {
    await using app = await open({ Order: Plain as typeof Order }, { ...options, directory });
    await app.Order.get("100", PATIENT).set({ total: 389.5 });
    const found = await all(app.Order.findAll("byStatus", { ...query, after }));
    const rest = range(390)
      .slice(10)
      .filter((at) => at !== 100)
      .reverse();
    expect(found.map(({ id }) => Number(id))).toEqual([100, ...rest]);
  }
});
