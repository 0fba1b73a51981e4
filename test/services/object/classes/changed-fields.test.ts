import { describe, expect, onTestFinished, test } from "vitest";
import { emit } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// Fields that releases add, drop or replace, and what `migrate` sees of them.

// biome-ignore lint/suspicious/noExplicitAny: each release has other fields
type Fields = any;
type Migration = (self: Fields, old: Fields) => unknown;

function release(fields: object, statics: Fields = {}, members = {}) {
  class Base {}
  if (statics.version) Object.assign(Base.prototype, { migrate() {} });
  Object.defineProperties(Base.prototype, Object.getOwnPropertyDescriptors(members));
  class Cart extends Base {
    padding = "";
    constructor() {
      super();
      Object.assign(this, structuredClone(fields));
    }
    set(values: object) {
      Object.assign(this, values);
    }
    read() {
      const { padding: _, ...others } = this;
      return others;
    }
  }
  return Object.assign(Cart, statics);
}

const COMPATIBLE = { version: 1, compatibleSince: 0 };

describe.each([
  ["small", "open"],
  ["large", "open"],
  ["small", "replicate"],
])("a %s object of %s", (size, api) => {
  async function start(fields: object, statics = {}, members = {}) {
    const cluster = new MemoryCluster();
    onTestFinished(() => cluster.store.stop());
    async function deploy(...parts: Parameters<typeof release>): Promise<Fields> {
      const Cart = release(...parts);
      return api === "open" ? (await cluster.openMany({ Cart })).Cart.get("1") : (await cluster.open(Cart)).object;
    }
    const first = await deploy(fields, statics, members);
    await first.set({ padding: "x".repeat(size === "large" ? 5_000 : 1) });
    const read = async (...parts: Parameters<typeof release>): Promise<Fields> => (await deploy(...parts)).read();
    const expectWarnings = (...texts: string[]) =>
      expect(cluster.warnings).toEqual(texts.map((text) => expect.stringContaining(text)));
    return { first, deploy, read, expectWarnings };
  }

  test.each(["get", "set", "value"])("warns of a field that hides an inherited member (%s)", async (kind) => {
    const { read, expectWarnings } = await start({ total: 10 });
    expect(await read({}, {}, Object.defineProperty({}, "total", { [kind]: () => 100 }))).toEqual({ total: 10 });
    expectWarnings("the stored field total hides");
  });

  test("warns if the field arrives while the object is cached", async () => {
    const { first, deploy, expectWarnings } = await start({});
    const next = await deploy({}, {}, { total() {} });
    await next.read();
    await first.set({ total: 10 });
    await next.read();
    expectWarnings("added the field total", "the stored field total hides");
  });

  test("does not warn of a field that the class declares, or that a migration drops", async () => {
    const { read, expectWarnings } = await start({ total: 10 });
    await read({ total: 0 }, {}, { total() {} });
    expect(await read({}, COMPATIBLE, { total() {} })).toEqual({});
    expectWarnings();
  });

  test("warns of a field that hides a getter of a listed class", async () => {
    class Stored {
      total = 10;
    }
    class Computed {
      get total() {
        return 100;
      }
    }
    const { first, read, expectWarnings } = await start({}, { classes: { Line: Stored } });
    await first.set({ lines: [new Stored()] });
    await read({}, { classes: { Line: Computed } });
    expectWarnings("added the field lines", "the stored field Line.total hides");
  });

  test.each([{}, COMPATIBLE])("admits a hotfix with a new field (created by %o)", async (creator) => {
    const { deploy, read, expectWarnings } = await start({ total: 10 }, creator);
    await read({ total: 0 }, COMPATIBLE);
    const hotfix = await deploy({ total: 0, remark: "" });
    await hotfix.read();
    expect(await read({ total: 0 }, COMPATIBLE)).toEqual({ total: 10, remark: "" });
    await hotfix.set({ remark: "kept" });
    expect(await read({ total: 0, remark: "" }, COMPATIBLE)).toEqual({ total: 10, remark: "kept" });
    expectWarnings("the field remark gets its initial value");
  });

  test.each([COMPATIBLE, { version: 1 }])("remembers a field that %o has dropped", async (statics) => {
    const { first, deploy, read } = await start({ credit: 500 });
    await read({}, statics);
    await read({}, { ...COMPATIBLE, version: 2 });
    await expect(first.read()).rejects.toThrow("lacks the field credit");
    await (await deploy({})).set({ visits: 1 });
    await expect(first.read()).rejects.toThrow(/version 1 of Cart.*lacks the field credit/);
  });

  test("warns of a dropped field that is declared again, unless migrate assigns it", async () => {
    const { read, expectWarnings } = await start({ credit: 500, total: 0 });
    await read({}, { version: 1 });
    function migrate(this: Fields) {
      this.total = 0;
    }
    await read({ credit: 0, total: 0 }, { version: 2 }, { migrate });
    expectWarnings("the field credit gets its initial value, since a migration has dropped");
  });

  test.each<[string, Migration]>([
    ["reads old.bonus", (_, old) => void old.bonus],
    ["returns a value", () => ({ points: 1 })],
  ])("warns of migrate: %s", async (warning, code) => {
    const { read, expectWarnings } = await start({ list: [] });
    function migrate(this: Fields, _from: number, old: Fields) {
      return code(this, old);
    }
    await read({ list: [], bonus: 0 }, COMPATIBLE, { migrate });
    expectWarnings(warning);
  });

  const migrating = (source: string) => new Function(`return { migrate${source} }`)();

  test.each([
    "(from, old) { this.amount = old.total; }",
    "(f,o){this.amount=o?.total}",
    "(from, old) { this.amount = old['total']; }",
    "(from, { padding, total: sum = 0 }) { this.amount = sum; }",
    "(from, old) { const { total } = old; this.amount = total; }",
  ])("refuses the old name of a field in an object that was created after migrate%s", async (source) => {
    const { read } = await start({ amount: 100 }, COMPATIBLE, migrating(source));
    await expect(read({ total: 0 })).rejects.toThrow("lacks the field total");
    expect(await read({ remark: "" })).toEqual({ amount: 100, remark: "" });
  });

  test("refuses a migration that changes a value through both this and old", async () => {
    const { first, read } = await start({ line: { price: 2 } });
    const members = migrating("(from, old) { old.line.cents = 200; delete this.line.price; }");
    const migration = read({ line: {} }, { version: 1 }, members);
    await expect(migration).rejects.toThrow(/nothing was changed.*both old.line and this.line/);
    expect(await first.read()).toEqual({ line: { price: 2 } });
  });

  test.each([
    "this.items.some((item) => item === old.selected)",
    "old.items.includes(this.selected)",
    "this.members.has(old.selected)",
  ])("keeps identities for %s", async (test) => {
    const selected = {};
    const fields = { items: [selected], selected, members: new Set([selected]) };
    const { read } = await start(fields);
    const members = migrating(`(from, old) { this.isFound = ${test}; }`);
    expect(await read(fields, { version: 1 }, members)).toMatchObject({ isFound: true });
  });

  test("keeps an item shared that one step takes from old, and the next one changes", async () => {
    const { read, expectWarnings } = await start({ lines: [{ price: 2 }] });
    const members = migrating(
      "(from, old) { this.byName = { x: old.lines[0] }; this.items = [this.byName.x]; this.items[0].price *= 100; }",
    );
    const { items, byName } = await read({ items: [] }, { version: 1 }, members);
    expect(items).toEqual([{ price: 200 }]);
    expect(byName.x).toBe(items[0]);
    expectWarnings();
  });

  test("passes old to a migrate that does not name it", async () => {
    const { read } = await start({ total: 10 });
    const members = new Function("return { migrate() { this.amount = arguments[1].total; } }")();
    expect(await read({}, { version: 1 }, members)).toEqual({ amount: 10 });
  });

  test("still shares a collection with a kept field after a rename", async () => {
    const list = [1, 2];
    const { read } = await start({ list, alias: list });
    const members = migrating("(from, old) { this.renamed = old.alias; this.renamed.push(3); }");
    const fields = await read({ list: [] }, { version: 1 }, members);
    expect(fields.list).toEqual([1, 2, 3]);
    expect(fields.renamed).toBe(fields.list);
  });

  /** Migrates a stock whose first item is also in `best`. @returns the fields as another process loads them. */
  async function migrated(kept: string[], code: Migration) {
    const length = size === "large" ? 300 : 2;
    const stock = new Map(Array.from({ length }, (_, at) => [at, { count: 7, tags: ["a"] }]));
    const { read, expectWarnings } = await start({ stock, best: stock.get(0) });
    function migrate(this: Fields, _from: number, old: Fields) {
      code(this, old);
    }
    const next = [Object.fromEntries(kept.map((field) => [field, null])), { version: 1 }, { migrate }] as const;
    const cached = await read(...next);
    const loaded = await read(...next);
    expect(loaded).toEqual(cached);
    expectWarnings();
    return loaded;
  }

  test("refills a collection from old, and keeps shared references", async () => {
    const { stock, best } = await migrated(["stock", "best"], (self, { stock }) => {
      self.stock = new Map();
      for (const [key, item] of stock) self.stock.set(`#${key}`, item);
    });
    expect(stock.get("#0")).toBe(best);
  });

  test("old can be cloned, emitted and stored", async () => {
    const { stock, backup } = await migrated(["stock", "best"], (self, old) => {
      emit([old, structuredClone(old), JSON.stringify(old), "bonus" in old]);
      self.backup = old;
    });
    expect(backup.stock).toBe(stock);
  });

  test("renames a collection and changes its items", async () => {
    const { items, best } = await migrated(["best"], (self, old) => {
      self.items = old.stock;
      for (const item of self.items.values()) item.count++;
    });
    expect(items.get(1).count).toBe(8);
    expect(items.get(0)).toBe(best);
  });

  test("finds the value of a dropped field by its identity", async () => {
    const { position } = await migrated(["stock"], (self, old) => {
      self.position = [...self.stock.values()].indexOf(old.best);
    });
    expect(position).toBe(0);
  });
});
