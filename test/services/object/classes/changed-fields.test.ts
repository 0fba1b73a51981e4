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

  test.each(["get", "set"])("is refused while a field hides an inherited accessor (%s)", async (kind) => {
    const { first, read } = await start({ total: 10 });
    const members = () => Object.defineProperty({}, "total", { [kind]: () => 100 });
    await expect(read({}, {}, members())).rejects.toThrow("the stored field total hides the getter or setter");
    expect(await first.read()).toEqual({ total: 10 });
    expect(await read({}, { version: 1 }, members())).toEqual({});
  });

  test("is refused if the field arrives while the object is cached", async () => {
    const { first, deploy } = await start({});
    const next = await deploy({}, {}, Object.defineProperty({}, "total", { get: () => 100 }));
    await next.read();
    await first.set({ total: 10 });
    await expect(next.read()).rejects.toThrow("the stored field total hides");
  });

  test("may hide a method if its class takes any field", async () => {
    const { read } = await start({ total: 10 });
    expect(await read({}, {}, { total() {} })).toEqual({ total: 10 });
  });

  test("does not warn of a field that the class declares, or that a migration drops", async () => {
    const { read, expectWarnings } = await start({ total: 10 });
    await read({ total: 0 }, {}, { total() {} });
    expect(await read({}, COMPATIBLE, { total() {} })).toEqual({});
    expectWarnings();
  });

  class Stored {
    total = 10;
  }
  class Computed {
    get total() {
      return 100;
    }
  }
  class Discounted extends Stored {
    discount = 0;
  }

  test.each<[string, unknown, (line: Fields) => unknown]>([
    ["the stored field Line.total hides", Computed, (line) => delete line.total],
    ["a stored instance of Line lacks the field discount", Discounted, (line) => Object.assign(line, { discount: 0 })],
  ])("is refused until a migration mends it: %s", async (problem, Line, mend) => {
    const { first, deploy, read } = await start({ lines: null }, { classes: { Line: Stored } });
    const cached = await deploy({ lines: null }, { classes: { Line } });
    await cached.read();
    await first.set({ lines: new Map([["a", new Stored()]]) });
    await expect(cached.read()).rejects.toThrow(problem);
    await expect(read({ lines: null }, { classes: { Line } })).rejects.toThrow(problem);
    const next = { version: 1, classes: { Line } };
    await expect(read({ lines: null }, next)).rejects.toThrow(problem);
    expect((await first.read()).lines.get("a")).toEqual({ total: 10 });
    function migrate(this: Fields) {
      for (const line of this.lines.values()) mend(line);
    }
    for (const _ of "12") expect((await read({ lines: null }, next, { migrate })).lines.size).toBe(1);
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

  test("warns of a migration that reads a field which the object lacks", async () => {
    const { read, expectWarnings } = await start({ list: [] });
    await read({ list: [], bonus: 0 }, COMPATIBLE, migrating("(from, old) { old.bonus; }"));
    expectWarnings("reads old.bonus");
  });

  test.each(["{ list: [] }", "old", "{ ...this }", "this.list.map(String)"])(
    "refuses a migration that returns %s",
    async (result) => {
      const { first, read } = await start({ list: [2, 1], total: 5 });
      const migration = read({ list: [] }, { version: 1 }, migrating(`(from, old) { return ${result}; }`));
      await expect(migration).rejects.toThrow(/nothing was changed: .*it returns/);
      expect(await first.read()).toEqual({ list: [2, 1], total: 5 });
    },
  );

  test.each(["this", "this.list.sort()", "this.list = [1, 2]", "this.list.length"])(
    "accepts a migration that returns %s",
    async (result) => {
      const { read, expectWarnings } = await start({ list: [1, 2] });
      expect(await read({ list: [] }, { version: 1 }, migrating(`() { return ${result}; }`))).toEqual({ list: [1, 2] });
      expectWarnings();
    },
  );

  test.each([
    ["", { tags: ["a"] }],
    ["this.has = 'tags' in old", { tags: ["a"], has: true }],
    ["this.tags.push('b')", { tags: ["a", "b"] }],
    ["this.tags = old.tags.map(String)", { tags: ["a"] }],
    ["this.labels = old.tags; this.labels.push('b')", { labels: ["a", "b"] }],
    ["delete this.tags", {}],
  ])("keeps a field that a method has added, unless migrate moves or deletes it: %s", async (body, expected) => {
    const { first, read, expectWarnings } = await start({});
    await first.set({ tags: ["a"] });
    const members = migrating(`(from, old) { ${body} }`);
    expect(await read({}, { version: 1 }, members)).toEqual(expected);
    expect(await read({}, { version: 2 })).toEqual(expected);
    expectWarnings();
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
