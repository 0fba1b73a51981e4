import { describe, expect, onTestFinished, test, vi } from "vitest";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import { find } from "../../../../src/index.ts";
import type { Query } from "../../../../src/services/object/store/protocol.ts";
import { performance } from "../../../../src/timers.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// Objects get their new fields and migrations without a call of `migrateAll`.

class Order {
  static indexes: object = { byNumber: ["number"] };
  number = 0;

  place(number: number): void {
    this.number = number;
  }
  search(options: object): unknown[] {
    return find(this.constructor as never, "byNumber" as never, options as never).items.map(({ fields }) => fields);
  }
}

class WithField extends Order {
  cents = 5;
}

class WithAssigned extends Order {
  constructor() {
    super();
    Object.assign(this, { cents: 5 });
  }
}

class Compatible extends Order {
  static version = 1;
  static compatibleSince = 0;
  cents = 0;
  migrate(): void {
    if (this.number < 0) throw new Error("unlucky");
    this.cents = 5;
  }
}

class Incompatible extends WithField {
  static version = 1;
  migrate(): void {}
}

class Dropping extends WithField {
  static version = 1;
  static compatibleSince = 0;
  migrate(): void {}
}

class WithNote extends Order {
  note = "";
}

// biome-ignore lint/suspicious/noExplicitAny: each test queries the fields of several releases.
type Orders = any;

const PATIENT = { timeoutMs: 60_000 };
const NEW = { filter: { cents: 5 } };
const REFUSED = { code: "ERR_INDEX_UNAVAILABLE" };
/** More than `open` waits for. */
const MANY = 520;

async function storeOf(First: typeof Order, count: number) {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  const open = async (Class: typeof Order, options = {}): Promise<Orders> => {
    const app = await cluster.openMany({ Order: Class }, options);
    onTestFinished(() => app.stop());
    return Object.assign(app.Order, { health: () => app.health() });
  };
  const old = await open(First);
  await Promise.all(Array.from({ length: count }, (_, at) => old.get(`${at}`, PATIENT).place(at)));
  const read = cluster.store.read.bind(cluster.store);
  const scans = { steps: 0, held: undefined as Promise<void> | undefined, before: async (_: Query) => {} };
  vi.spyOn(cluster.store, "read").mockImplementation(async (query, options) => {
    // `open` waits for six steps of two queries each.
    if ((query as Query).ask === "objects" && "maxLength" in (query as Query) && ++scans.steps > 12) await scans.held;
    await scans.before(query as Query);
    return read(query, options);
  });
  return { cluster, open, old, scans };
}

describe.each([WithField, WithAssigned, Compatible])("%o", (Next) => {
  test("during the pass, a page loads its items, and a query of the new field waits", async () => {
    const { open, scans } = await storeOf(Order, MANY);
    const { promise, resolve } = Promise.withResolvers<void>();
    scans.held = promise;
    const orders = await open(Next, { isAlone: true });
    const { items } = await orders.find("byNumber", { where: [99] });
    expect([items[0].fields, await orders.fields("99")]).toEqual(Array(2).fill({ number: 99, cents: 5 }));
    expect(await orders.get("absent").search({ where: [98] })).toEqual([{ number: 98, cents: 5 }]);
    await expect(orders.get("absent").search(NEW)).rejects.toMatchObject(REFUSED);
    await expect(orders.count("byNumber", { ...NEW, timeoutMs: 50 })).rejects.toThrow("504 objects");
    const signal = AbortSignal.timeout(1);
    await expect(orders.count("byNumber", { ...NEW, signal })).rejects.toMatchObject({ code: "ERR_ABORTED" });
    const sum = orders.sum("byNumber", "cents", PATIENT);
    resolve();
    expect(await sum).toBe(5 * MANY);
    expect(await orders.get("absent").search({ ...NEW, limit: 1_000 })).toHaveLength(MANY);
  });

  test("what an old release writes later is migrated without another scan", async () => {
    const { open, old, scans } = await storeOf(Order, 20);
    const orders = await open(Next);
    const { steps } = scans;
    const queries = [
      () => orders.count("byNumber", NEW),
      async () => (await orders.get("absent").search(NEW)).length,
      async () => (await orders.find("byNumber", NEW)).items.length,
    ];
    for (const [at, query] of queries.entries()) {
      await old.get(`later ${at}`).place(at);
      await old.get("0").place(100 + at);
      expect(await query()).toBe(21 + at);
    }
    await old.get("last").place(1);
    await vi.waitFor(async () => expect((await orders.health()).problems).toEqual([]), { timeout: 60_000 });
    expect([await orders.fields("last"), scans.steps]).toEqual([{ number: 1, cents: 5 }, steps]);
  });
});

describe.each([
  [Order, Incompatible],
  [WithNote, Dropping],
])("from %o to %o", (First, Next) => {
  test("the sole owner migrates only for a query", async () => {
    const { open } = await storeOf(First, 3);
    const orders = await open(Next, { isAlone: true });
    await orders.waitForIndex("byNumber");
    expect(await orders.pendingMigration("1")).toMatchObject({ from: 0 });
    expect(await orders.count("byNumber", NEW)).toBe(3);
  });

  test("a query in a method is refused, and starts the pass", async () => {
    const orders = await (await storeOf(First, 3)).open(Next, { isAlone: true });
    await expect(orders.get("absent").search(NEW)).rejects.toMatchObject(REFUSED);
    await vi.waitFor(async () => expect(await orders.get("absent").search(NEW)).toHaveLength(3), { timeout: 60_000 });
  });

  test("a shared store waits for migrateAll", async () => {
    const { open, old } = await storeOf(First, 3);
    const orders = await open(Next);
    await expect(orders.count("byNumber", NEW)).rejects.toThrow("migrateAll()");
    if (Next === Dropping) expect((await orders.find("byNumber")).items[1].fields).toEqual({ number: 1, cents: 5 });
    await old.get("1").place(7);
    await orders.migrateAll();
    expect(await orders.count("byNumber", NEW)).toBe(3);
  });
});

test("migrateAll counts only its own pass", async () => {
  const orders = await (await storeOf(Order, 3)).open(WithField);
  expect(await orders.migrateAll()).toEqual({ objects: 0, failed: [] });
});

describe("under steady writes", () => {
  const isScan = (query: Query) => query.ask === "objects" && query.maxLength !== undefined;

  test("the pass does not follow ascending ids", async () => {
    const { open, old, scans } = await storeOf(Order, 3);
    let created = 0;
    scans.before = async (query) => {
      if (isScan(query) && created < 100) await old.get(`later ${100 + created++}`).place(1);
    };
    expect(await (await open(WithField)).count("byNumber", { ...NEW, ...PATIENT })).toBe(3 + created);
    expect(created).toBeLessThan(10);
  });

  test("the pass takes longer steps where few objects are behind", async () => {
    const { open, scans } = await storeOf(Order, MANY);
    const { promise, resolve } = Promise.withResolvers<void>();
    scans.held = promise;
    const orders = await open(WithField, { isAlone: true });
    await Promise.all(Array.from({ length: 1_500 }, (_, at) => orders.get(`98 ${at}`, PATIENT).place(at)));
    resolve();
    expect(await orders.count("byNumber", { ...NEW, ...PATIENT })).toBe(MANY + 1_500);
    expect(scans.steps).toBeLessThan(12 + 2 * 5);
  });

  test("a field that only some objects get holds up neither a query nor the pass", async () => {
    class Conditional extends WithField {
      declare gift?: boolean;
      constructor(id?: string) {
        super();
        if (id === "first") this.gift = true;
      }
    }
    const { open, old, scans } = await storeOf(Order, 3);
    const orders = await open(Conditional);
    await old.get("later").place(1);
    let written = 0;
    // Only a round has `among`. A call cannot precede a request of its own executor.
    scans.before = async (query) => {
      if (query.ask === "count" || "among" in query) await orders.get("0").place(++written);
    };
    expect(await orders.count("byNumber", { ...NEW, ...PATIENT })).toBe(4);
    await vi.waitFor(async () => expect((await orders.health()).problems).toEqual([]), { timeout: 60_000 });
  });

  test("all steps of a count share its deadline", async () => {
    const { open, old, scans } = await storeOf(Order, 3);
    const orders = await open(WithField, { runTimers: false });
    let [now, created] = [performance.now(), 0];
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now);
    onTestFinished(() => clock.mockRestore());
    const create = () => old.get(`later ${created}`, PATIENT).place(1_000 + created++);
    scans.before = async ({ ask }) => {
      if (ask !== "count" || created > 3_000) return;
      now += 10_000;
      await Promise.all(Array.from({ length: 300 }, create));
    };
    await expect(orders.count("byNumber", { ...NEW, timeoutMs: 65_000 })).rejects.toMatchObject(REFUSED);
  });
});

test("a step that has lasted for an hour is not followed by a longer pause", async () => {
  const { open, scans, cluster } = await storeOf(Order, MANY);
  const [{ now }, skipped] = [NODE_CLOCK, { ms: 0 }];
  const clock = vi.spyOn(NODE_CLOCK, "now").mockImplementation(() => now() + skipped.ms);
  onTestFinished(() => clock.mockRestore());
  const pause = Promise.withResolvers<number>();
  cluster.after = (ms, task) => {
    if (skipped.ms > 0 && ms >= 5_000) pause.resolve(ms);
    return NODE_CLOCK.after(ms, task);
  };
  scans.before = async () => {
    if (scans.steps === 14) skipped.ms = 3_600_000;
  };
  await open(WithField);
  expect(await pause.promise).toBeLessThan(60_000);
});

test("the pass skips an object whose migrate deletes a field", async () => {
  class Deleting extends Compatible {
    override migrate(): void {
      if (this.number === 1) Reflect.deleteProperty(this, "number");
    }
  }
  const orders = await (await storeOf(Order, 3)).open(Deleting);
  expect([await orders.fields("1"), await orders.fields("2")]).toEqual([{ number: 1 }, { number: 2, cents: 0 }]);
  await expect(orders.count("byNumber", NEW)).rejects.toThrow("migrateAll()");
});

test("a query names the object that cannot be migrated, and works once that is gone", async () => {
  const { open, old } = await storeOf(Order, 3);
  await old.get("bad").place(-1);
  const orders = await open(Compatible);
  await expect(orders.count("byNumber", NEW)).rejects.toThrow(/'bad'.*unlucky/);
  await orders.delete("bad");
  expect(await orders.count("byNumber", NEW)).toBe(3);
});

test("a random initial value that a page has shown stays, and a reader stores none", async () => {
  class WithToken extends Order {
    token = Math.random();
  }
  const { open, old } = await storeOf(Order, 0);
  const [orders, reader] = [await open(WithToken, { runTimers: false }), await open(WithToken, { readOnly: true })];
  await old.get("1").place(1);
  expect(await reader.get("absent").search({})).toEqual([{ number: 1, token: expect.any(Number) }]);
  expect(await reader.fields("1")).toEqual({ number: 1 });
  expect((await orders.find("byNumber")).items[0].fields).toEqual(await orders.fields("1"));
});
