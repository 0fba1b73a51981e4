import { fileURLToPath } from "node:url";
import { expect, it, vi } from "vitest";
import { simulateSeeds } from "../../../../src/cli/simulate/command.ts";
import { durableKeyValueMap } from "../../../../src/cluster/kv/map/durable-key-value.ts";
import type { Variant } from "../catalogue/fixtures/machines.ts";
import { reportOf } from "../fixtures/report-of.ts";

const TOKENS = new URL("./fixtures/tokens.ts", import.meta.url);
const CATALOGUE = new URL("../catalogue/fixtures/machines.ts", import.meta.url);
const SHORT = { seeds: [1, 2], forMs: 1_500, threads: 0 } as const;

const variantOf = (variant: Variant) => ({ module: CATALOGUE, options: { variant } });

it("the seeds of a workload that uses its earlier results repeat, and a correct machine fits its model", async () => {
  expect((await reportOf({ ...SHORT, machine: TOKENS })).failures).toEqual([]);
});

it("the model finds a bug that only earlier results lead to, and the shrunk failure repeats", async () => {
  const options = { ...SHORT, machine: { module: TOKENS, options: { limit: 2 } } };
  const [failure] = (await reportOf(options)).failures;
  expect(failure?.result.violation).toMatchObject({
    check: "linearizability",
    message: expect.stringMatching(
      /^the command \{ op: 'return'.* returned 2, which the model does not allow in its state 2$/,
    ),
  });
  const { seed = 0, reduction } = failure ?? {};
  expect((await reportOf({ ...options, seeds: [seed, seed], reduction })).failures[0]?.result).toEqual(failure?.result);
});

it.each([
  ["modle: { init() {}, step() {} }", "simulation.modle: no such member: did you mean model?"],
  ["model: () => 1", "simulation.model: expected an object with init() and step(state, input, output)"],
  ["model: { init: 0, step() {} }", "simulation.model.init: expected a function, got 0"],
  ["model: { init() {}, step() {}, partiton() {} }", "model.partiton: no such member: did you mean partition?"],
  ["qeury() {}", "simulation.qeury: no such member: did you mean query?"],
  ["query: 'total'", "simulation.query: expected a function, got 'total'"],
])("a simulation with %s is refused", async (member, message) => {
  const source = `export default class { apply() {} query() {} snapshot() {} restore() {} }
    export const simulation = { command: () => 1, mode: "of its own", ${member} };`;
  await expect(
    reportOf({ ...SHORT, machine: `data:text/javascript,${encodeURIComponent(source)}` }),
  ).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining(message),
  });
});

it("an object's methods may have the names of a model's", async () => {
  const source = `export default class Walk { at = 0; init() { this.at = 0; } step() { this.at++; } }
    export const simulation = { calls: { init: () => [], step: () => [] }, limits: { step: 1 } };`;
  const machine = `data:text/javascript,${encodeURIComponent(source)}`;
  expect(await reportOf({ ...SHORT, seeds: [1, 1], machine })).toMatchObject({ seeds: 1, failures: [] });
});

it.each([
  ["an absolute path", fileURLToPath(TOKENS)],
  ["a relative path with options", { module: "test/tools/testing/simulator/fixtures/tokens.ts", options: {} }],
  ["the durable key-value map", durableKeyValueMap],
])("the machine may be %s", async (_, machine) => {
  expect(await reportOf({ ...SHORT, seeds: [1, 1], machine })).toMatchObject({ seeds: 1, failures: [] });
});

it("compareResults: false accepts results that differ, but not states", async () => {
  const options = { ...SHORT, compareResults: false, shrink: false };
  expect((await reportOf({ ...options, machine: variantOf("a result from process.hrtime") })).failures).toEqual([]);
  const machine = variantOf("durable: a stored value from node:crypto");
  const [failure] = (await reportOf({ ...options, machine })).failures;
  expect(failure?.result.violation?.message).toContain("They first differ in .salt.value");
  expect(failure?.replay).toContain("--no-compare-results");
});

it("the command line prints what differs first, and then the last commands and a short trace", async () => {
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  try {
    const machine = "test/tools/testing/simulator/fixtures/tickets.ts";
    const args = `--no-solo --for 10s --threads 0 --trace 5 --machine ${machine}`;
    expect(await simulateSeeds(args.split(" "))).toBe(1);
    const [what = "", , commands = "", trace = ""] = write.mock.calls.join("").split("\n\n");
    expect(what).toMatch(
      /^seed \d+: equal \w+, .*\n {2}the (command|query) .*:\n.* returned .*\n.* returned .*\n {2}The cause is the snapshot/,
    );
    expect(commands).toMatch(/^the last commands:(\n.* command .* → .*){5}$/);
    expect(trace.split("\n").filter((line) => /^\d+\.\d{4} /.test(line))).toHaveLength(5);
  } finally {
    write.mockRestore();
  }
});
