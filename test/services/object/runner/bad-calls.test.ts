import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/index.ts";
import { ObjectCache } from "../../../../src/services/object/runner/object-cache.ts";
import { COMMIT, type Command, type Query } from "../../../../src/services/object/store/protocol.ts";
import classes, { MISTAKES, type Mistake, REFUSED } from "../fixtures/bad-calls.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// A bad call or timer fails alone, and the others of its batch take effect once.

const MODULE = new URL("../fixtures/bad-calls.ts", import.meta.url);
const PATIENT = { timeoutMs: 60_000 };

const outcomesOf = async (calls: readonly Promise<unknown>[]) =>
  (await Promise.allSettled(calls)).map((outcome) => (outcome.status === "fulfilled" ? outcome.value : "failed"));

function refuseCommits({ store }: MemoryCluster): void {
  const propose = store.propose.bind(store);
  store.propose = (given) => {
    const command = given as Command;
    const isRefused = command[0] === COMMIT && command[6].some(([, object]) => object.endsWith(REFUSED));
    return propose(isRefused ? [...command.slice(0, 6), [...command[6], ["an unknown effect"]]] : command);
  };
}

describe.each([
  ["in the app's thread", classes, true],
  ["in the app's thread, with late answers", classes, false],
  ["in a dedicated thread", MODULE, false],
])("%s", (_, source, answersAtOnce) => {
  const cluster = new MemoryCluster();
  const opening = () => cluster.openMany<typeof classes>(source, { isAlone: true, answersAtOnce });
  let app: Awaited<ReturnType<typeof opening>>;
  beforeAll(async () => {
    refuseCommits(cluster);
    app = await opening();
  });
  afterAll(() => app.stop());

  // A query that differs in each run needs a direct answer.
  const isDirect = answersAtOnce || source === MODULE;
  const mistakes = (Object.keys(MISTAKES) as Mistake[]).filter((name) => isDirect || !name.endsWith("in each run"));

  test.each(mistakes)("%s", async (mistake) => {
    const item = app.Item.get(mistake, PATIENT);
    await Promise.all([item.add(), app.Item.exists(REFUSED)]);
    expect(await outcomesOf([item.add(), item.make(mistake), item.add()])).toEqual([2, "failed", 3]);
  });

  test.each([
    ["a long select", "ERR_INVALID_COMMAND", "query"],
    ["a commit that the store refuses", "ERR_MACHINE_THREW", "make(): its changes cannot be committed"],
  ] as const)("the error for %s says why", async (mistake, code, text) => {
    await expect(app.Item.get("why", PATIENT).make(mistake)).rejects.toMatchObject({
      code,
      outcome: "not-applied",
      message: expect.stringContaining(text),
    });
  });

  test("a query does not depend on the caller's array", async () => {
    const item = app.Item.get("odd", PATIENT);
    expect(await outcomesOf([item.add(), item.searchOddly(), item.add()])).toEqual([1, 1, 2]);
  });

  test.each<Mistake>(["a long select", "a commit that the store refuses"])("a timer with %s", async (mistake) => {
    const id = `timer with ${mistake}`;
    await app.Item.get(id, PATIENT).later(mistake);
    // A dedicated thread has the real time.
    cluster.time += 3_600_000;
    await app.Item.get("other", PATIENT).add();
    const timers = () => Array.fromAsync(app.Item.timers(id));
    await expect.poll(timers).toMatchObject([{ method: "make", failures: 1 }]);
    expect(await app.Item.get(id, PATIENT).add()).toBe(2);
  });
});

test("a query for which the store throws", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany(classes);
  const read = cluster.store.read.bind(cluster.store);
  vi.spyOn(cluster.store, "read").mockImplementation((query, options) => {
    if ((query as Query).ask === "search") throw new RaftError("ERR_MACHINE_THREW", "as planned");
    return read(query, options);
  });
  const item = app.Item.get("a", PATIENT);
  expect(await outcomesOf([item.add(), item.searchOddly(), item.add()])).toEqual([1, "failed", 2]);
});

test("a batch that the runner cannot finish", async ({ onTestFinished }) => {
  await using app = await new MemoryCluster().openMany(classes);
  const { seal } = ObjectCache.prototype;
  const spy = vi.spyOn(ObjectCache.prototype, "seal").mockImplementation(function (this: ObjectCache, ...given) {
    if (this.used.some(({ name, isChanged }) => isChanged && name.endsWith("bad")))
      throw new RangeError("Invalid string length");
    return seal.apply(this, given);
  });
  onTestFinished(() => spy.mockRestore());
  const calls = ["a", "bad", "a"].map((id) => app.Item.get(id, PATIENT).add());
  expect(await outcomesOf(calls)).toEqual([1, "failed", 2]);
  spy.mockRestore();
  expect(await app.Item.get("bad").add()).toBe(1);
});
