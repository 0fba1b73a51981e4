import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { simulateSeeds } from "../../../../src/cli/simulate/command.ts";
import { shellWord } from "../../../../src/cluster/directory/etcd-directory.ts";
import { drawFailure, type SimulateOptions, simulate } from "../../../../src/tools/testing/index.ts";
import { reportOf } from "../fixtures/report-of.ts";
import { moduleOf, SOLO } from "./solo/module.ts";

const urlOf = (source: string) => `data:text/javascript,${encodeURIComponent(source)}`;

const COUNTER = "export default class { state = { n: 0 }; apply(by) { return (this.state.n += by); } }";
const MEMBERS = "command: () => 1, invariant: ({ state }) => state.n < 3";
const WORKLOAD = `export const simulation = { ${MEMBERS} };`;
const machine = urlOf(COUNTER);
const SHORT = { seeds: [1, 1], forMs: 1_000, threads: 0 } as const;

test.each([
  WORKLOAD,
  `export default { ${MEMBERS} };`,
  `export default { simulation: { ${MEMBERS} } };`,
  "export const command = () => 1; export const invariant = ({ state }) => state.n < 3;",
])("the module `%s` is a workload", async (source) => {
  const { failures } = await reportOf({ ...SHORT, machine, commands: urlOf(source) });
  expect(failures[0]?.result.violation?.check).toBe("invariant");
});

test("it replaces the machine's own, and its top sees the same time and random numbers in each load", async () => {
  const messageOf = async (load: number) => {
    const commands = urlOf(`const drawn = [Date.now(), Math.random()].join(); // load ${load}
      export const simulation = { command: () => 1, invariant: () => drawn };`);
    const { failures } = await reportOf({ ...SOLO, ...SHORT, machine: moduleOf({}), commands });
    return failures[0]?.result.violation?.message;
  };
  const first = await messageOf(1);
  expect(first).toMatch(/\d,0\.\d/);
  expect(await messageOf(2)).toBe(first);
});

test("objects have one too", async () => {
  const classes = urlOf("export default { Tally: class Tally { n = 0; add() { this.n++; } } };");
  const commands = urlOf(`export const calls = { "Tally.add": () => ["a"] };
    export function check({ Tally }) { throw new Error("checked " + [...Tally.keys()]); }`);
  const { failures } = await reportOf({ ...SHORT, machine: classes, commands, shrink: false });
  expect(failures[0]?.result.violation?.message).toContain("checked a");
});

test("a command whose error has several lines and control characters takes one line of a failure", async () => {
  const source = String.raw`export default class { state = 0; apply() { throw new Error("[\n  1,\r\n  \x1b[2J\n]"); } }`;
  const commands = urlOf("export const command = () => 1; export const invariant = () => false;");
  const [failure] = (await reportOf({ ...SHORT, solo: false, shrink: false, machine: urlOf(source), commands }))
    .failures;
  const line = expect.stringContaining(String.raw`1 threw Error: [ 1, \x1B[2J ]`);
  expect(failure?.commands).toEqual([line]);
  expect(failure?.trace).toContainEqual(line);
});

test("each release of a deploy has its own", async () => {
  const fromCommands = urlOf("export const command = () => -1;");
  const commands = urlOf("export const command = () => 1; export const invariant = ({ state }) => state.n >= 0;");
  const { failures } = await reportOf({ ...SOLO, ...SHORT, machine, commands, from: machine, fromCommands });
  expect(failures[0]?.trace.join("\n")).toMatch(/command -1 .*deploy/s);
  expect(failures[0]?.replay).toContain(`--commands ${shellWord(commands)} --from-commands ${shellWord(fromCommands)}`);
});

test.each<[string | RegExp, SimulateOptions]>([
  ["commands: expected none, since machine is not given", { commands: "a.js" }],
  ["fromCommands: expected none, since from is not given", { machine, fromCommands: "a.js" }],
  ["commands: expected the path or file: URL of a module", { machine, commands: { command: () => 1 } as never }],
  ["name that with commands (--commands)", { machine }],
  ["fromCommands (--from-commands)", { machine, commands: urlOf(WORKLOAD), from: machine }],
  [/export%20const%20other.*got undefined$/, { machine, commands: urlOf("export const other = 1;") }],
  [/^the workload's module cannot be loaded: .*broken$/, { machine, commands: urlOf("throw new Error('broken');") }],
  ["workload.qeury: no such member", { machine, commands: urlOf("export const command = () => 1, qeury = () => 1;") }],
])("refuses with %s", async (message, options) => {
  await expect(simulate({ ...SHORT, ...options })).rejects.toThrow(message);
});

test.each([true, false])("whatever tells how to repeat a failure names it, with solo %s", async (solo) => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-commands-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [counter, commands, page] = [join(folder, "counter.mjs"), join(folder, "calls.mjs"), join(folder, "a.html")];
  await Promise.all([writeFile(counter, COUNTER), writeFile(commands, WORKLOAD)]);
  const flag = `--commands ${shellWord(relative("", commands))}`;
  const options = { ...SHORT, solo, machine: counter, commands };
  const error = await simulate(options).catch((thrown) => thrown);
  expect(error.message).toContain(flag);
  expect(await drawFailure(error.report.failures[0], options)).toContain(JSON.stringify(flag).slice(1, -1));

  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const args = ["--seeds", "1", "--for", "1s", "--threads", "0", solo ? "--solo" : "--no-solo", "--page", page];
  expect(await simulateSeeds([...args, "--machine", counter, "--commands", commands])).toBe(1);
  const printed = /^ {2}flotilla simulate (.*)$/m.exec(write.mock.calls.join(""))?.[1] ?? "";
  expect(await readFile(page, "utf8")).toContain(JSON.stringify(printed).slice(1, -1));
  expect(await simulateSeeds([...printed.split(" "), "--threads", "0"])).toBe(1);
});
