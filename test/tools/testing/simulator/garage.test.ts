import { expect, test } from "vitest";
import type { ApplyContext } from "../../../../src/machine/state-machine.ts";
import { simulate } from "../../../../src/tools/testing/simulator/simulate.ts";
import Garage, { BUGS, simulation } from "./fixtures/garage.ts";

type Kind = keyof typeof BUGS;

/** For each bug, when to buy the pass and when to enter. */
const WITNESSES: Record<Kind, readonly [string, string]> = {
  booking: ["2026-01-01T00:00Z", "2026-01-01T00:02Z"],
  token: ["2026-01-01T00:00:00.500Z", "2026-01-01T00:07:17Z"],
  voucher: ["2026-01-01T00:00Z", "2026-01-01T01:23Z"],
  meter: ["2026-01-01T00:00Z", "2026-01-01T00:09Z"],
  errand: ["2026-01-01T00:00Z", "2026-01-01T00:45Z"],
  overnight: ["2026-01-01T06:00Z", "2026-01-02T05:59:59.999Z"],
  hour: ["2026-01-01T00:20Z", "2026-01-01T01:00Z"],
  day: ["2028-02-29T23:00Z", "2028-03-01T01:00Z"],
  week: ["2026-01-03T23:00Z", "2026-01-04T01:00Z"],
  month: ["2026-12-31T23:00Z", "2027-01-01T01:00Z"],
};

function verdictOn(garage: Garage, kind: Kind): unknown {
  const [bought, entered] = WITNESSES[kind].map((text) => ({ time: Date.parse(text) }) as ApplyContext);
  const until = Date.parse(WITNESSES.booking[1]);
  garage.apply({ op: "buy", car: "red", kind, until, minutes: 9 }, bought as ApplyContext);
  garage.apply({ op: "enter", car: "red" }, entered as ApplyContext);
  return simulation.invariant?.(garage);
}

test.each(Object.keys(BUGS) as Kind[])("two commands show the garage's bug in the %s pass", (bug) => {
  expect(verdictOn(new Garage({ bug }), bug)).toContain(`the ${bug} pass`);
  expect(verdictOn(new Garage(), bug)).toBeUndefined();
});

test("the garage without a bug passes solo runs and clusters, with no warning", async () => {
  const machine = new URL("./fixtures/garage.ts", import.meta.url);
  expect(await simulate({ machine, seeds: [1, 3], forMs: 2_000, threads: 0 })).toMatchObject({
    failures: [],
    warnings: [],
  });
});
