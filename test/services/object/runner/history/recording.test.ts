import { describe, expect, test } from "vitest";
import { deleteObject, enqueue, objectOf, schedule } from "../../../../../src/index.ts";
import { openInMemory } from "../../../../../src/tools/testing/index.ts";
import { all, changesOf, contents } from "../../history/entries.ts";
import { MemoryCluster } from "../../memory-cluster.ts";

class Money {
  cents = 0;
}

class Customer {
  static history: unknown = true;
  static classes = { Money };
  country = "DE";

  move(country: string): void {
    this.country = country;
  }

  fail(): void {
    this.country = "nowhere";
    throw new Error("no");
  }

  moveLater(country: string): void {
    schedule(this, "move", { in: 1_000 }, country);
  }

  locate(): void {
    enqueue("locate", null, { onSuccess: [this, "move"] });
  }

  leave(): void {
    deleteObject(this);
  }

  /** Runs the code that the test has chosen. */
  edit(): void {
    editor(this as never);
  }
}

class Agent {
  moveAround(id: string, ...countries: string[]): void {
    for (const country of countries) objectOf(Customer, id).move(country);
    try {
      objectOf(Customer, id).fail();
    } catch {}
  }
}

// biome-ignore lint/suspicious/noExplicitAny: each test gives the object other fields.
type Editor = (fields: any) => unknown;
let editor: Editor;

function withHistory(history: unknown) {
  return class extends Customer {
    static override history = history;
  };
}

const call = (method: string) => ({ class: "Customer", id: "17", method });

test("each call that changes an object has one entry, also in a shared commit", async () => {
  await using app = await openInMemory({ Customer, Agent }, { now: 5_000 });
  const customer = (by: string) => app.Customer.get("17", { by });
  await Promise.allSettled([
    customer("ada").move("FR"),
    customer("bob").move("FR"),
    customer("cy").fail(),
    customer("dan").move("IT"),
    app.Agent.get("x", { by: "eve" }).moveAround("17", "ES", "PT"),
    app.Agent.get("x", { by: "fay" }).moveAround("17", "ES", "PT"),
    app.Customer.delete("17", { by: "gus" }),
    app.Customer.delete("17"),
  ]);
  const entry = (position: number, kind: string, by: string, origin: object, change: object) => ({
    ...{ position, at: new Date(5_000), id: "17", kind, by, call: origin },
    changes: [{ path: ["country"], ...change }],
  });
  expect(await all(app.Customer.history("17"))).toStrictEqual([
    entry(1, "created", "ada", call("move"), { after: "FR" }),
    entry(2, "changed", "dan", call("move"), { before: "FR", after: "IT" }),
    entry(3, "changed", "eve", { class: "Agent", id: "x", method: "moveAround" }, { before: "IT", after: "PT" }),
    entry(4, "deleted", "gus", call("delete"), { before: "PT" }),
  ]);
  expect(await all(app.Agent.changes())).toEqual([]);
});

test("timers and callbacks have entries, and a repeated idempotency key has none", async () => {
  await using app = await openInMemory({ Customer });
  await app.work("locate", () => "SE");
  await app.Customer.get("17", { by: "ada" }).moveLater("FR");
  await app.clock.advance(1_000);
  await app.Customer.get("17", { by: "ada" }).locate();
  await app.clock.idle();
  for (const country of ["NO", "DK"]) {
    await app.Customer.get("17", { idempotencyKey: "once" }).move("FI");
    await app.Customer.get("17").move(country);
  }
  await app.Customer.get("17").leave();
  const entries = await contents(app.Customer.history("17"));
  expect(entries.map(({ by, call, changes }) => [by, call.method, changes[0]?.after])).toEqual([
    ["ada", "moveLater", "DE"],
    ...["FR", "SE", "FI", "NO", "DK"].map((country) => [undefined, "move", country]),
    [undefined, "leave", undefined],
  ]);
  expect(entries[1]).not.toHaveProperty("by");
});

test("a migration and a new field have an entry of their own, also if the call fails", async () => {
  const first = await openInMemory({ Customer });
  await first.Customer.get("17").move("fr");
  await first.stop();
  class Migrating extends Customer {
    static version = 1;
    migrate(): void {
      this.country = this.country.toUpperCase();
    }
  }
  const second = await openInMemory({ Customer: Migrating }, { from: first });
  await expect(second.Customer.get("17", { by: "ada" }).fail()).rejects.toThrow("no");
  await second.stop();
  class Extended extends Migrating {
    visits = 0;
  }
  await using app = await openInMemory({ Customer: Extended }, { from: second });
  await app.Customer.get("17", { by: "bob" }).move("IT");
  const changed = { id: "17", kind: "changed", call: call("migrate") };
  expect((await contents(app.Customer.history("17"))).slice(1)).toStrictEqual([
    { ...changed, changes: [{ path: ["country"], before: "fr", after: "FR" }] },
    { ...changed, changes: [{ path: ["visits"], after: 0 }] },
    { ...changed, by: "bob", call: call("move"), changes: [{ path: ["country"], before: "FR", after: "IT" }] },
  ]);
});

describe.each([
  ["small", 0],
  ["large", 3_000],
])("in a %s object", (_, padding) => {
  /** The changes of each call after the first. Unless `isRecorded`, the history begins after that one. */
  async function changesBy(setUp: Editor, editors: readonly Editor[], isRecorded = true) {
    const first = await openInMemory({ Customer: withHistory(isRecorded) });
    editor = (fields) => setUp(Object.assign(fields, { padding: "x".repeat(padding) }));
    await first.Customer.get("17").edit();
    await first.stop();
    await using app = await openInMemory({ Customer }, { from: first });
    for (editor of editors) await app.Customer.get("17").edit();
    const changes = (await changesOf(app.Customer.history("17"))).slice(isRecorded ? 1 : 0);
    return changes.map((some) => some.filter(({ path }) => path[0] !== "padding"));
  }

  test("a path has the primitive key of a Map or a Set", async () => {
    const setUp: Editor = (it) => Object.assign(it, { map: new Map([["a", { n: 1 }]]), set: new Set([1n]) });
    const changes = await changesBy(setUp, [
      (it) => it.map.get("a").n++,
      (it) => [it.map.set(undefined, undefined), it.set.add(Number.NaN), it.set.delete(1n)],
      (it) => (it.map = new Map([["a", { n: 2 }]])),
      (it) => it.map.set({ key: 1 }, 1),
      (it) => it.map.delete("a"),
      (it) => (it.set = new Map()),
    ]);
    const withObjectKey = new Map<unknown, unknown>([["a", { n: 2 }]]).set({ key: 1 }, 1);
    expect(changes).toStrictEqual([
      [{ path: ["map", "a"], before: { n: 1 }, after: { n: 2 } }],
      [
        { path: ["map", undefined], after: undefined },
        { path: ["set", Number.NaN], after: true },
        { path: ["set", 1n], before: true },
      ],
      [{ path: ["map", undefined], before: undefined }],
      [{ path: ["map"], before: new Map([["a", { n: 2 }]]), after: withObjectKey }],
      [{ path: ["map", "a"], before: { n: 2 } }],
      [{ path: ["set"], before: new Set([Number.NaN]), after: new Map() }],
    ]);
  });

  test("sharing, locks and the order of keys are no change, and undefined is one", async () => {
    const pairs = [["a", 1] as const, ["b", 2] as const];
    const setUp: Editor = (it) =>
      Object.assign(it, { one: { a: 1, b: [] }, two: { a: 1, b: [] }, map: new Map(pairs), deep: [new Map(pairs)] });
    const changes = await changesBy(setUp, [
      (it) => (it.one = { b: [], a: 1 }),
      (it) => (it.two = it.one),
      (it) => Object.freeze(it.one.b),
      (it) => [it.map.delete("a"), it.map.set("a", 1)],
      (it) => (it.deep = [new Map(pairs.toReversed())]),
      (it) => [delete it.country, Object.assign(it, { country: "DE" })],
      (it) => (it.two = { a: 1, b: [], c: undefined }),
    ]);
    expect(changes).toStrictEqual([[{ path: ["two"], before: { a: 1, b: [] }, after: { a: 1, b: [], c: undefined } }]]);
  });

  test("values keep their kinds, and one above 64 KiB is omitted", async () => {
    const [limit, money] = ['"'.repeat(64 << 10), Object.assign(new Money(), { cents: 5 })];
    const many = (count: number) => new Map(Array.from({ length: count }, (_, at) => [at, at]));
    const changes = await changesBy(
      (it) => Object.assign(it, { note: null }),
      [
        (it) => (it.note = [money, new Date(7), Buffer.from("a")]),
        (it) => (it.note = limit),
        (it) => (it.note += "x"),
        (it) => (it.note = { nested: many(200) }),
        (it) => it.note.nested.delete(199),
        (it) => (it.note = { nested: many(30_000) }),
        (it) => it.note.nested.get(1),
        (it) => it.note.nested.set(1, 0),
      ],
    );
    const path = ["note"];
    expect(changes.flat()).toStrictEqual([
      { path, before: null, after: [money, new Date(7), Buffer.from("a")] },
      { path, before: [money, new Date(7), Buffer.from("a")], after: limit },
      { path, before: limit, isOmitted: true },
      { path, after: { nested: many(200) }, isOmitted: true },
      { path, before: { nested: many(200) }, after: { nested: many(199) } },
      { path, before: { nested: many(199) }, isOmitted: true },
      { path, isOmitted: true },
    ]);
  });

  test("the first entry of an object that existed has every field, with its value before", async () => {
    const setUp: Editor = (it) => Object.assign(it, { map: new Map([["a", 1]]), set: new Set(["s"]), gone: 1 });
    const edit: Editor = (it) => [it.map.set("b", 2), it.set.clear(), delete it.gone, Object.assign(it, { added: 2 })];
    expect(await changesBy(setUp, [edit, (it) => it.added++], false)).toStrictEqual([
      [
        { path: ["country"], before: "DE", after: "DE" },
        { path: ["map"], before: new Map([["a", 1]]), after: new Map([["a", 1]]).set("b", 2) },
        { path: ["set"], before: new Set(["s"]), after: new Set() },
        { path: ["gone"], before: 1 },
        { path: ["added"], after: 2 },
      ],
      [{ path: ["added"], before: 2, after: 3 }],
    ]);
  });

  test("a first entry that omits a Map still has the keys that have changed", async () => {
    const setUp: Editor = (it) => (it.map = new Map(Array.from({ length: 20_000 }, (_, at) => [at, at])));
    expect((await changesBy(setUp, [(it) => it.map.set(1, 0)], false))[0]?.slice(1)).toStrictEqual([
      { path: ["map"], isOmitted: true },
      { path: ["map", 1], before: 1, after: 0 },
    ]);
  });
});

test("a deletion has the fields of an object whose class cannot load it", async () => {
  const first = await openInMemory({ Customer });
  await first.Customer.get("17").move("FR");
  await first.stop();
  class Broken extends Customer {
    constructor() {
      super();
      Object.freeze(this);
    }
  }
  await using app = await openInMemory({ Customer: Broken }, { from: first });
  const outcomes = await Promise.allSettled([app.Customer.get("17").move("IT"), app.Customer.delete("17")]);
  expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
  expect((await changesOf(app.Customer.history("17"))).at(-1)).toEqual([{ path: ["country"], before: "FR" }]);
});

describe("the setting", () => {
  test("holds for processes without the declaration, until one declares false", async () => {
    const cluster = new MemoryCluster();
    await using plain = await cluster.openMany({ Customer: withHistory(undefined) });
    const moveAfter = async (history: unknown, country: string, options = {}) => {
      await using _ = await cluster.openMany({ Customer: withHistory(history) }, options);
      await plain.Customer.get("17").move(country);
    };
    await moveAfter(true, "AT", { readOnly: true });
    await moveAfter(true, "BE");
    await moveAfter(false, "CH", { readOnly: true });
    await moveAfter(false, "DK");
    editor = (fields) => (fields.note = "");
    await plain.Customer.get("17").edit();
    await moveAfter({ keepMs: 1e9 }, "ES");
    expect(await changesOf(plain.Customer.history("17"))).toEqual([
      [{ path: ["country"], before: "AT", after: "BE" }],
      [{ path: ["country"], before: "BE", after: "CH" }],
      [
        { path: ["country"], before: "DK", after: "ES" },
        { path: ["note"], before: "", after: "" },
      ],
    ]);
  });

  test("is not sent again while it is the same", async () => {
    const cluster = new MemoryCluster();
    const classes = { Customer: withHistory({ keepMs: 5 }), Other: withHistory(false), Third: Customer };
    await (await cluster.openMany(classes)).stop();
    const { logBytes } = cluster;
    await (await cluster.openMany(classes)).stop();
    expect(cluster.logBytes).toBe(logBytes);
  });

  test.each([[[]], [{}], [new Map()], [100], ["all"], [() => []]])("%o is ignored", async (history) => {
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany({ Customer: withHistory(history) });
    await app.Customer.get("17").move("FR");
    expect(await all(app.Customer.changes())).toEqual([]);
    expect(cluster.warnings).toEqual([]);
  });

  test.each(["true", { keepMS: 5 }, { keepMs: "30d" }, { keepMs: 0 }, { keepMs: 5, limit: 1 }])(
    "%o is refused",
    async (history) => {
      const opened = new MemoryCluster().openMany({ Customer: withHistory(history) });
      await expect(opened).rejects.toThrow("`static history` has no effect");
    },
  );

  test("is refused if it is misspelt, lacks `static`, or is that of replicate", async () => {
    const cluster = new MemoryCluster();
    class Misspelt {
      static histroy = true;
      field = 0;
    }
    class NotStatic {
      history = { keepMs: 5 };
    }
    await expect(cluster.openMany({ Misspelt })).rejects.toThrow("rename it to `static history`");
    await expect(cluster.openMany({ NotStatic })).rejects.toThrow("write `static history`");
    await expect(cluster.open(Customer)).rejects.toThrow("no effect with replicate()");
  });

  test("may be an ordinary field, or a getter with the class's own data", async () => {
    const cluster = new MemoryCluster();
    class Flag {
      history = true;
    }
    class Policy {
      field = 0;
      static get history() {
        return { keepDays: 3 };
      }
    }
    class Throwing {
      field = 0;
      static get history(): never {
        throw new Error("not set up yet");
      }
    }
    await (await cluster.openMany({ Flag, Policy, Throwing })).stop();
    expect(cluster.warnings).toEqual([expect.stringContaining("write `static history`")]);
  });
});
