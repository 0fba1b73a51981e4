import { expect, test } from "vitest";
import { PermanentError, type ScheduleOptions, schedule } from "../../../../src/index.ts";
import { checkLine } from "../../../../src/services/object/data/check-line.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { Alarm, all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const logger = { debug() {}, info() {}, warn() {}, error() {} };
const timesOf = (history: [string, number][]) => history.map(([, time]) => new Date(time).toISOString().slice(5, 16));

test.each([
  [
    "a skipped time runs at the jump",
    "30 2 * * *",
    "2026-03-28T00:00Z",
    3 * DAY,
    "03-28T01:30 03-29T01:00 03-30T00:30",
  ],
  ["a repeated time runs once", "30 2 * * *", "2026-10-24T00:00Z", 3 * DAY, "10-24T00:30 10-25T00:30 10-26T01:30"],
  ["each hour in spring", "0 * * * *", "2026-03-28T23:30Z", 3 * HOUR, "03-29T00:00 03-29T01:00 03-29T02:00"],
  ["each hour in autumn", "0 * * * *", "2026-10-24T23:30Z", 3 * HOUR, "10-25T00:00 10-25T01:00 10-25T02:00"],
])("cron in Paris: %s", async (_what, cron, now, ms, expected) => {
  await using app = await openInMemory({ Alarm }, { now: new Date(now) });
  expect(await app.Alarm.get("a").set({ cron, timeZone: "Europe/Paris" })).toBe("ring");
  await app.clock.advance(ms);
  expect(timesOf(await app.Alarm.get("a").history()).join(" ")).toBe(expected);
});

test.each([
  [false, 3],
  [true, 1],
])("after three days of downtime with skipMissed %s, a daily timer runs %i times", async (skipMissed, count) => {
  const cluster = new MemoryCluster();
  cluster.time = 0;
  const app = await cluster.openMany({ Alarm }, { isAlone: true });
  await app.Alarm.get("a").set({ cron: "0 12 * * *", skipMissed });
  cluster.time = 3 * DAY;
  expect(await app.Alarm.get("a").history()).toHaveLength(count);
  expect(await all(app.Alarm.timers("a"))).toMatchObject([
    { due: new Date(3.5 * DAY), cron: "0 12 * * *", timeZone: "UTC" },
  ]);
  await cluster.store.stop();
});

test.each([
  [{ cron: "61 * * * *" }, "cron: expected an expression"],
  [{ cron: "2030-01-01T00:00:00" }, "cron: expected an expression"],
  [{ cron: "0 0 30 2 *" }, "matches a time in the future"],
  [{ cron: "* * * * *", timeZone: "Mars/Olympus" }, "timeZone: expected the name of a time zone"],
  [{ cron: "* * * * *", timeZone: "" }, "timeZone: expected the name of a time zone"],
  [{ cron: "* * * * *", in: 5 }, "`cron` without"],
  [{ in: 5, timeZone: "UTC" }, "only with `cron`"],
  [{ in: 5, retry: { attempt: 3 } }, "retry.attempt: no such option: did you mean attempts?"],
  [{ in: 5, retry: { forMs: -1 } }, "retry.forMs: expected a whole number"],
])("%o fails the call that schedules it", async (when, message) => {
  await using app = await openInMemory({ Alarm });
  const refusal = { code: "ERR_INVALID_OPTION", message: expect.stringContaining(message) };
  await expect(app.Alarm.get("a").set(when as ScheduleOptions)).rejects.toMatchObject(refusal);
});

test("an import refuses a bad expression", () => {
  const timer = { class: "A", id: "a", key: "k", method: "m", arguments: [], at: 1, due: 1, order: 1 };
  expect(() => checkLine({ type: "timer", ...timer, cron: "daily" })).toThrow("cron: expected an expression");
  expect(checkLine({ type: "timer", ...timer, cron: "@daily", retry: { forMs: 5 } })).toMatchObject(timer);
});

/** Notes its attempts outside its state, since each is undone. */
async function failing(when: ScheduleOptions, error: () => Error | undefined = () => new Error("declined")) {
  const attempts = new Map<string, number[]>();
  class Renewal {
    start(name: string) {
      schedule(this, "renew", when, name);
    }
    renew(name: string) {
      attempts.set(name, [...(attempts.get(name) ?? []), Date.now()]);
      const thrown = error();
      if (thrown !== undefined) throw thrown;
    }
  }
  const app = await openInMemory({ Renewal }, { now: 0, logger });
  for (const name of "ab") await app.Renewal.get(name).start(name);
  return Object.assign(app, { attemptsOf: (name: string) => attempts.get(name) ?? [] });
}

test("a timer is retried for a duration, with growing delays that differ between timers", async () => {
  await using app = await failing({ in: 0, retry: { forMs: 3 * DAY } });
  await app.clock.advance(4 * DAY);
  const times = app.attemptsOf("a");
  for (const [at, time] of times.slice(1, -1).entries()) {
    const share = (time - (times[at] as number)) / Math.min(HOUR, 1_000 * 2 ** at);
    expect(share >= 0.5 && share <= 1, `delay ${at}`).toBe(true);
  }
  expect(times.at(-1)).toBe(3 * DAY);
  expect(app.attemptsOf("b")).not.toEqual(times);
  const [failed] = await all(app.failedTimers());
  if (failed !== undefined) await app.retryTimer(failed);
  await app.clock.advance(4 * DAY);
  expect(app.attemptsOf("a").at(-1)).toBe(7 * DAY);
});

test("each occurrence gets the attempts of the policy", async () => {
  let isBroken = false;
  await using app = await failing({ cron: "@daily", retry: { attempts: 3 } }, () =>
    isBroken ? new Error() : undefined,
  );
  await app.clock.advance(DAY);
  isBroken = true;
  await app.clock.advance(5 * DAY);
  expect(app.attemptsOf("a").map((time) => Math.floor(time / DAY))).toEqual([1, 2, 2, 2]);
});

test("a PermanentError ends the retries", async () => {
  await using app = await failing({ in: 1 }, () => new PermanentError("no such card"));
  await app.clock.advance(DAY);
  expect(app.attemptsOf("a")).toEqual([1]);
  expect((await all(app.failedTimers()))[0]).toMatchObject({
    failures: 1,
    error: expect.stringContaining("no such card"),
  });
});
