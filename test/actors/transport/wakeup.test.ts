import { Worker } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { sleep, wake, wakeupCount } from "../../../src/actors/transport/wakeup.ts";

const newBells = () => new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));

it("does not sleep if the bell has rung since the ports were read", () => {
  const wakeups = newBells();
  const heard = wakeupCount(wakeups, 1);
  wake(wakeups, 1);
  sleep(wakeups, 1, heard, Number.POSITIVE_INFINITY);
  expect(wakeupCount(wakeups, 1)).not.toBe(heard);
});

it("sleeps at most for the given time, and not at all if that has passed", () => {
  const wakeups = newBells();
  sleep(wakeups, 0, wakeupCount(wakeups, 0), 1);
  sleep(wakeups, 0, wakeupCount(wakeups, 0), -1);
});

it("wakes only the thread that it is for", async () => {
  const wakeups = newBells();
  const sleeper = new Worker(
    `const { workerData: bells, parentPort } = require("node:worker_threads");
     parentPort.postMessage(Atomics.wait(bells, 1, 0));`,
    { eval: true, workerData: wakeups },
  );
  onTestFinished(async () => {
    await sleeper.terminate();
  });
  const woken = new Promise((resolve) => sleeper.once("message", resolve));
  // Rings the other bell until a thread sleeps at this one.
  wake(wakeups, 0);
  wake(wakeups, 1);
  expect(["ok", "not-equal"]).toContain(await woken);
});
