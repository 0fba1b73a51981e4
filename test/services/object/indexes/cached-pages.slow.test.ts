import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../../src/base/random.ts";
import { NO_CLASSES } from "../../../../src/encoding/values/classes.ts";
import { fieldsOf } from "../../../../src/services/object/methods/plan-query.ts";
import type { FindQuery, FoundPage } from "../../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Item {
  static indexes = { byRank: ["rank"] } as const;
  static reads = ["view"] as const;
  rank = 0;
  notes: string[] = [];
  set(rank: number, note = ""): void {
    this.rank = rank;
    this.notes = [note];
  }
  view(): number {
    return this.rank;
  }
}

const LARGE = "x".repeat(3_000);
const LOST = new RaftError("ERR_UNKNOWN_OUTCOME", "lost", { outcome: "unknown" });

async function iterations(count = 10): Promise<void> {
  for (let at = 0; at < count; at++) await nextIteration();
}

/** An app that has the items a and b in its cache, and has begun to rely on that. */
async function start(isAlone = true) {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Item }, { isAlone });
  await Promise.all([app.Item.get("a").set(1), app.Item.get("b").set(2)]);
  for (let count = 0; count < 4; count++) await app.Item.find("byRank");
  const read = vi.spyOn(cluster.store, "read");
  /** Describes the page, and what the store was asked for. */
  const find = async () => {
    read.mockClear();
    const { items } = await app.Item.find("byRank");
    const queries = read.mock.calls.map(([query]) => query as FindQuery).filter(({ ask }) => ask === "find");
    const asked = queries.map(({ select }) => (select === undefined ? "objects" : "ids"));
    return `${items.map(({ id, fields }) => id + fields.rank).join(" ")} from ${asked.join(", ")}`;
  };
  return { cluster, app, find, [Symbol.asyncDispose]: () => app.stop() };
}

test("a page of cached objects takes only their ids from the store, and is a copy", async () => {
  await using run = await start();
  await run.app.Item.get("a").set(3, "note");
  expect(await run.find()).toBe("b2 a3 from ids");
  const first = await run.app.Item.find("byRank", { limit: 1 });
  const rest = () => run.app.Item.find("byRank", { after: first.next, select: ["notes"] });
  (await rest()).items[0]?.fields.notes.push("changed");
  expect(await rest()).toEqual({ items: [{ id: "a", fields: { notes: ["note"] } }], next: undefined });
});

test("after a miss, pages take one request each, and return to the cache once it has them", async () => {
  await using run = await start();
  await run.app.Item.get("a").set(3, LARGE);
  expect(await run.find()).toBe("b2 a3 from ids, objects");
  for (let count = 0; count < 8; count++) expect(await run.find()).toBe("b2 a3 from objects");
  await run.app.Item.delete("a");
  for (let count = 0; count < 4; count++) await run.find();
  expect(await run.find()).toBe("b2 from ids");
});

test("a page ends at the same size with and without the cache", async () => {
  await using run = await start();
  await Promise.all(Array.from({ length: 700 }, (_, at) => run.app.Item.get(`${at}`).set(3, "x".repeat(1_800))));
  await using cold = await run.cluster.openMany({ Item });
  const expected = await cold.Item.find("byRank", { limit: 1_000 });
  expect(expected.next).toBeDefined();
  expect(await run.app.Item.find("byRank", { limit: 1_000 })).toEqual(expected);
});

test("a page has the commits of other processes", async () => {
  await using run = await start(false);
  await using other = await run.cluster.openMany({ Item });
  await other.Item.get("a").set(3);
  expect(await run.find()).toBe("b2 a3 from ids, objects");
});

test.each([
  [false, "a1 b2"],
  [true, "b2 a3"],
])("a page has a commit in flight only if the store has it: %s", async (isApplied, expected) => {
  await using run = await start();
  const gate = Promise.withResolvers<void>();
  run.cluster.fault = async (apply) => {
    const result = isApplied ? await apply() : undefined;
    await gate.promise;
    return result ?? apply();
  };
  const write = run.app.Item.get("a").set(3);
  await iterations();
  const found = await run.find();
  gate.resolve();
  await write;
  expect(found).toBe(`${expected} from ids, objects`);
});

test("ids are not combined with the objects of a later commit", async () => {
  await using run = await start();
  run.cluster.beforeAnswer = () => run.app.Item.get("a").set(3);
  expect(await run.find()).toBe("b2 a3 from ids, objects");
});

test("a page shows an instance as stored, even if its class has gained a field or deferred code has changed it", async () => {
  await using run = await start(false);
  let leaked = new Item();
  class Later extends Item {
    color = "red";
    leak(): void {
      leaked = this;
    }
  }
  await using later = await run.cluster.openMany({ Item: Later });
  await Promise.all([later.Item.get("a").leak(), later.Item.get("b").view()]);
  leaked.rank = 9;
  const stored = await later.Item.find("byRank");
  for (let count = 0; count < 8; count++) expect(await later.Item.find("byRank")).toEqual(stored);
});

test.each([1, 2, 3, 4, 5, 6, 7, 8])("amid writes and faults, each page equals the store's; seed %i", async (seed) => {
  const random = seededRandom(seed);
  const below = (bound: number) => Math.floor(random() * bound);
  const cluster = new MemoryCluster();
  const isAlone = seed % 2 === 0;
  await using app = await cluster.openMany({ Item }, { isAlone, cacheBytes: seed > 4 ? 4_000 : 1 << 30 });
  await using other = isAlone ? app : await cluster.openMany({ Item });
  const read = cluster.store.read.bind(cluster.store);
  let latest = { items: [] as FoundPage["items"], isIdsOnly: false };
  cluster.store.read = async <Answer>(...given: Parameters<typeof read>) => {
    const query = given[0] as FindQuery;
    const answer = read<Answer>(...given);
    if (query.ask !== "find") return answer;
    const full = await read<FoundPage>({ ...query, select: undefined });
    latest = { items: full.answer.items, isIdsOnly: query.select !== undefined };
    return answer.finally(() => iterations(below(2)));
  };
  const calls: Promise<unknown>[] = [];
  let filled = 0;
  for (let step = 0; step < 1_500; step++) {
    cluster.fault = async (apply) => {
      await iterations(below(4));
      if (below(20) === 0) throw LOST;
      const result = await apply();
      await iterations(below(4));
      return below(20) === 0 ? Promise.reject(LOST) : result;
    };
    const [{ Item: items }, id, kind] = [below(4) === 0 ? other : app, `item ${below(8)}`, below(60)];
    if (kind === 0) calls.push(items.delete(id).catch(() => {}));
    else if (kind < 10) calls.push(Promise.allSettled([items.get(id).set(below(9), kind === 1 ? LARGE : `${step}`)]));
    else calls.push(Promise.allSettled([items.get(id).view()]));
    const page = await app.Item.find("byRank", { limit: 2, reverse: below(2) === 0 });
    expect(page.items).toEqual(
      latest.items.map(([id, text]) => ({ id, fields: fieldsOf(text, undefined, NO_CLASSES) })),
    );
    if (latest.isIdsOnly) filled++;
  }
  await Promise.all(calls);
  expect(filled).toBeGreaterThan(0);
});
