import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../../src/base/random.ts";
import { enqueue, objectOf, schedule, unschedule } from "../../../../src/index.ts";
import { COMMIT, type Command, type Query, ROWS } from "../../../../src/services/object/store/protocol.ts";
import { isSoak, seeds } from "../../../built/seed.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// What an executor does while its commit is in flight.

class Account {
  static indexes = { byName: { fields: ["name"], unique: true } } as const;
  static reads = ["view", "viewWith"] as const;
  name: string | undefined = undefined;
  amounts: number[] = [];
  add(amount: number): number {
    this.amounts = [...this.amounts.slice(-2), amount];
    return this.amounts.length;
  }
  rename(name: string): void {
    this.name = name;
  }
  addToUnless(id: string, amount: number): void {
    if (this.name === undefined) objectOf(Account, id).add(amount);
  }
  addLater(amount: number): void {
    schedule(this, "add", { in: 10, key: "later" }, amount);
  }
  cancel(): void {
    unschedule(this, "later");
  }
  charge(): void {
    enqueue("charge", 7, { onSuccess: [this, "add"] });
  }
  view(): unknown[] {
    return [this.name, ...this.amounts];
  }
  viewWith(id: string): unknown[] {
    return [...this.view(), ...objectOf(Account, id).view()];
  }
}

async function iterations(count = 10): Promise<void> {
  for (let at = 0; at < count; at++) await nextIteration();
}

/** An app with the stored accounts a, b and c, none of which it has loaded. */
async function start(options = {}) {
  const cluster = new MemoryCluster();
  const first = await cluster.openMany({ Account }, { isAlone: true });
  for (const id of ["a", "b", "c"]) await first.Account.get(id).add(1);
  await first.stop();
  const app = await cluster.openMany({ Account }, { isAlone: true, ...options });
  /** Holds the next command, before or after the store has applied it. */
  const hold = (isApplied = false, error?: RaftError) => {
    const gate = Promise.withResolvers<void>();
    cluster.fault = async (apply) => {
      const result = isApplied ? await apply() : undefined;
      await gate.promise;
      if (error !== undefined) throw error;
      return result ?? apply();
    };
    return gate.resolve;
  };
  const get = app.Account.get.bind(app.Account);
  return { cluster, app, get, hold, [Symbol.asyncDispose]: () => app.stop() };
}

/** The names of the promises that have settled after a few iterations. */
async function settledOf(promises: Record<string, Promise<unknown>>): Promise<string[]> {
  const settled: string[] = [];
  for (const [name, promise] of Object.entries(promises)) void promise.finally(() => settled.push(name));
  await iterations();
  return settled.sort();
}

test.each([
  [true, ["before", "other"]],
  [false, []],
])(
  "in a batch, only the sole owner's reads of unchanged objects skip the commit; alone: %s",
  async (isAlone, early) => {
    await using run = await start({ isAlone });
    const { get } = run;
    await get("a").viewWith("b");
    const release = run.hold();
    const before = get("a").view();
    const write = get("a").add(2);
    const calls = { before, write, other: get("b").view(), same: get("a").view(), both: get("b").viewWith("a") };
    const settled = await settledOf(calls);
    // In a shared store, the first read may have had a batch of its own.
    expect(settled.filter((name) => isAlone || name !== "before")).toEqual(early);
    release();
    expect([await before, await calls.same]).toEqual([
      [undefined, 1],
      [undefined, 1, 2],
    ]);
  },
);

test("a read that is made during a commit is answered from the cache, unless it must follow a change", async () => {
  await using run = await start();
  const { get } = run;
  await Promise.all([get("b").viewWith("c"), get("absent").view()]);
  const release = run.hold();
  const write = get("a").add(2);
  await iterations();
  expect([await get("b").view(), await get("absent").view()]).toEqual([[undefined, 1], [undefined]]);
  const queued = get("a").addToUnless("c", 3);
  const late = get("c").view();
  expect(await settledOf({ write, queued, late })).toEqual([]);
  release();
  expect(await late).toEqual([undefined, 1, 3]);
});

test("a read does not skip a commit whose unique key is taken, since the calls before it run again", async () => {
  await using run = await start();
  const { get } = run;
  await Promise.all([get("b").rename("ada"), get("a").viewWith("c")]);
  const duplicate = get("a").rename("ada");
  void get("a").addToUnless("c", 5);
  const read = get("c").view();
  await expect(duplicate).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
  expect(await read).toEqual([undefined, 1, 5]);
});

test.each([
  [false, undefined],
  [true, undefined],
  [true, "unknown"],
  [false, "unknown"],
] as const)(
  "a repeated key that is queued during the commit takes effect once; applied: %s, outcome: %s",
  async (isApplied, outcome) => {
    await using run = await start();
    const add = () => run.get("a", { idempotencyKey: "k" }).add(2);
    const release = run.hold(isApplied, outcome && new RaftError("ERR_UNKNOWN_OUTCOME", "lost", { outcome }));
    const first = add().catch(() => {});
    await iterations();
    const second = add();
    await iterations();
    release();
    await Promise.all([first, second]);
    expect(await run.get("a").view()).toEqual([undefined, 1, 2]);
  },
);

test("a due timer does not run if the commit in flight has cancelled it", async () => {
  await using run = await start();
  const { get, cluster } = run;
  await Promise.all([get("a").addLater(8), get("b").addLater(9)]);
  const release = run.hold();
  const cancel = get("a").cancel();
  await iterations();
  cluster.time += 10;
  const later = get("c").add(2);
  await iterations();
  release();
  await Promise.all([cancel, later]);
  expect(await get("a").viewWith("b")).toEqual([undefined, 1, undefined, 1, 9]);
});

test("a task of a commit whose outcome is unknown runs without a further call", async () => {
  await using run = await start();
  const handled = Promise.withResolvers<void>();
  await run.app.work("charge", () => handled.resolve());
  await iterations();
  run.hold(true, new RaftError("ERR_UNKNOWN_OUTCOME", "lost", { outcome: "unknown" }))();
  await expect(run.get("a").charge()).rejects.toMatchObject({ outcome: "unknown" });
  await handled.promise;
});

test("the sole owner's task with a callback takes three commands and two queries, and changes no index", async () => {
  await using run = await start();
  await run.app.work("charge", (input) => input);
  await run.get("a").view();
  await iterations();
  const [read, propose] = [vi.spyOn(run.cluster.store, "read"), vi.spyOn(run.cluster.store, "propose")];
  await run.get("a").charge();
  await iterations(20);
  expect(read.mock.calls.map(([query]) => (query as Query).ask)).toEqual(["view", "view"]);
  const last = propose.mock.lastCall?.[0] as Command;
  expect(last[0] === COMMIT && last[6].at(-1)).toEqual([ROWS, "Account/a", expect.stringContaining("[1,7]")]);
  expect(propose).toHaveBeenCalledTimes(3);
});

test.each(seeds(isSoak() ? 6 : 3))(
  "overlapping calls have the results of the same calls one by one; seed %i",
  async (seed) => {
    const random = seededRandom(seed);
    const below = (bound: number) => Math.floor(random() * bound);
    const id = () => `account ${below(12)}`;
    type Get = Awaited<ReturnType<typeof start>>["get"];
    const kinds: (() => (get: Get) => Promise<unknown>)[] = [
      (a = id()) =>
        (get) =>
          get(a).view(),
      (a = id(), b = id()) =>
        (get) =>
          get(a).viewWith(b),
      (a = id(), amount = below(99)) =>
        (get) =>
          get(a).add(amount),
      (a = id(), key = below(4)) =>
        (get) =>
          get(a, { idempotencyKey: `${key}` }).add(key),
      (a = id(), name = `name ${below(6)}`) =>
        (get) =>
          get(a).rename(name),
      (a = id(), b = id(), amount = below(99)) =>
        (get) =>
          get(a).addToUnless(b, amount),
    ];
    const calls = Array.from({ length: 400 }, () => (kinds[below(kinds.length)] as (typeof kinds)[0])());
    const outcomeOf = (promise: Promise<unknown>) => promise.catch(({ code }) => code);
    await using serial = await start();
    const expected = [];
    for (const call of calls) expected.push(await outcomeOf(call(serial.get)));

    await using run = await start({ cacheBytes: [0, 4_000, 1 << 30][seed % 3] });
    const { store } = run.cluster;
    for (const method of ["read", "propose"] as const) {
      const original = store[method].bind(store) as (...args: unknown[]) => Promise<never>;
      store[method] = async (...args: unknown[]) => {
        await iterations(below(4));
        return original(...args).finally(() => iterations(below(4)));
      };
    }
    const outcomes = [];
    for (const call of calls) {
      outcomes.push(outcomeOf(call(run.get)));
      await iterations(below(4));
    }
    expect(await Promise.all(outcomes)).toEqual(expected);
    expect(await run.app.Account.find("byName")).toEqual(await serial.app.Account.find("byName"));
  },
);
