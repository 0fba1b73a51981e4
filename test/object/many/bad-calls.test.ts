import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { RaftError } from "../../../src/index.ts";
import { ObjectCache } from "../../../src/object/runner/object-cache.ts";
import { COMMIT, type Command, type Query } from "../../../src/object/store/protocol.ts";
import classes, { MISTAKES, type Mistake, Sender } from "../fixtures/bad-calls.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// A bad call or timer fails alone, and the others of its batch take effect once.

const MODULE = new URL("../fixtures/bad-calls.ts", import.meta.url);
const PATIENT = { timeoutMs: 60_000 };

const outcomesOf = async (calls: readonly Promise<unknown>[]) =>
  (await Promise.allSettled(calls)).map((outcome) => (outcome.status === "fulfilled" ? outcome.value : "failed"));

describe.each([
  ["in the app's thread", classes, true],
  ["in the app's thread, with late answers", classes, false],
  ["in a dedicated thread", MODULE, false],
])("%s", (_, source, answersAtOnce) => {
  const cluster = new MemoryCluster();
  const opening = () => cluster.openMany<typeof classes>(source, { isAlone: true, answersAtOnce });
  let app: Awaited<ReturnType<typeof opening>>;
  beforeAll(async () => {
    app = await opening();
  });
  afterAll(() => app.stop());

  // A query that differs in each run needs a direct answer.
  const isDirect = answersAtOnce || source === MODULE;
  const mistakes = (Object.keys(MISTAKES) as Mistake[]).filter((name) => isDirect || !name.endsWith("in each run"));

  test.each(mistakes)("%s", async (mistake) => {
    const item = app.Item.get(mistake, PATIENT);
    await Promise.all([item.add(), app.Unsendable.exists("a")]);
    expect(await outcomesOf([item.add(), item.make(mistake), item.add()])).toEqual([2, "failed", 3]);
  });

  test("a query that cannot be sent says why", async () => {
    await expect(app.Item.get("why", PATIENT).make("a long select")).rejects.toMatchObject({
      code: "ERR_INVALID_COMMAND",
      outcome: "not-applied",
      message: expect.stringContaining("query"),
    });
  });

  test("a query does not depend on the caller's array", async () => {
    const item = app.Item.get("odd", PATIENT);
    expect(await outcomesOf([item.add(), item.searchOddly(), item.add()])).toEqual([1, 1, 2]);
  });

  test.each<Mistake>(["a long select", "a commit that cannot be encoded"])("a timer with %s", async (mistake) => {
    const id = `timer with ${mistake}`;
    await app.Item.get(id, PATIENT).later(mistake);
    cluster.time += 1_000;
    await app.Item.get("other", PATIENT).add();
    const first = async () => (await app.Item.timers(id).next()).value;
    await expect.poll(first).toMatchObject({ method: "make", failures: 1 });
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

test("a commit for which the store throws", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Sender });
  const propose = cluster.store.propose.bind(cluster.store);
  vi.spyOn(cluster.store, "propose").mockImplementation((given) => {
    const command = given as Command;
    if (command[0] !== COMMIT || command[6].every(([, object]) => !object.endsWith("bad"))) return propose(command);
    return propose([...command.slice(0, 6), [...command[6], ["an unknown effect"]]]);
  });
  const calls = ["a", "bad", "a"].map((id) => app.Sender.get(id, PATIENT).add());
  expect(await outcomesOf(calls)).toEqual([1, "failed", 2]);
  await expect(calls[1]).rejects.toMatchObject({ code: "ERR_MACHINE_THREW", outcome: "not-applied" });
});

test("a batch that the runner cannot finish", async ({ onTestFinished }) => {
  await using app = await new MemoryCluster().openMany({ Sender });
  const { seal } = ObjectCache.prototype;
  const spy = vi.spyOn(ObjectCache.prototype, "seal").mockImplementation(function (this: ObjectCache, ...given) {
    if (this.used.some(({ name, isChanged }) => isChanged && name.endsWith("bad")))
      throw new RangeError("Invalid string length");
    return seal.apply(this, given);
  });
  onTestFinished(() => spy.mockRestore());
  const calls = ["a", "bad", "a"].map((id) => app.Sender.get(id, PATIENT).add());
  expect(await outcomesOf(calls)).toEqual([1, "failed", 2]);
  spy.mockRestore();
  expect(await app.Sender.get("bad").add()).toBe(1);
});

test("a result whose codec throws null", async () => {
  await using app = await new MemoryCluster().openMany({ Sender });
  const sender = app.Sender.get("a", PATIENT);
  expect(await outcomesOf([sender.add(), sender.send(), sender.add()])).toEqual([1, "failed", 2]);
});
