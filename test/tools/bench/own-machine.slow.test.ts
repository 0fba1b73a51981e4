import { expect, test } from "vitest";
import { bench } from "./run-command.ts";

/** A machine and its workload in one module. */
const moduleOf = ({ apply = "", snapshot = 'Buffer.from("-")', command = "" }) => `
  export default class { apply() { ${apply} } query() {} snapshot() { return ${snapshot}; } restore(chunks) { Array.from(chunks); } }
  export function command(random, count) { ${command}; return 1; }`;
const run = (line: string, module: string) => bench(line.split(" "), module, ["--quick", "--machine", "commands.mjs"]);
const FAILED_SNAPSHOT = expect.objectContaining({
  kind: "failed snapshot",
  detail: expect.stringContaining("not bytes"),
});

test("latency measures a module, and says in which row its snapshots failed", () => {
  const line = "latency --peers 1 --rate 50 --fill 1 --seconds 0.2 --warm-up 0 --durability process";
  const { status, output, results } = run(line, moduleOf({ snapshot: '"text"' }));
  expect(status, output).toBe(0);
  expect(results.map(({ parameters }) => parameters["machine"])).toEqual(["commands.mjs", "commands.mjs"]);
  expect(results[0]?.incidents ?? []).not.toContainEqual(FAILED_SNAPSHOT);
  expect(results[1]?.incidents).toContainEqual(FAILED_SNAPSHOT);
});

test("failover measures a module, even one that refuses every command", () => {
  const module = moduleOf({ apply: 'throw new Error("no");', snapshot: '"text"' });
  const { status, output, results } = run("failover --faults crash --trials 1 --fill 1", module);
  expect(status, output).toBe(0);
  expect(results[0]?.distribution?.count).toBe(1);
  expect(results[0]?.incidents).toContainEqual(FAILED_SNAPSHOT);
  const kinds = results[0]?.incidents?.map(({ kind }) => kind);
  expect(kinds?.filter((kind) => kind !== "election")).toEqual(["failed snapshot"]);
  expect(results[0]?.figures["threw"]?.median).toBe(1);
});

test("reads measures the queries of a module, alone and beside its commands", () => {
  const line =
    "reads --ways local,mixed --peers 1 --outstanding 2 --fill 1 --seconds 0.2 --warm-up 0 --durability process";
  const module = `${moduleOf({ apply: 'throw new Error("no");' })} export const query = () => 1;`;
  const { status, output, results } = run(line, module);
  expect(status, output).toBe(0);
  const [local, mixed] = results;
  expect(local?.parameters).toMatchObject({ way: "local", machine: "commands.mjs", fill: 1 });
  expect(local?.figures["reads/s"]?.median).toBeGreaterThan(0);
  expect(local?.figures["threw"]).toBeUndefined();
  expect(mixed?.figures["threw"]?.median).toBeGreaterThan(0);
  expect(mixed?.figures["query p50 ms"]?.samples).toBeLessThan(mixed?.distribution?.count ?? 0);
});

test("each row has its own process, so that it inherits no memory, and one that fails spares the next", () => {
  const command = 'console.log("pid", process.pid); throw new Error("no")';
  const { status, output } = run("--peers 1 --outstanding 1,2", moduleOf({ command }));
  expect(status).toBe(1);
  expect(new Set(output.match(/^pid .*/gm)).size).toBe(2);
});

test.each([
  ["latency --machine durabel", 'expected some of memory, durable, or the file of a module, got "durabel"'],
  ["latency --state-mb 1", "--state-mb is for the built-in maps"],
  ["reads --bytes 1", "--bytes is for the built-in maps"],
  ["reads", "commands.mjs makes no queries"],
  ["failover --machine durable", "--commands is not an option of failover here: it needs a module"],
])("%s is wrong usage", (line, message) => {
  expect(run(line, moduleOf({}))).toMatchObject({ status: 2, output: expect.stringContaining(message) });
});
