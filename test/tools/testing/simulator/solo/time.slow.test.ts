import { expect, it } from "vitest";
import { BEGIN_MS } from "../../../../../src/tools/testing/simulator/sim-clock.ts";
import { SoloClock } from "../../../../../src/tools/testing/simulator/solo/clock.ts";
import { drawSteps, MAX_SPAN_MS } from "../../../../../src/tools/testing/simulator/solo/steps.ts";
import { reportOf } from "../../fixtures/report-of.ts";
import { BUGS } from "../fixtures/garage.ts";
import { moduleOf, SOLO } from "./module.ts";

const GARAGE = new URL("../fixtures/garage.ts", import.meta.url);

it.each(Object.keys(BUGS))("finds the garage's bug in the %s pass, and shrinks it to two commands", async (bug) => {
  const options = { ...SOLO, machine: { module: GARAGE, options: { bug } } };
  const [failure = expect.unreachable()] = (await reportOf({ ...options, seeds: [1, 300] })).failures;
  expect(failure.result.violation?.message).toContain(`the ${bug} pass`);
  expect(failure.steps).toMatchObject([{ input: { op: "buy", kind: bug } }, { input: { op: "enter" } }]);
  for (const [at, { time = 0 }] of (failure.steps ?? []).entries()) {
    expect(failure.trace[at]).toContain(new Date(time).toISOString());
  }
  const again = await reportOf({ ...options, seeds: [failure.seed, failure.seed], reduction: failure.reduction });
  expect(again.failures).toEqual([failure]);
});

it("times are whole, never decrease and span four days at most, and half of the runs pass a turn of the month", () => {
  let [usual, turning] = [0, 0];
  for (let seed = 1; seed <= 200; seed++) {
    const length = seed % 2 === 0 ? 30 : 1_000;
    const steps = drawSteps(seed, length);
    const clock = new SoloClock(seed, length, steps.at(-1)?.atMs ?? 0, undefined);
    const times = steps.map(({ atMs }) => {
      clock.advance(atMs);
      clock.note({ until: clock.now + 0.5, forMs: 2.5, odd: [Number.NaN, -1, 1e300, 7n] }, new Date(Number.NaN));
      return clock.now;
    });
    expect(times.every((time, at) => Number.isInteger(time) && time >= (times[at - 1] ?? clock.beginsAt))).toBe(true);
    expect(clock.now - clock.beginsAt).toBeLessThanOrEqual(MAX_SPAN_MS);
    if (clock.beginsAt === BEGIN_MS) usual++;
    else if (new Date(clock.beginsAt).getUTCMonth() !== new Date(clock.now).getUTCMonth()) turning++;
  }
  expect(usual).toBeGreaterThan(75);
  expect(turning).toBeGreaterThan(60);
});

/** Its offer ends on a fixed date, after all runs that begin on the usual one. */
const FIXED = moduleOf({
  apply: "this.state = time",
  workload: "invariant: (machine) => machine.state < Date.UTC(2026, 0, 10)",
});

it("a failure that depends on the date names it, and the option that pins it", async () => {
  const [failure = expect.unreachable()] = (await reportOf({ ...SOLO, machine: FIXED })).failures;
  expect(failure.result.violation?.message).toMatch(/this run began at 20\d\d-\d\d-\d\dT.*soloDate.*--solo-date/);
});

it("a failure that ends its thread names the date too", async () => {
  const machine = moduleOf({ apply: "if (time > Date.UTC(2026, 0, 10)) process.exit(3)" });
  const { failures } = await reportOf({ ...SOLO, machine, threads: 1, shrink: false });
  expect(failures[0]?.result.violation?.message).toMatch(/exited.*this run began at 20.*--solo-date/s);
});

it("does not claim that a failure by random numbers depends on the date", async () => {
  const machine = moduleOf({ apply: "this.state = Math.random()", workload: "invariant: ({ state }) => state < 0.9" });
  const { failures } = await reportOf({ ...SOLO, machine, seeds: [1, 20], maxFailures: 20 });
  const messages = failures.map(({ result }) => result.violation?.message).join();
  expect(messages).toContain("this run began at");
  expect(messages).not.toContain("depends on the date");
});

it.each(["2026-01-01", " 2026-01-01 00:00 ", "2026-01-01T01:00+01:00", BEGIN_MS, new Date(BEGIN_MS)])(
  "soloDate: %j pins the beginning",
  async (soloDate) => {
    expect((await reportOf({ ...SOLO, machine: FIXED, seeds: [1, 10], soloDate })).failures).toEqual([]);
  },
);

it("the replay of a pinned run repeats its date, and its failure gives no advice about it", async () => {
  const [failure = expect.unreachable()] = (await reportOf({ ...SOLO, machine: FIXED, soloDate: "2030-05" })).failures;
  expect(failure.replay).toContain("--solo-date 2030-05-01T00:00:00.000Z");
  expect(failure.result.violation?.message).not.toContain("date");
});

it.each(["1.1.2026", "2026-02-30", -1, Number.NaN, null, true])("refuses soloDate: %j", async (soloDate) => {
  const refused = reportOf({ ...SOLO, machine: FIXED, soloDate: soloDate as string });
  await expect(refused).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining("soloDate"),
  });
});

it("the workload's Date shows the time of its step", async () => {
  const machine = moduleOf({
    apply: "if (command !== time) this.state++",
    workload: "command: () => new Date().getTime(), invariant: (machine) => machine.state === 0",
  });
  expect((await reportOf({ ...SOLO, machine, seeds: [1, 5] })).failures).toEqual([]);
});
