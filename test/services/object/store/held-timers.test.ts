import * as fc from "fast-check";
import { expect, inject, test } from "vitest";
import { queueObject } from "../../../../src/services/object/common/object-names.ts";
import { HELD_INDEX, TIMER_PREFIX } from "../../../../src/services/object/store/keys.ts";
import {
  type Backlog,
  DELETE,
  EXCHANGE,
  HELD_STEP,
  RENEW,
  RETRY,
  RETRY_TASK,
  type Report,
  TASK,
  type Task,
  TIMER,
} from "../../../../src/services/object/store/protocol.ts";
import { IndexStore } from "./index-store.ts";

const MAIL = queueObject("mail");
const ERROR = { name: "Error", message: "no" };
const timer = (at: number, due: number | null, more: Partial<Task> = {}): Task => ({
  method: "m",
  given: "[[]]",
  at,
  due,
  ...more,
});
const heldEntries = ({ state }: IndexStore) => Array.from(state.entries({ prefix: "o/" })).length;
const timersOf = ({ state }: IndexStore, prefix: string) =>
  Array.from(state.entries({ prefix: TIMER_PREFIX + prefix }), ([name, stored]) => ({
    ...(stored as [number, Task])[1],
    key: name.slice(name.indexOf("\0") + 1),
  }));

/** Compares the backlog with a scan of all timers and tasks. */
function expectExact(store: IndexStore): void {
  const earliest = (prefix: string) => {
    const times = timersOf(store, prefix).flatMap(({ at, due }) => (due === null ? [] : [Math.ceil(at)]));
    return times.length === 0 ? null : Math.min(...times);
  };
  const { nextDue, queues } = store.ask<Backlog>({ ask: "backlog" });
  expect([nextDue, queues[0]?.nextDue ?? null]).toEqual([earliest("C"), earliest(MAIL)]);
  const held = timersOf(store, "").filter(
    ({ at, due, isBlocked }) => due !== null && (isBlocked || due > Math.ceil(at)),
  );
  expect(heldEntries(store)).toBe(held.length);
}

/** Each changes the store at the time `now`, and makes its choices from `n`. */
const STEPS: readonly ((store: IndexStore, now: number, n: number) => void)[] = [
  (store, now, n) =>
    store.commit([[TIMER, `C${n % 2}/a`, `k${n % 3}`, timer(now - 0.5, now + (n % 5) * 700, { everyMs: 5 })]]),
  (store, now, n) => store.commit([[TIMER, `C${n % 2}/a`, `k${n % 3}`, n % 5 < 2 ? null : timer(now, null)]]),
  (store, now, n) => store.commit([[RENEW, `C${n % 2}/a`, `k${n % 3}`, timer(now, now, { everyMs: 5 })]]),
  (store, _, n) => store.commit([[DELETE, `C${n % 2}/a`]]),
  (store, now, n) => {
    const at = now + (n % 3) * 2_000;
    store.commit([[TASK, MAIL, `t${now}`, timer(at, at, n % 2 === 0 ? { group: "g" } : {})]]);
  },
  (store, _, n) => store.commit([[TASK, MAIL, timersOf(store, MAIL)[n % 4]?.key ?? "none", null]]),
  (store, now, n) => {
    const reports = timersOf(store, MAIL).flatMap(({ key, lease }, at): Report[] => {
      if (lease === undefined) return [];
      const outcomes: Report[] = [
        [key, lease, "running"],
        [key, lease, "released"],
        [key, lease, "succeeded", "[[0]]"],
        [key, lease, "failed", ERROR],
        [key, lease, "failed for good", ERROR],
        [key, lease, "postponed", ERROR, 3_000],
      ];
      return [outcomes[(n + at) % outcomes.length] as Report];
    });
    store.apply([EXCHANGE, "mail", now, `lease ${now}`, 4_000, reports, 1 + (n % 2), true, true]);
  },
];

test("the backlog has the time at which work was first due, whenever the index is built", async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom(...STEPS, ...STEPS.slice(4)), fc.nat(59)), {
    maxLength: 40,
    size: "max",
  });
  const property = fc.property(steps, steps, (before, after) => {
    const store = new IndexStore();
    for (const [at, [step, n]] of before.entries()) step(store, (1 + at) * 1_000, n);
    // The commands of earlier formats write what they always wrote.
    expect([heldEntries(store), store.state.get(HELD_INDEX)]).toEqual([0, undefined]);
    expect(store.apply([HELD_STEP])).toBe(true);
    for (const [at, [step, n]] of after.entries()) {
      step(store, (1 + before.length + at) * 1_000, n);
      expectExact(store);
    }
  });
  await fc.assert(property, { seed: inject("seed"), numRuns: 40 });
});

test("work that is retried after it has failed for good is pending again", () => {
  const store = new IndexStore();
  store.apply([HELD_STEP]);
  store.commit([
    [TIMER, "C/a", "k", timer(0, null)],
    [TASK, MAIL, "t", timer(0, 0)],
  ]);
  store.apply([EXCHANGE, "mail", 1, "lease", 100, [], 1]);
  store.apply([EXCHANGE, "mail", 2, "lease", 100, [["t", "lease", "failed for good", ERROR]], 0]);
  expect(store.ask({ ask: "backlog" })).toMatchObject({ nextDue: null, queues: [{ nextDue: null }] });
  store.commit([
    [RETRY, "C/a", "k"],
    [RETRY_TASK, MAIL, "t"],
  ]);
  expect(store.ask({ ask: "backlog" })).toMatchObject({ nextDue: 0, queues: [{ nextDue: 0 }] });
});

test("timers may change on both sides of an unfinished build", () => {
  const store = new IndexStore();
  const key = (n: number) => String(n).padStart(4, "0");
  store.commit(Array.from({ length: 1_500 }, (_, n) => [TIMER, "C/a", key(n), timer(2_000 - n, 9_000)]));
  expect(store.apply([HELD_STEP])).toBe(false);
  store.commit([0, 1_499].map((n) => [TIMER, "C/a", key(n), null]));
  store.commit([1, 1_498].map((n) => [TIMER, "C/a", key(n), timer(3_000, 8_000)]));
  for (const _ of [1, 2]) expect(store.apply([HELD_STEP])).toBe(true);
  expectExact(store);
});
