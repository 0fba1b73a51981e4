import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { type CurrentCall, createMachineCalls, MachineCalls } from "../../../src/cluster/threads/machine-calls.ts";
import { watchCalls } from "../../../src/cluster/threads/watchdog.ts";

// These tests fake flotilla's own timers, which normally keep real time.
vi.mock("../../../src/timers.ts", () => globalThis);

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const neverPaused = async () => false;

function watch(stuckMs: number, isPaused = neverPaused) {
  const calls = new MachineCalls(createMachineCalls(1), 0);
  const stuck: CurrentCall[] = [];
  const end = watchCalls(calls, stuckMs, (call) => stuck.push(call), isPaused);
  onTestFinished(end);
  return { calls, stuck, end };
}

it("reports a call that does not return once, after 1 to 1.25 times the limit", async () => {
  const { calls, stuck } = watch(1_000);
  await vi.advanceTimersByTimeAsync(100);
  calls.enter("apply", 17);
  await vi.advanceTimersByTimeAsync(999);
  expect(stuck).toEqual([]);
  await vi.advanceTimersByTimeAsync(251);
  expect(stuck).toEqual([{ call: "apply", index: 17 }]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(stuck).toHaveLength(1);
});

it("reports neither many slow calls in a row nor an idle peer", async () => {
  const { calls, stuck } = watch(1_000);
  for (let index = 1; index < 20; index++) {
    calls.enter("apply", index);
    await vi.advanceTimersByTimeAsync(700);
  }
  calls.leave();
  await vi.advanceTimersByTimeAsync(10_000);
  expect(stuck).toEqual([]);
});

it("shares one timer among the watchdogs of a thread, and gives a call that a later one finds its full time", async () => {
  const first = watch(1_000);
  await vi.advanceTimersByTimeAsync(240);
  first.calls.enter("apply", 1);
  const stuck: CurrentCall[] = [];
  const end = watchCalls(first.calls, 1_000, (call) => stuck.push(call), neverPaused);
  expect(vi.getTimerCount()).toBe(1);
  first.end();
  await vi.advanceTimersByTimeAsync(999);
  expect(stuck).toEqual([]);
  await vi.advanceTimersByTimeAsync(251);
  expect(stuck).toHaveLength(1);
  end();
  expect(vi.getTimerCount()).toBe(0);
});

it("allows a minute to load a module", async () => {
  const { calls, stuck } = watch(1_000);
  calls.enter("load", 0);
  await vi.advanceTimersByTimeAsync(59_900);
  expect(stuck).toEqual([]);
  await vi.advanceTimersByTimeAsync(700);
  expect(stuck).toEqual([{ call: "load", index: 0 }]);
});

it("reports nothing after its end, or with a limit of 0", async () => {
  const { calls, stuck, end } = watch(1_000);
  const endless = watch(0);
  for (const of of [calls, endless.calls]) of.enter("query", 1);
  end();
  await vi.advanceTimersByTimeAsync(10_000);
  expect([...stuck, ...endless.stuck]).toEqual([]);
});

it("does not count the time in a debugger, and allows the limit again after it", async () => {
  let isPaused = true;
  const { calls, stuck } = watch(1_000, async () => isPaused);
  calls.enter("apply", 1);
  await vi.advanceTimersByTimeAsync(60_100);
  isPaused = false;
  await vi.advanceTimersByTimeAsync(750);
  expect(stuck).toEqual([]);
  await vi.advanceTimersByTimeAsync(250);
  expect(stuck).toHaveLength(1);
});

it.each(["returns", "is no longer watched"])("spares a call that %s while the debugger is asked", async (what) => {
  const { calls, stuck, end } = watch(1_000, async () => {
    if (what === "returns") calls.leave();
    else end();
    return false;
  });
  calls.enter("apply", 1);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(stuck).toEqual([]);
});
