import { expect, test } from "vitest";
import type { RunResult } from "../../../src/tools/testing/simulator/run.ts";
import type { SimulateOptions } from "../../../src/tools/testing/simulator/simulate.ts";
import { isSoak } from "../../built/seed.ts";
import { reportOf } from "../../tools/testing/fixtures/report-of.ts";

/** For runs that need not find anything. */
const FEW: SimulateOptions = { seeds: [1, isSoak() ? 4 : 2] };

async function play(fixture: string, argument?: unknown, more: SimulateOptions = {}) {
  const results: RunResult[] = [];
  const { failures } = await reportOf({
    machine: { module: new URL(`./fixtures/${fixture}.ts`, import.meta.url), options: argument },
    seeds: [1, 4],
    forMs: 3_000,
    threads: 0,
    shrink: false,
    onResult: (result) => results.push(result),
    ...more,
  });
  return { results, failures, violation: failures[0]?.result.violation };
}

test("the histories of an object are linearizable under faults", async () => {
  const { results, violation } = await play("accounts", undefined, { seeds: [1, 16], forMs: 5_000 });
  expect(violation).toBeUndefined();
  expect(results.reduce((sum, { completed }) => sum + completed, 0)).toBeGreaterThan(500);
});

test("a seed always leads to the same run", async () => {
  const run = () => play("accounts", undefined, { seeds: [1, isSoak() ? 4 : 1] });
  expect((await run()).results).toEqual((await run()).results);
});

test.each(["flawed", "tokens"])("a sound class passes, deterministic or not: %s", async (fixture) => {
  expect((await play(fixture, undefined, FEW)).violation).toBeUndefined();
});

test.each([
  ["function", "the machine's own check", /^add\(\): last\.name: a function/],
  ["promise", "the machine's own check", /^add\(\): add\(\) returned a promise/],
  ["read", "the machine's own check", /^count\(\): a method that is listed in `reads` must not change/],
  ["then", "instance equals its rows", /add\(\).* the instance differs from what is stored: counts/],
  ["later", "instance equals its rows", /reset\(\).* the instance differs from what is stored: last has `name: 'n/],
])("the flaw %j is found, with its method", async (flaw, check, message) => {
  expect((await play("flawed", flaw)).violation).toMatchObject({ check, message: expect.stringMatching(message) });
});

test("results that the model does not allow are found, and the failure is shrunk", async () => {
  const { violation, failures } = await play("wrong-model", undefined, { shrink: true });
  expect(violation).toMatchObject({ check: "linearizability", message: expect.stringContaining("method: 'next'") });
  expect(failures[0]?.faults).toEqual([]);
});

test("a class whose constructor throws is refused", async () => {
  await expect(play("flawed", "constructor")).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
});

test("transactions, timers and idempotency keys of many objects hold under faults, the same way each time", async () => {
  const { results, violation } = await play("bank", undefined, { seeds: [1, 8] });
  expect(violation).toBeUndefined();
  expect(results.reduce((sum, { completed }) => sum + completed, 0)).toBeGreaterThan(200);
  const repeated = isSoak() ? 8 : 2;
  expect((await play("bank", undefined, { seeds: [1, repeated] })).results).toEqual(results.slice(0, repeated));
});

test("the timers of one object run, and its check finds one that was replaced by mistake", async () => {
  expect((await play("reminders", undefined, FEW)).violation).toBeUndefined();
  expect((await play("reminders", true)).violation).toMatchObject({
    check: "the machine's own check",
    message: expect.stringContaining("is overdue"),
  });
});
