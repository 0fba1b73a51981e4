import { expect, test } from "vitest";
import { queueObject } from "../../../../src/services/object/common/object-names.ts";
import { HELD_INDEX, RECEIPT_PREFIX, ROW_PREFIX } from "../../../../src/services/object/store/keys.ts";
import {
  ABSENT,
  DEFINE_INDEX,
  EXCHANGE,
  HELD_STEP,
  INDEX_STEP,
  TASK,
  TIMER,
  type TimerPage,
} from "../../../../src/services/object/store/protocol.ts";
import { purgeReceipts, putReceipt } from "../../../../src/services/object/store/receipts.ts";
import { verifyIndexes } from "../../../../src/services/object/upgrade/store/index-verification.ts";
import { IndexStore, write } from "./index-store.ts";

// Where a command stops is part of its meaning: a replica that replays the log must stop at the same place.

const IDS = ["a", "b", "c"];
/** Two of these exceed a MiB. */
const LONG = "x".repeat(600_000);
/** Two of these exceed the entries of a step. */
const TAGS = Array.from({ length: 1_100 }, (_, at) => at);
const BY_TAG = { name: "byTag", fields: ["tags"], each: "tags", unique: false };
const TIMER_FIELDS = { method: "m", given: "[[]]", at: 0, due: 0 };

test("a step of the build of an index ends after the object that fills it with entries", () => {
  const store = new IndexStore();
  store.commit(IDS.map((id) => write(id, { tags: TAGS })));
  store.apply([DEFINE_INDEX, store.newId(), "Item", BY_TAG]);
  expect(store.indexes).toMatchObject([{ phase: "building", last: "Item/b", visited: 2 }]);
  expect(store.apply([INDEX_STEP])).toMatchObject([{ phase: "ready", visited: 3 }]);
});

test.each([
  ["entries", { tags: TAGS }],
  ["characters", { tags: [1], text: LONG }],
])("a step of a verification ends after the object that fills it with %s", (_, fields) => {
  const store = new IndexStore();
  store.define(DEFINE_INDEX, BY_TAG);
  store.commit(IDS.map((id) => write(id, fields)));
  store.change((state) => verifyIndexes(state));
  expect(store.indexes).toMatchObject([{ verification: { pass: "objects", last: "Item/b" } }]);
});

test("a step of the build of the held index ends after a MiB of timers", () => {
  const store = new IndexStore();
  store.commit(IDS.map((key) => [TIMER, "Item/a", key, { ...TIMER_FIELDS, given: LONG }]));
  expect([store.apply([HELD_STEP]), store.state.get(HELD_INDEX)]).toEqual([false, expect.stringMatching(/\0c$/)]);
  expect(store.apply([HELD_STEP])).toBe(true);
});

test("a purge of receipts ends at its limit", () => {
  const store = new IndexStore();
  for (const key of IDS) store.change((state) => putReceipt(state, key, [1, "", "null"]));
  store.change((state) => purgeReceipts(state, 2, 2));
  expect(Array.from(store.state.entries({ prefix: RECEIPT_PREFIX }), ([key]) => key)).toEqual([`${RECEIPT_PREFIX}c`]);
});

test("a task that is postponed once `forMs` has passed fails for good", () => {
  const store = new IndexStore();
  const postponeAt = (now: number) => {
    store.apply([EXCHANGE, "mail", now, "lease", 100, [], 1]);
    store.apply([
      EXCHANGE,
      "mail",
      now,
      "lease",
      100,
      [["t", "lease", "postponed", { name: "RetryLater", message: "busy" }, 50]],
      0,
    ]);
    return store.ask<TimerPage>({ ask: "failed tasks", from: "" }).timers.map(([, , task]) => task);
  };
  store.commit([[TASK, queueObject("mail"), "t", { ...TIMER_FIELDS, retry: { forMs: 50 } }]]);
  expect(postponeAt(0)).toEqual([]);
  expect(postponeAt(50)).toMatchObject([{ due: null, error: "RetryLater: busy" }]);
});

test("a page of records ends after a MiB", () => {
  const store = new IndexStore();
  store.commit(IDS.map((id) => write(id, { text: LONG })));
  expect(store.ask<unknown[]>({ ask: "records", prefix: ROW_PREFIX, from: "" }).length).toBe(2);
});

test("a full page of timers names the timer with which the next one begins", () => {
  const store = new IndexStore();
  const keys = Array.from({ length: 501 }, (_, at) => `${1_000 + at}`);
  store.commit(keys.map((key) => [TIMER, "Item/a", key, TIMER_FIELDS]));
  const keysFrom = (from: string): string[][] => {
    const { timers, next } = store.ask<TimerPage>({ ask: "timers", object: "Item/a", from });
    return [timers.map(([, key]) => key), ...(next === undefined ? [] : keysFrom(next))];
  };
  expect(keysFrom("")).toEqual([keys.slice(0, 500), keys.slice(500)]);
});

test.each([
  ["too long", "x".repeat(4_000)],
  ["not well-formed", "\ud800"],
])("a small write to a name that is %s fails its commit, and is not deferred", (_, id) => {
  const store = new IndexStore();
  expect(() => store.commit([write("a", {}), write(id, {})])).toThrow();
  expect([store.version, ...store.state.entries({})]).toEqual([ABSENT]);
});
