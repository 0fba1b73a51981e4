import { expect, test, vi } from "vitest";
import { BackoffWarning } from "../../../../src/actors/supervision/peers/backoff-warning.ts";

test("a burst of stalls gets no warning, and lasting stalls get one", () => {
  const timers: (() => void)[] = [];
  const after = (_ms: number, task: () => void) => {
    timers.push(task);
    return () => {};
  };
  const warn = vi.fn();
  const warning = new BackoffWarning([150, 300], { after }, warn);
  const period = (...timeouts: number[]) => {
    for (const timeout of timeouts) warning.take(timeout);
    for (const timer of timers.splice(0)) timer();
    return warn.mock.calls.length;
  };
  expect([period(600, 1_200), period(2_400, 300), period(2_400, 4_800), period(300, 9_600)]).toEqual([0, 0, 1, 1]);
});
