import { expect, test } from "vitest";
import { offsetBetween } from "../../src/base/time/monotonic.ts";

/** Two clocks of the same time. It advances by `steps` milliseconds at the first readings, and then hardly at all. */
function clocks(steps: readonly number[]) {
  const left = [...steps];
  let time = 50;
  const read = () => {
    time += left.shift() ?? 0.001;
    return time;
  };
  return { shared: () => read() + 1_000, own: read };
}

test("the offset between two clocks is right even if the thread was paused while it read them", () => {
  for (const steps of [[], [0, 7.6], [0, 0, 7.6], [0, 7.6, 0, 0, 0, 9], [0.1, 0.1, 0.1, 0.2, 0.1, 0.1]]) {
    const { shared, own } = clocks(steps);
    expect(offsetBetween(shared, own)).toBeCloseTo(1_000, 1);
  }
});

test("if two clocks are never read close together, the attempts end after a limited time", () => {
  const { shared, own } = clocks(new Array<number>(1_000).fill(1));
  expect(Math.abs(offsetBetween(shared, own) - 1_000)).toBeLessThanOrEqual(1);
  expect(own()).toBeLessThan(200);
});
