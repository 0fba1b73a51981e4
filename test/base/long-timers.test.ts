import { beforeEach, expect, test, vi } from "vitest";
import { Operation } from "../../src/actors/supervision/operation.ts";
import { NODE_CLOCK, sleep } from "../../src/base/time/clock.ts";
import { withTimeout } from "../../src/base/time/with-timeout.ts";
import { waitArchived } from "../../src/cluster/client/archived.ts";
import { Purge } from "../../src/cluster/client/purge.ts";
import { budgetOf, RequestSplitter } from "../../src/services/etcd/gateway/request-splitter.ts";
import { limitsOf } from "../../src/services/etcd/limits.ts";
import { HeldRequests } from "../../src/services/object/serving/held-requests.ts";
import { clearInterval, clearTimeout, delay, MAX_TIMER_MS, setInterval, setTimeout } from "../../src/timers.ts";

const YEAR_MS = 365 * 86_400_000;

/** Node's timers are real, but fire after 1 ms, and add to `elapsedMs` what they would have waited. */
const time = vi.hoisted(() => ({
  elapsedMs: 0,
  pass(ms: number) {
    time.elapsedMs += ms < 2 ** 31 ? ms : 1;
  },
}));

vi.mock("node:timers", async (original) => {
  const real = await original<typeof import("node:timers")>();
  const hurried = (start: typeof setTimeout) => (task: () => void, ms: number) =>
    start(() => {
      time.pass(ms);
      task();
    }, 1);
  return { ...real, setTimeout: hurried(real.setTimeout), setInterval: hurried(real.setInterval) };
});

vi.mock("node:timers/promises", async (original) => {
  const real = await original<typeof import("node:timers/promises")>();
  const hurried: typeof delay = (ms, value, options) => real.setTimeout(1, value, options).finally(() => time.pass(ms));
  return { ...real, setTimeout: hurried };
});

beforeEach(() => {
  time.elapsedMs = 0;
});

const never = () => new Promise<never>(() => {});
const realDelay = (ms: number) => new Promise((resolve) => globalThis.setTimeout(resolve, ms));
const stallCause = () => undefined;

function expectElapsed(ms: number): void {
  expect(time.elapsedMs).toBeGreaterThanOrEqual(ms);
  expect(time.elapsedMs).toBeLessThan(ms + 1_000);
}

/** Each settles when its duration is over. */
const WAITS: Record<string, (ms: number) => Promise<unknown>> = {
  setTimeout: (ms) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
  delay: (ms) => delay(ms),
  "a clock": (ms) => sleep(NODE_CLOCK, ms),
  withTimeout: (ms) => withTimeout(never(), ms),
  "timeoutMs of a change of members": (timeoutMs) => new Operation("adding p4", { timeoutMs }, 1).wait(never()),
  "timeoutMs of archived": (timeoutMs) => waitArchived({ timeoutMs }, never, stallCause),
  "timeoutMs of purge": (timeoutMs) => Purge.run({ timeoutMs }, { inform() {}, stallCause }, never),
  "timeoutMs of a held call": (timeoutMs) =>
    new Promise((send, reject) => new HeldRequests().add({ options: { timeoutMs }, bytes: 0, send, reject }, 1)),
  "requestTimeoutMs of the gateway": (requestTimeoutMs) =>
    new Promise((stall) => [
      ...new RequestSplitter(budgetOf(limitsOf({ requestTimeoutMs })), stall).split(Buffer.from("{")),
    ]),
};

test.each(Object.entries(WAITS))("%s waits as long as it is told to", async (_, wait) => {
  for (const ms of [MAX_TIMER_MS, MAX_TIMER_MS + 1, YEAR_MS]) {
    time.elapsedMs = 0;
    await wait(ms).catch((error: unknown) => expect(error).toMatchObject({ code: "ERR_TIMEOUT" }));
    expectElapsed(ms);
  }
});

test("a long interval repeats until its task clears it", async () => {
  let runs = 0;
  await new Promise<void>((resolve) => {
    const timer = setInterval(() => {
      if (++runs < 3) return;
      clearInterval(timer);
      resolve();
    }, YEAR_MS);
  });
  await realDelay(10);
  expectElapsed(3 * YEAR_MS);
});

test("a refresh starts a long timer again, before and after it has fired", async () => {
  const task = vi.fn();
  const timer = setTimeout(task, YEAR_MS);
  await realDelay(3);
  for (const runs of [1, 2]) {
    time.elapsedMs = 0;
    timer.refresh();
    await expect.poll(() => task).toHaveBeenCalledTimes(runs);
    expectElapsed(YEAR_MS);
  }
});

test.each([1_000 * YEAR_MS, Number.MAX_VALUE, Number.POSITIVE_INFINITY])(
  "a timer of %d ms stays unreferenced between its steps, and can be cleared",
  async (ms) => {
    const task = vi.fn();
    const timer = setTimeout(task, ms).unref();
    await expect.poll(() => time.elapsedMs).toBeGreaterThan(2 * MAX_TIMER_MS);
    expect(timer.hasRef()).toBe(false);
    clearTimeout(timer);
    time.elapsedMs = 0;
    await realDelay(10);
    expect(time.elapsedMs).toBe(0);
    expect(task).not.toHaveBeenCalled();
  },
);

test("a long delay keeps its value, and can be aborted after its first step", async () => {
  expect(await delay(YEAR_MS, "value")).toBe("value");
  time.elapsedMs = 0;
  const controller = new AbortController();
  const delayed = delay(Number.POSITIVE_INFINITY, undefined, { signal: controller.signal });
  await expect.poll(() => time.elapsedMs).toBeGreaterThan(MAX_TIMER_MS);
  controller.abort();
  await expect(delayed).rejects.toMatchObject({ name: "AbortError" });
});
