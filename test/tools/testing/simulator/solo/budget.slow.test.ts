import { expect, it } from "vitest";
import { reportOf } from "../../fixtures/report-of.ts";
import { moduleOf, SOLO } from "./module.ts";

/** How many commands the run of 10,000 makes. */
async function commandsOf(machine: string, seed: number): Promise<number> {
  const { commands, failures } = await reportOf({ ...SOLO, machine, seeds: [seed, seed], reduction: { solo: 10_000 } });
  expect(failures).toEqual([]);
  return commands.succeeded;
}

const SCAN = "command: (random, count, earlier) => earlier.filter(({ result }) => result % 2).length";
const MAP = "command: (random, count, earlier) => structuredClone(earlier.map(({ command }) => command)).length";

it.each([
  ["a workload that scans earlier", { workload: SCAN }, 2_000],
  ["a workload that copies earlier", { workload: MAP }, 2_000],
  ["large commands", { workload: "command: () => 'c'.repeat(100_000)" }, 250],
  ["large results", { apply: "return 'r'.repeat(100_000)" }, 250],
  ["a large state", { state: "'s'.repeat(1_000_000)", apply: "return 0" }, 1_500],
  ["a growing state", { state: "[]", apply: "this.state = [...this.state, 'i'.repeat(100)]" }, 3_500],
])("a long run ends early with %s, and at the same command each time", async (_, parts, most) => {
  const machine = moduleOf(parts);
  for (const seed of [1, 2]) {
    const commands = await commandsOf(machine, seed);
    expect(commands).toBeGreaterThanOrEqual(30);
    expect(commands).toBeLessThan(most);
    expect(await commandsOf(machine, seed)).toBe(commands);
  }
});

it("the report has the length of the longest run, which a longer forMs raises", async () => {
  const longest = async (forMs: number) => {
    // This seed has a run of 10,000 commands with either duration.
    const options = { ...SOLO, machine: moduleOf({ workload: SCAN }), seeds: [84, 84], forMs } as const;
    return (await reportOf(options)).longestSoloRun ?? 0;
  };
  const usual = await longest(60_000);
  expect(usual).toBeGreaterThan(1_000);
  expect(usual).toBeLessThan(2_000);
  expect(await longest(240_000)).toBeGreaterThan(1.9 * usual);
});

it("a cheap run has all its commands, even if its workload reads the last of earlier", async () => {
  const workload = "command: (random, count, earlier) => earlier.slice(-30).map(({ result }) => result)";
  expect(await commandsOf(moduleOf({ workload }), 1)).toBe(10_000);
});

it("the items of earlier can be copied and changed", async () => {
  const workload = `command(random, count, earlier) {
    const last = earlier.at(-1);
    if (last === undefined) return 0;
    last.result = -1;
    const copies = [structuredClone(last), { ...last }, JSON.parse(JSON.stringify(last))];
    if (!copies.every(({ command, result }) => command === 0 && result === -1)) throw new Error("a copy differs");
    return 0;
  }`;
  expect((await reportOf({ ...SOLO, machine: moduleOf({ workload }), seeds: [1, 1] })).failures).toEqual([]);
});

it("reports the progress of solo runs before any cluster has ended", async () => {
  const events: string[] = [];
  const onSoloProgress = (finished: number) => events.push(`solo ${finished}`);
  const onResult = (_: unknown, finished: number) => events.push(`cluster ${finished}`);
  await reportOf({ machine: moduleOf({}), threads: 0, seeds: [1, 2], forMs: 500, onSoloProgress, onResult });
  expect(events).toEqual(["solo 1", "solo 2", "cluster 1", "cluster 2"]);
});
