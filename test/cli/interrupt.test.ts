import { afterEach, expect, test, vi } from "vitest";
import { listenForInterrupt } from "../../src/cli/interrupt.ts";

vi.mock("../../src/timers.ts", async (original) => ({
  ...(await original<object>()),
  setTimeout: (act: () => void, ms: number) => setTimeout(act, ms),
}));

afterEach(() => vi.useRealTimers());

test.each([
  ["SIGINT", 130],
  ["SIGTERM", 143],
] as const)("a duplicate of %s does not end the process, but a later one does", (signal, exitCode) => {
  vi.useFakeTimers();
  const others = process.listeners(signal);
  const own = () => process.listeners(signal).filter((listener) => !others.includes(listener));
  const interrupt = listenForInterrupt();
  for (const listener of own()) listener(signal);
  expect([interrupt.signal.aborted, interrupt.exitCode]).toEqual([true, exitCode]);
  // Only a signal without a listener has its default action.
  expect(own()).toHaveLength(1);
  vi.runAllTimers();
  expect(own()).toEqual([]);
  interrupt.release();
});
