import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { expect, it, onTestFinished, vi } from "vitest";
import { sleep, wake, wakeupCount } from "../../../src/actors/transport/wakeup.ts";

const newWakeups = () => new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));

function spyOnAtomics(method: "wait" | "notify") {
  const spy = vi.spyOn(Atomics, method);
  onTestFinished(() => spy.mockRestore());
  return spy;
}

it("does not sleep if a wake-up has arrived since the count was read", () => {
  const wakeups = newWakeups();
  const wait = spyOnAtomics("wait");
  const count = wakeupCount(wakeups, 1);
  wake(wakeups, 1);
  sleep(wakeups, 1, count, 1);
  expect(wait).toHaveReturnedWith("not-equal");
});

it("sleeps until the timeout if only another peer was woken", () => {
  const wakeups = newWakeups();
  const wait = spyOnAtomics("wait");
  const count = wakeupCount(wakeups, 1);
  wake(wakeups, 0);
  sleep(wakeups, 1, count, 3);
  expect(wait.mock.calls).toEqual([[wakeups, 1, count, 3]]);
  expect(wait).toHaveReturnedWith("timed-out");
});

it.each([0, -1])("does not sleep with a timeout of %d ms", (ms) => {
  const wait = spyOnAtomics("wait");
  sleep(newWakeups(), 0, 0, ms);
  expect(wait).not.toHaveBeenCalled();
});

it("wakes the sleeping thread of that peer, and no other", async () => {
  const wakeups = newWakeups();
  // Goes back to sleep if it sees a new count, so that only a notification ends it.
  const sleeper = new Worker(
    `const { workerData: wakeups } = require("node:worker_threads");
     while (Atomics.wait(wakeups, 1, Atomics.load(wakeups, 1)) !== "ok");`,
    { eval: true, workerData: wakeups },
  );
  onTestFinished(async () => {
    await sleeper.terminate();
  });
  const exited = once(sleeper, "exit");
  const notify = spyOnAtomics("notify");
  // The thread's start cannot be observed from here, so repeat until a notification finds it asleep.
  do {
    await new Promise((resolve) => setTimeout(resolve, 1));
    wake(wakeups, 0);
    expect(notify).toHaveLastReturnedWith(0);
    notify.mockClear();
    wake(wakeups, 1);
    expect(notify).toHaveBeenCalledOnce();
  } while (notify.mock.results[0]?.value === 0);
  expect(await exited).toEqual([0]);
});
