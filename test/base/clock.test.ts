import { getEventListeners } from "node:events";
import { expect, test, vi } from "vitest";
import { type Clock, NODE_CLOCK, sleep } from "../../src/base/time/clock.ts";

/** A clock whose timers never fire by themselves. */
function stopped() {
  const cancel = vi.fn();
  const after = vi.fn<Clock["after"]>(() => cancel);
  return { clock: { ...NODE_CLOCK, after }, after, cancel };
}

test("a sleep ends with its timer, and leaves no listener on the signal", async () => {
  const { clock, after } = stopped();
  const { signal } = new AbortController();
  const slept = sleep(clock, 5, signal);
  expect(after).toHaveBeenCalledExactlyOnceWith(5, expect.any(Function));
  after.mock.lastCall?.[1]();
  await slept;
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("an abort ends a sleep without an error, and cancels its timer", async () => {
  const { clock, cancel } = stopped();
  const controller = new AbortController();
  const slept = sleep(clock, 5, controller.signal);
  controller.abort();
  await slept;
  expect(cancel).toHaveBeenCalledOnce();
});

test("a sleep without a delay, or after an abort, sets no timer", async () => {
  const { clock, after } = stopped();
  await sleep(clock, 0);
  await sleep(clock, 5, AbortSignal.abort());
  expect(after).not.toHaveBeenCalled();
});
