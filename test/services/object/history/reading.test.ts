import { describe, expect, test, vi } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { readHistoryPage } from "../../../../src/services/object/store/history/pages.ts";
import { historyStatus } from "../../../../src/services/object/store/history/sweep.ts";
import { BEGIN } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { all, changesOf, take } from "./entries.ts";

class Counter {
  static history: unknown = true;
  name = "";
  count = 0;

  add(): void {
    this.count++;
  }
}

class Other extends Counter {}

class Expiring extends Counter {
  static override history = { keepMs: 10_000 };
}

const positionsOf = async (entries: AsyncIterable<{ position: number }>) =>
  (await all(entries)).map((one) => one.position);
const times = (count: number, work: (at: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, at) => work(at)));

function rowsIn({ store }: MemoryCluster): number {
  return ["a/", "b/"].flatMap((prefix) => [...store.state.entries({ prefix })]).length;
}

test("from, to, after and reverse select the same entries as a filter, also if the clock jumps", async () => {
  const random = seededRandom(1);
  const draw = (count: number) => Math.floor(random() * count);
  for (const jumps of [false, true]) {
    const cluster = new MemoryCluster();
    const start = cluster.time;
    await using app = await cluster.openMany({ Counter, Other });
    for (let round = 0; round < 60; round++) {
      cluster.time += jumps && round % 20 === 10 ? -150 : draw(20);
      await times(30, () => (random() < 0.8 ? app.Counter : app.Other).get(`${draw(2)}`).add());
    }
    const entries = await all(app.Counter.changes());
    expect(entries.length).toBeGreaterThan(1_000);
    for (let round = 0; round < 25; round++) {
      const [from, to] = [0, 1].map(() => (random() < 0.3 ? undefined : start - 100 + draw(700)));
      const [reverse, after] = [random() < 0.5, random() < 0.5 ? undefined : draw(1_800)];
      const inTime = entries.filter(({ at }) => +at >= (from ?? 0) && +at < (to ?? Number.POSITIVE_INFINITY));
      const ordered = reverse ? inTime.toReversed() : inTime;
      expect(await positionsOf(app.Counter.changes({ from, to, reverse, after }))).toEqual(
        ordered.flatMap(({ position }) => (position > (after ?? 0) ? position : [])),
      );
      expect(await positionsOf(app.Counter.history("1", { from, to, reverse }))).toEqual(
        ordered.flatMap(({ id, position }) => (id === "1" ? position : [])),
      );
    }
  }
});

test("a time is a Date, a number or a text with a zone", async () => {
  await using app = await openInMemory({ Counter }, { now: new Date("2026-12-24T10:15:00Z") });
  await app.Counter.get("a").add();
  for (const time of [new Date(app.clock.now()), app.clock.now(), "2026-12-24 11:15+01:00"]) {
    expect(await positionsOf(app.Counter.history("a", { from: time }))).toEqual([1]);
    expect(await positionsOf(app.Counter.history("a", { to: time }))).toEqual([]);
  }
});

test.each([
  [{ from: "yesterday" }, "from: expected a Date"],
  [{ after: "5" }, "after: expected the position"],
  [{ follow: true, reverse: true }, "reverse: expected false with `follow`"],
  [{ follow: "yes" }, "follow: expected true or false"],
  [{ timeoutMs: -1 }, "timeoutMs"],
  [{ folow: true }, "follow"],
])("changes(%o) is refused at once", async (options, message) => {
  await using app = await openInMemory({ Counter });
  expect(() => app.Counter.changes(options as object)).toThrow(message);
});

test("the entries of an object, and those of a period, are found without reading the others", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Counter });
  for (let round = 0; round < 50; round++, cluster.time++) await times(100, (at) => app.Counter.get(`${at}`).add());
  const { state } = cluster.store;
  const readsFor = (query: object) => {
    let reads = 0;
    const counting = {
      get: (key: string) => ++reads && state.get(key),
      *entries(range = {}) {
        for (const record of state.entries(range)) yield ++reads && record;
      },
    };
    const { entries } = readHistoryPage(counting as typeof state, { ask: "history", class: "Counter", ...query });
    return reads / entries.length;
  };
  expect(readsFor({ id: "7" })).toBeLessThan(2.5);
  expect(readsFor({ from: cluster.time - 20, to: cluster.time - 19 })).toBeLessThan(1.5);
});

test("after lastPosition come exactly the later entries, also if the earlier ones are gone", async () => {
  await using app = await openInMemory({ Counter, Other });
  expect(await app.Counter.lastPosition()).toBe(0);
  for (const objects of [app.Counter, app.Other]) await objects.get("a").add();
  await app.Counter.dropHistory();
  const after = await app.Counter.lastPosition();
  await app.Counter.get("b").add();
  expect((await all(app.Counter.changes({ after }))).map(({ id }) => id)).toEqual(["b"]);
});

test("a loop that makes calls does not read its own entries", async () => {
  await using app = await openInMemory({ Counter });
  await times(300, () => app.Counter.get("a").add());
  for await (const { id } of app.Counter.changes()) await app.Counter.get(id).add();
  expect(await positionsOf(app.Counter.history("a"))).toHaveLength(600);
});

describe.each([true, false])("a follower; alone: %s", (isAlone) => {
  test("gets the kept and the new entries of its class, until the signal is aborted or the app stops", async () => {
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany({ Counter, Other }, { isAlone });
    await using writer = isAlone ? app : await cluster.openMany({ Counter, Other });
    await writer.Counter.get("a").add();
    const abort = new AbortController();
    const entries = app.Counter.changes({ follow: true, signal: abort.signal });
    const first = take(entries, 301);
    await times(300, () => Promise.all([writer.Other.get("a").add(), writer.Counter.get("b").add()]));
    expect((await first).map(({ position }) => position)).toEqual(await positionsOf(app.Counter.changes()));
    const [next, other] = [entries.next(), all(app.Counter.changes({ follow: true }))];
    abort.abort();
    expect(await next).toEqual({ done: true, value: undefined });
    await Promise.all([expect(other).rejects.toMatchObject({ code: "ERR_STOPPED" }), cluster.store.stop()]);
  });
});

test("entries expire after keepMs, also once the recording has stopped, and a reader that is behind fails", async () => {
  const first = await openInMemory({ Counter: Expiring, Other });
  await times(3_000, () => first.Counter.get("a").add());
  await first.Other.get("a").add();
  await first.clock.advance(9_999);
  await first.Counter.get("b").add();
  expect(await positionsOf(first.Counter.changes({ after: 0 }))).toHaveLength(3_001);
  await first.clock.advance(1);
  expect(await positionsOf(first.Counter.changes())).toEqual([3_002]);
  expect(await positionsOf(first.Counter.changes({ after: 3_000 }))).toEqual([3_002]);
  const behind = all(first.Counter.changes({ after: 2_999 }));
  await expect(behind).rejects.toMatchObject({ code: "ERR_COMPACTED", firstIndex: 3_001 });
  await first.Counter.get("a").add();
  expect((await changesOf(first.Counter.history("a"))).map(({ length }) => length)).toEqual([2]);
  await first.stop();
  class Stopped extends Counter {
    static override history = false;
  }
  await using app = await openInMemory({ Counter: Stopped, Other }, { from: first });
  await app.clock.advance(10_000);
  expect([await positionsOf(app.Counter.changes()), await positionsOf(app.Other.changes())]).toEqual([[], [3_001]]);
});

test("an idle process removes the entries that have expired", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Counter: Expiring });
  await app.Counter.get("a").add();
  cluster.time += 10_000;
  await expect.poll(() => rowsIn(cluster)).toBe(0);
});

test("dropHistory deletes the entries of its class, and the recording continues", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Counter, Other });
  await times(3_000, () => app.Counter.get("a").add());
  await app.Other.get("a").add();
  await app.Counter.dropHistory();
  await app.Counter.get("a").add();
  expect(await changesOf(app.Counter.changes({ after: 3_000 }))).toEqual([
    [
      { path: ["name"], before: "", after: "" },
      { path: ["count"], before: 3_000, after: 3_001 },
    ],
  ]);
  for (const entries of [app.Counter.changes({ changedOnly: true }), app.Counter.history("a", { changedOnly: true })])
    expect(await changesOf(entries)).toEqual([[{ path: ["count"], before: 3_000, after: 3_001 }]]);
  await expect(all(app.Counter.changes({ after: 1 }))).rejects.toMatchObject({ code: "ERR_COMPACTED" });
  await expect.poll(() => rowsIn(cluster)).toBe(6);
  expect(historyStatus(cluster.store.state).nextExpiry).toBe(null);
  await using reader = await cluster.openMany({ Counter }, { readOnly: true });
  await expect(reader.Counter.dropHistory()).rejects.toMatchObject({ code: "ERR_READ_ONLY" });
});

test.each([0, 2])(
  "after a restore of %i entries, the positions of the abandoned history are unknown",
  async (count) => {
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany({ Counter });
    await times(count, () => app.Counter.get("a").add());
    const abandoned = () => all(app.Counter.changes({ after: count + 1 }));
    await expect(abandoned()).rejects.toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
    await cluster.store.propose([BEGIN, "", "id", cluster.time, "a restore"]);
    await times(2, () => app.Counter.get("a").add());
    await expect(abandoned()).rejects.toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
    const [first = 0, second] = await positionsOf(app.Counter.changes({ after: count }));
    expect([first > cluster.time * 1_000, await positionsOf(app.Counter.changes({ after: first }))]).toEqual([
      true,
      [second],
    ]);
  },
);

test("with wait: all, a page is held until the archive has its entries", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Counter }, { archive: { wait: "all" } });
  await app.Counter.get("a").add();
  cluster.archived = vi.fn(() => Promise.reject(new Error("the archive is down")));
  for (const options of [{}, { follow: true }])
    await expect(app.Counter.changes(options).next()).rejects.toThrow("is down");
});
