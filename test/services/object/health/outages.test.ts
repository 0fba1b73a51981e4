import { expect, test } from "vitest";
import { enqueue, schedule } from "../../../../src/index.ts";
import { ActivityMeter } from "../../../../src/services/object/activity/meter.ts";
import type { Failure } from "../../../../src/services/object/executor/feature-host.ts";
import { findOutages, SERIES_MS } from "../../../../src/services/object/health/outages.ts";
import { MINUTE_MS } from "../../../../src/services/object/store/activity/format.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { numbers, QUIET } from "../work/common.ts";

/** A linear congruential generator. */
function randomOf(seed: number): () => number {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

/** One task in ten fails in each of its ten attempts, and from `downAt` on all do. @returns each minute's verdict. */
function verdictsOf(seed: number, perMinute: number, minutes: number, downAt: number): boolean[] {
  const [random, meter] = [randomOf(seed), new ActivityMeter()];
  const attempts = numbers(minutes * perMinute).flatMap((task): { at: number; failure: Failure | undefined }[] => {
    const at = random() * minutes * MINUTE_MS;
    if (random() >= 0.1 && at < downAt * MINUTE_MS) return [{ at, failure: undefined }];
    const fault = { source: "#q", item: `${seed}.${task}`, error: "" };
    return numbers(10).map((n) => ({
      at: at + (2 ** n - 1) * 1_000,
      failure: { fault: { ...fault, isRetry: n > 0 } },
    }));
  });
  attempts.sort((one, other) => other.at - one.at);
  return numbers(minutes).map((minute) => {
    const now = (minute + random()) * MINUTE_MS;
    for (let next = attempts.at(-1); next !== undefined && next.at < now; next = attempts.at(-1))
      meter.add("task", "q", 1, attempts.pop()?.failure, next.at);
    const steps = meter.steps.filter(([resolution, at]) => resolution === MINUTE_MS && at >= now - SERIES_MS);
    return findOutages(steps, true, now).get("#q")?.isWidespread === true;
  });
}

test.each([
  [0.5, 30],
  [4, 5],
  [30, 2],
])("with %d tasks a minute, one in ten that always fails is no outage, and all are within %d", (rate, within) => {
  const runs = numbers(30).map((seed) => verdictsOf(seed, rate, 30 + within + 2, 30));
  const ordinary = runs.flatMap((verdicts) => verdicts.slice(0, 30));
  // Four failing tasks in a row are rare, and cannot be told from an outage.
  expect(ordinary.filter(Boolean).length / ordinary.length).toBeLessThan(0.005);
  expect(runs.filter((verdicts) => !verdicts.at(-1))).toEqual([]);
});

class Order {
  place(kind: string, isBad: boolean): void {
    if (kind === "task") enqueue("charge", isBad, { onSuccess: [this, "end"], onFailure: [this, "end"] });
    else schedule(this, "ship", { in: 1 }, isBad);
  }
  ship(isBad: boolean): void {
    if (isBad) throw new Error("no label");
  }
  end(): void {}
}

async function openShop(handler: (isBad: boolean) => unknown = (isBad) => new Order().ship(isBad)) {
  const app = await openInMemory({ Order }, { ...QUIET, now: new Date("2027-03-01T10:00:10Z") });
  await app.work("charge", handler);
  const isFailingAfter = async (ms: number) => {
    await app.clock.advance(ms);
    return (await app.health()).problems.some(({ code }) => code.endsWith("-failing"));
  };
  return { app, isFailingAfter, [Symbol.asyncDispose]: () => app.stop() };
}

test.each(["task", "timer"])(
  "the retries of one %s in ten are no outage, and a real one outlasts its work",
  async (kind) => {
    await using shop = await openShop();
    const { app, isFailingAfter } = shop;
    for (const at of numbers(40)) {
      await app.Order.get(`${at}`).place(kind, at % 10 === 0);
      expect(await isFailingAfter(15_000)).toBe(false);
    }
    for (const at of numbers(10)) await app.Order.get(`bad ${at}`).place(kind, true);
    expect(await isFailingAfter(3 * MINUTE_MS)).toBe(true);
    await Promise.all([app.cancelTasks({ queue: "charge" }), app.cancelTimers({ class: "Order" })]);
    expect([await isFailingAfter(0), await isFailingAfter(6 * MINUTE_MS)]).toEqual([true, false]);
  },
);

test("a queue whose retries keep failing stays an outage beside some successes, until none is retrying", async () => {
  let isDown = true;
  await using shop = await openShop((isBad) => new Order().ship(isBad && isDown));
  const { app, isFailingAfter } = shop;
  const place = (count: number, isBad: boolean) =>
    Promise.all(numbers(count).map((at) => app.Order.get(`${isBad} ${at}`).place("task", isBad)));
  await place(60, true);
  expect(await isFailingAfter(35_000)).toBe(true);
  await place(60, false);
  expect(await isFailingAfter(1)).toBe(true);
  isDown = false;
  await app.retryTasks({ state: "retrying" });
  expect(await isFailingAfter(1)).toBe(false);
});

test("an outage ends once its tasks have succeeded, although others are scheduled", async () => {
  let isDown = true;
  await using shop = await openShop(() => new Order().ship(isDown));
  await shop.app.enqueue("charge", false, { in: 86_400_000 });
  await Promise.all(numbers(60).map((at) => shop.app.Order.get(`${at}`).place("task", true)));
  expect(await shop.isFailingAfter(35_000)).toBe(true);
  isDown = false;
  await shop.app.retryTasks({ state: "retrying" });
  expect(await shop.isFailingAfter(1)).toBe(false);
});

test("the retries of a few bad tasks are no outage, also after the rest of their batch is done", async () => {
  await using shop = await openShop((isBad) => new Order().ship(isBad));
  await Promise.all(numbers(200).map((at) => shop.app.Order.get(`${at}`).place("task", at % 10 === 9)));
  for (const _ of numbers(10)) expect(await shop.isFailingAfter(30_000)).toBe(false);
});

test("a result that cannot be stored leaves a failed task, which is reported", async () => {
  await using shop = await openShop(() => new (class Receipt {})());
  for (const at of numbers(5)) await shop.app.Order.get(`${at}`).place("task", false);
  await shop.app.clock.advance(1_000);
  expect((await shop.app.health()).problems).toMatchObject([{ code: "tasks-failed", queue: "charge" }]);
});
