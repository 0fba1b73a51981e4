import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { objectOf } from "../../../../src/index.ts";
import { ABSENT, COMMIT, ROWS } from "../../../../src/services/object/store/protocol.ts";
import { all } from "../history/entries.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// What a method has assigned survives a compatible migration, whichever releases have read the object.

const defaults = () => ({ note: "", meta: { tags: [] as string[] }, seats: new Map<number, string>() });
type Fields = Partial<ReturnType<typeof defaults>> & { count: number; padding: string };
type Optional = keyof ReturnType<typeof defaults>;

const ACTIONS = {
  count: (self) => self.count++,
  resize: (self) => Object.assign(self, { padding: self.padding ? "" : "x".repeat(5_000) }),
  assign: (self) => Object.assign(self, { note: `note ${self.count}` }),
  assignDefault: (self) => Object.assign(self, { note: "" }),
  assignDefaults: (self) => Object.assign(self, defaults()),
  define: (self) =>
    Object.defineProperty(self, "note", { value: "", writable: true, enumerable: true, configurable: true }),
  replace(self) {
    delete self.note;
    self.note = "";
  },
  push(self) {
    self.meta ??= { tags: [] };
    self.meta.tags.push("tag");
  },
  fill(self) {
    self.seats ??= new Map();
    for (let at = 0; at < 200; at++) self.seats.set(self.seats.size, "taken");
  },
  lookAndCount: (self) => [{ ...self }, self.count++],
} satisfies Record<string, (self: Fields) => unknown>;
type Action = keyof typeof ACTIONS;

class Order {
  static reads = ["fields"];
  static history = true;
  count = 0;
  padding = "";
  fields(): Fields {
    return { ...this };
  }
  run(action: Action): void {
    ACTIONS[action](this);
  }
  reenter(action: Action): void {
    const self = objectOf(this.constructor as typeof Order, "1");
    self.fields();
    self.run(action);
  }
  fail(action: Action): void {
    this.run(action);
    throw new Error("undone");
  }
  migrate(): void {}
}

function release(version: number, declared: readonly Optional[] = []) {
  return class extends Order {
    static version = version;
    static compatibleSince = 1;
    constructor() {
      super();
      for (const field of declared) Reflect.set(this, field, defaults()[field]);
    }
  };
}

function start() {
  const cluster = new MemoryCluster();
  const orderOf = async (Class: typeof Order) => (await cluster.openMany({ Order: Class })).Order.get("1");
  return { cluster, orderOf, [Symbol.asyncDispose]: () => cluster.store.stop() };
}

const version = fc.integer({ min: 1, max: 3 });
const steps = fc.array(
  fc.oneof(
    fc.record({ version, declared: fc.subarray<Optional>(["note", "meta", "seats"]) }),
    fc.record({
      version,
      method: fc.constantFrom("run", "run", "reenter", "fail"),
      action: fc.constantFrom(...(Object.keys(ACTIONS) as Action[])),
    }),
  ),
  { maxLength: 12, size: "max" },
);

test("after any canaries and rollbacks, an object equals a plain one that has seen only the writes", async () => {
  await fc.assert(
    fc.property(fc.constantFrom("count", "resize"), steps, async (first, history) => {
      await using run = start();
      const stable = await Promise.all([1, 2, 3].map((number) => run.orderOf(release(number))));
      const oracle = new Order();
      oracle.run(first);
      await stable[0]?.run(first);
      for (const step of history) {
        if ("declared" in step) {
          const canary = await run.orderOf(release(step.version, step.declared));
          await canary.fields().catch((error) => expect(error.message).toContain("The object lacks the field"));
          continue;
        }
        const call = stable[step.version - 1]?.[step.method](step.action);
        await (step.method === "fail" ? expect(call).rejects.toThrow("undone") : call);
        if (step.method !== "fail") oracle.run(step.action);
      }
      expect(await (await run.orderOf(release(4))).fields()).toStrictEqual(oracle.fields());
    }),
    { numRuns: 60 },
  );
});

describe.each([
  ["small", "count"],
  ["large", "resize"],
] as const)("a %s object that a canary has read", (_size, first) => {
  async function afterCanary(canary = 1) {
    const run = start();
    const stable = await run.orderOf(release(1));
    await stable.run(first);
    await (await run.orderOf(release(canary, ["note", "meta", "seats"]))).fields();
    return { ...run, stable, migrated: async () => (await run.orderOf(release(3))).fields() };
  }

  test.each(Object.keys(ACTIONS) as Action[])("keeps exactly what %s has written", async (action) => {
    await using run = await afterCanary();
    await run.stable.run(action);
    const oracle = new Order();
    for (const step of [first, action]) oracle.run(step);
    expect(await run.migrated()).toStrictEqual(oracle.fields());
  });

  test("keeps what migrate has assigned", async () => {
    await using run = await afterCanary(2);
    class Assigning extends release(2) {
      override migrate(): void {
        this.run("assignDefault");
      }
    }
    await run.stable.run("count");
    await (await run.orderOf(Assigning)).fields();
    expect(await run.migrated()).toHaveProperty("note", "");
  });

  test("keeps an assignment that runs again after a conflict, and has no entry for an equal value", async () => {
    await using run = await afterCanary();
    const other = await run.cluster.openMany({ Order: release(1) });
    const after = await other.Order.lastPosition();
    await run.stable.fields();
    const { held, release: resume } = run.cluster.holdNext();
    const assigned = run.stable.run("assignDefault");
    await held;
    await other.Order.get("1").run("count");
    resume();
    await assigned;
    expect(await all(other.Order.changes({ after }))).toMatchObject([{ changes: [{ path: ["count"] }] }]);
    expect(await run.migrated()).toHaveProperty("note", "");
  });
});

test("a field that an earlier flotilla has assigned after its deletion survives a rollback", async () => {
  await using run = start();
  const row = '\t[[2,1],{"count":1,"padding":"","note":"kept"},["note@1","count","padding"]]\n';
  await run.cluster.store.propose([COMMIT, "old", "old.1", 0, ABSENT, 0, [[ROWS, "Order/1", row]]]);
  await (await run.orderOf(release(1))).run("count");
  expect(await (await run.orderOf(release(2))).fields()).toHaveProperty("note", "kept");
});
