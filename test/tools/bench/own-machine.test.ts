import { expect, test, vi } from "vitest";
import { compiled } from "../../built/compiled.ts";
import { bench } from "./run-command.ts";

vi.setConfig({ testTimeout: 120_000 });

const MACHINE = compiled("test/fixtures/refusing-machine.ts");

test("commands and queries are measured, and those that the machine refuses have a column", () => {
  const module =
    "export const command = (random, count) => (count % 2 ? 1 : -1); export const query = (random) => random();";
  const { status, output, results } = bench(["--machine", MACHINE], module);
  expect(status, output).toBe(0);
  expect(results.map(({ parameters }) => parameters["calls"])).toEqual(["commands", "queries"]);
  const [commands, queries] = results;
  expect(commands?.figures["commits/s"]?.median).toBeGreaterThan(0);
  expect(commands?.figures["threw"]?.median).toBeGreaterThan(0);
  expect(commands?.figures["failed"]?.median).toBe(0);
  expect(commands?.notes?.join()).toContain("-1 is negative");
  expect(queries?.figures["reads/s"]?.median).toBeGreaterThan(0);
  expect(queries?.figures["failed"]?.median).toBe(0);
});

test("a workload whose commands all throw is measured, with the first error as a note", () => {
  const { status, output, results } = bench(["--machine", MACHINE], "export default { command: () => -1 };");
  expect(status, output).toBe(0);
  expect(results[0]?.figures["threw"]?.median).toBe(results[0]?.distribution?.count);
  expect(output).toContain("-1 is negative");
});

test("without --commands the machine's simulation is the workload", () => {
  const { status, output, results } = bench(["--machine", MACHINE]);
  expect(status, output).toBe(0);
  expect(results).toMatchObject([{ bench: "machine", figures: { failed: { median: 0 } } }]);
});

test.each([
  [
    "export function command() { throw new Error('no ids'); }",
    1,
    /command\(random, count\) threw Error: no ids\n.*commands.mjs/,
  ],
  ["export const command = () => () => {};", 1, /returned what cannot be sent/],
  ["export const command = async () => 1;", 1, /must be synchronous/],
  ["export const commands = [];", 2, /--commands: .* makes no commands/],
  ["throw new Error('broken');", 2, /--commands: the workload's module cannot be loaded: .*broken/],
])("the module `%s` gives an error and no result", (module, status, message) => {
  expect(bench(["--machine", MACHINE], module)).toEqual({
    status,
    output: expect.stringMatching(message),
    results: [],
  });
});

test.each([
  [["--machine", "./absent.js"], /--machine: expected the file of a module, got ".\/absent.js"/],
  [["--machine", "./commands.mjs"], /--machine: .* has no default export that is a class/],
  [["--machine", MACHINE, "--machine-options=-1"], /--machine: .* cannot be constructed: -1 is negative/],
  [[], /--machine is missing/],
])("%j is wrong usage", (args, message) => {
  const expected = { status: 2, output: expect.stringMatching(message), results: [] };
  expect(bench(args, "export const command = () => 1;")).toEqual(expected);
});

test("--machine with the name of a built-in map still belongs to the other benchmarks", () => {
  expect(bench(["--machine", "durable"]).output).toMatch(/--fill is not an option of throughput, limit/);
});
