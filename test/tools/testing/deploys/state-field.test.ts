import { describe, expect, test } from "vitest";
import Counter from "../../../../examples/counter-machine.ts";
import NextCounter from "../../../../examples/counter-v2.ts";
import { factoryOf } from "../../../../src/machine/loading/load.ts";
import type { ApplyContext } from "../../../../src/machine/state-machine.ts";
import { SoloRun } from "../../../../src/tools/testing/simulator/solo/play.ts";
import { reportOf } from "../fixtures/report-of.ts";

const SHORT = { seeds: [1, 1], forMs: 1_000, solo: true, threads: 0, shrink: false } as const;

/** @param added what a command adds to the total. */
function wallet(members: string, added: string): string {
  const source = `export default class {
    ${members}
    apply({ cents }, { version }) { return (this.state.total += ${added}); }
  }
  export const simulation = { command: () => ({ cents: 25 }) };`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

async function failuresOf(members: string, added: string) {
  const from = wallet("version = 1; state = { total: 0 };", "cents");
  const machine = wallet(`version = 2; ${members}`, added);
  const { failures } = await reportOf({ ...SHORT, machine, from });
  return failures.map(({ result }) => result.violation?.check);
}

const SCALES = "state = { total: 0 }; migrate() { this.state.total *= 100; }";

describe.each([
  ["a fee that old commands pay too", "state = { total: 0 };", "cents - 1"],
  ["a migration to a unit that old commands lack", SCALES, "cents"],
  ["a new key that a replay counts in", "state = { total: 0, count: 0 };", "(this.state.count++, cents)"],
  ["a migration that a replay lacks", "state = { total: 0 }; migrate() { this.state.since = 2; }", "cents"],
  ["another initial value", "state = { total: 100 };", "cents"],
])("%s", (_name, members, added) => {
  test("is found with appliesSince", async () => {
    expect(await failuresOf(`appliesSince = 1; ${members}`, added)).toEqual(["equal state after a deploy"]);
  });

  test("is no failure without it", async () => {
    expect(await failuresOf(members, added)).toEqual([]);
  });
});

test("a renamed key is refused, as at a real start", async () => {
  expect(await failuresOf("state = { sum: 0 };", "cents")).toEqual(["the deploy starts"]);
});

test.each([
  ["a fee for new commands", "state = { total: 0 };", "version < 2 ? cents : cents - 1"],
  ["a migration whose unit old commands get too", SCALES, "version < 2 ? cents * 100 : cents"],
  ["a new key for new commands", "state = { total: 0, count: 0 };", "(this.state.count += version - 1, cents)"],
])("%s is no failure with appliesSince", async (_name, members, added) => {
  expect(await failuresOf(`appliesSince = 1; ${members}`, added)).toEqual([]);
});

test("a migration that renames a key passes, with a replay that writes the new one", async () => {
  class Replaying extends NextCounter {
    readonly appliesSince = 1;
    override apply(command: { add: number }, context?: ApplyContext) {
      const sum = super.apply(command);
      if (context?.version === 1) this.state.additions--;
      return sum;
    }
  }
  const workload = { command: () => ({ add: 5 }) };
  const old = { createMachine: await factoryOf(Counter, "the counter", undefined, []), workload };
  const next = { createMachine: await factoryOf(Replaying, "the next counter", undefined, []), workload };
  const { result } = new SoloRun({ old, next }, { seed: 1, length: 30, forMs: 1_000 }).play();
  expect(result).toMatchObject({ violation: undefined, deploys: { replayedByNew: 1 } });
});

test("a deploy that adds a key to a state with many cycles ends", async () => {
  const linked = `constructor() {
    this.state.nodes = Array.from({ length: 20 }, () => ({}));
    for (const node of this.state.nodes) node.links = [...this.state.nodes];
  }`;
  const from = wallet(`version = 1; state = { total: 0 }; ${linked}`, "cents");
  const machine = wallet(
    `version = 2; appliesSince = 1; state = { count: 0, total: 0 }; ${linked}`,
    "(this.state.count += version - 1, cents)",
  );
  expect((await reportOf({ ...SHORT, machine, from })).failures).toEqual([]);
});
