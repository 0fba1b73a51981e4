import { describe, expect, test } from "vitest";
import { BENCHES } from "../../../src/tools/bench/benches.ts";
import { applyConditions, type Conditions, conditionsOf } from "../../../src/tools/bench/harness/conditions.ts";
import { routingsOf } from "../../../src/tools/bench/harness/routing.ts";
import { ownMachine } from "../../../src/tools/bench/own-machine.ts";
import { simulateCluster } from "../../../src/tools/testing/simulate-cluster.ts";

const LISTS = { drop: [0, 0.05], delayMs: [0, 10], diskMs: [0] };

test("the conditions are all combinations of the flags on the command line", () => {
  expect(conditionsOf(LISTS, new Set(["peers"]))).toEqual([{}]);
  expect(conditionsOf(LISTS, new Set(["disk-ms"]))).toEqual([{ diskMs: 0 }]);
  expect(conditionsOf(LISTS, new Set(["delay-ms", "drop"]))).toEqual([
    { drop: 0, delayMs: 0 },
    { drop: 0, delayMs: 10 },
    { drop: 0.05, delayMs: 0 },
    { drop: 0.05, delayMs: 10 },
  ]);
});

const NAMES = ["throughput", "latency", "reads", "failover"];

describe.each([...BENCHES.filter(({ name }) => NAMES.includes(name)), ownMachine])("$name", (bench) => {
  test("takes lists of peers and faults", () => {
    const flags = { peers: "3,5", drop: "0,0.05", "delay-ms": "0,1,10", "disk-ms": "0,0.5" };
    expect(Object.keys(bench.options)).toEqual(expect.arrayContaining(Object.keys(flags)));
    expect(() => bench.prepare(flags, true)).not.toThrow();
  });

  test.each([
    ...["0,1", "5", ""].map((text) => ["drop", text, "expected a probability from 0 to below 1, where 0.01 is 1 %"]),
    ["delay-ms", "0,0.5", "expected 0 or at least 1, since a timer cannot wait less than a millisecond"],
    ["disk-ms", "-1", "expected a number from 0 to 60000"],
  ])("refuses --%s %j", (flag, text, reason) => {
    expect(() => bench.prepare({ [flag]: text }, true)).toThrow(`--${flag}: ${reason}, got "${text}"`);
  });
});

describe("the route", () => {
  test("is the supervisor's with a fault of the links, and only then", () => {
    expect(routingsOf(["direct"], new Set(["drop"]))).toEqual(["supervisor"]);
    expect(routingsOf(["supervisor"], new Set(["delay-ms", "routing"]))).toEqual(["supervisor"]);
    expect(routingsOf(["direct"], new Set(["disk-ms"]))).toEqual(["direct"]);
  });

  test("cannot be direct with such a fault, except in a benchmark that has no faults", () => {
    const prepare = (name: string) => () =>
      BENCHES.find((bench) => bench.name === name)?.prepare({ drop: "0.1", routing: "direct,supervisor" }, true);
    expect(prepare("reads")).toThrow(
      `--routing: with --drop every row takes the supervisor's route: leave out --routing, got "direct,supervisor"`,
    );
    expect(prepare("sequential")).not.toThrow();
  });
});

describe("a command", () => {
  /** The virtual time that each of 50 consecutive commands takes, in ascending order. */
  async function timesUnder(conditions: Conditions): Promise<number[]> {
    await using cluster = await simulateCluster({ peers: 3, seed: 1 });
    await cluster.propose({ op: "put", key: "k", value: 0 });
    await applyConditions(cluster, conditions);
    const times: number[] = [];
    for (let value = 0; value < 50; value++) {
      const from = cluster.clock.now();
      await cluster.propose({ op: "put", key: "k", value });
      times.push(cluster.clock.now() - from);
    }
    return times.sort((a, b) => a - b);
  }

  test.each<[Conditions, number]>([
    [{ drop: 0, delayMs: 0, diskMs: 0 }, 0],
    [{ delayMs: 10 }, 20],
    [{ diskMs: 10 }, 10],
  ])("under %j takes about %i ms", async (conditions, ms) => {
    const median = (await timesUnder(conditions))[25];
    expect(median).toBeGreaterThanOrEqual(ms);
    expect(median).toBeLessThanOrEqual(ms + 2);
  });

  test("under loss sometimes waits for a message to be sent again", async () => {
    expect((await timesUnder({ drop: 0.3 })).at(-1)).toBeGreaterThan(20);
  });
});
