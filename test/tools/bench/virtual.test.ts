import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BaseEngine } from "../../../src/cluster/client/base-engine.ts";
import { BENCHES } from "../../../src/tools/bench/benches.ts";
import type { BenchResult } from "../../../src/tools/bench/harness/document.ts";
import { compiled } from "../../built/compiled.ts";
import { folder, LONG_MS, run } from "./run-benches.ts";

const BRIEFLY = { rate: "200", seconds: "0.5" };
const OPTIONS = { timeout: LONG_MS };

async function runVirtual(name: string, flags: Readonly<Record<string, string>>) {
  const benches = BENCHES.filter((bench) => bench.name === name);
  const { document, failed, printed } = await run(benches, { virtual: "true", ...flags });
  expect([failed, document.skipped]).toEqual([0, []]);
  return { ...document, printed };
}

function mediansOf(results: readonly BenchResult[], name = "p50 ms"): number[] {
  return results.map(({ figures }) => figures[name]?.median ?? Number.NaN);
}

function expectBetween(value: number, low: number, high: number): void {
  expect(value).toBeGreaterThan(low);
  expect(value).toBeLessThan(high);
}

test("a delay of the links raises the median latency by one round trip", OPTIONS, async () => {
  const { results } = await runVirtual("latency", { ...BRIEFLY, "delay-ms": "0,10" });
  expect(results).toMatchObject([0, 10].map((delayMs) => ({ series: "flotilla, virtual", parameters: { delayMs } })));
  const [near = 0, far = 0] = mediansOf(results);
  expectBetween(far - near, 19, 22);
});

test("a delay of the disks raises the median latency by at least one write", OPTIONS, async () => {
  const { results } = await runVirtual("latency", { ...BRIEFLY, rate: "20", "disk-ms": "0,5" });
  const [fast = 0, slow = 0] = mediansOf(results);
  expectBetween(slow - fast, 4.5, 11);
});

test.each([
  ["latency", { ...BRIEFLY, drop: "0.05", machine: "memory,durable" }],
  ["failover", { trials: "2", drop: "0.05", faults: "crash,pause,partition,transfer" }],
])("the seed, by default 1, determines the results of %s", OPTIONS, async (name, flags) => {
  const { results } = await runVirtual(name, flags);
  expect(mediansOf(results).every((ms) => ms > 0)).toBe(true);
  expect((await runVirtual(name, { ...flags, seed: "1" })).results).toEqual(results);
  expect(mediansOf((await runVirtual(name, { ...flags, seed: "2" })).results)).not.toEqual(mediansOf(results));
});

test("each run has the next seed", OPTIONS, async () => {
  const both = await runVirtual("latency", { ...BRIEFLY, runs: "2", seed: "7" });
  const second = await runVirtual("latency", { ...BRIEFLY, seed: "8" });
  expect(both.results[0]?.figures["p50 ms"]?.runs[1]).toBe(mediansOf(second.results)[0]);
});

test("the output says what it assumes, and has no rates, CPU figures or snapshots", OPTIONS, async () => {
  const { results, printed, command, warnings, machine } = await runVirtual("latency", BRIEFLY);
  expect(results.map(({ parameters }) => parameters)).toEqual([{ rate: 200, peers: 3, machine: "memory" }]);
  expect(Object.keys(results[0]?.figures ?? {}).filter((name) => !name.endsWith(" ms"))).toEqual(["failed"]);
  expect(printed).toMatch(/Time is virtual, and --seed 1 gives .* It assumes that a message takes/);
  expect(command).toContain("latency --quick --virtual --rate 200");
  expect([warnings, machine.busy]).toEqual([[], undefined]);
});

test("only a failover that the peers must detect takes an election timeout", OPTIONS, async () => {
  const { results } = await runVirtual("failover", { trials: "3", faults: "crash,transfer,pause,partition" });
  const times = mediansOf(results);
  for (const ms of times.slice(0, 2)) expectBetween(ms, 0, 50);
  for (const ms of times.slice(2)) expectBetween(ms, 100, 1_000);
  for (const [at, ms] of mediansOf(results, "elected p50 ms").entries()) expectBetween(ms, 0, times[at] ?? 0);
  expect(results.flatMap(({ incidents = [] }) => incidents)).toEqual([]);
});

test.each([
  ["latency", BRIEFLY],
  ["failover", { trials: "2", faults: "crash,transfer" }],
])("%s repeats its results with your own state machine", OPTIONS, async (name, sizes) => {
  const machine = join(folder(), "counter.mjs");
  writeFileSync(
    machine,
    `export default class Counter {
      sum = 0;
      apply(amount) { return (this.sum += amount); }
      query() { return this.sum; }
      snapshot() { return new TextEncoder().encode(String(this.sum)); }
      restore(chunks) { this.sum = Number(Buffer.concat([...chunks]).toString()); }
    }
    export const simulation = { command: (random) => Math.floor(random() * 10) };`,
  );
  const flags = { ...sizes, machine, fill: "20" };
  const { results } = await runVirtual(name, flags);
  expect(mediansOf(results).every((ms) => ms > 0)).toBe(true);
  expect((await runVirtual(name, flags)).results).toEqual(results);
});

test("a command for which the machine throws has a latency and a column, and is no incident", OPTIONS, async () => {
  const machine = compiled("test/fixtures/refusing-machine.ts");
  const commands = join(folder(), "commands.mjs");
  writeFileSync(commands, "export const command = (random, count) => (count % 2 ? 1 : -1);");
  const [result] = (await runVirtual("latency", { ...BRIEFLY, machine, commands, fill: "20" })).results;
  expect(result).toMatchObject({
    distribution: { count: 100 },
    figures: { threw: { median: 50 }, failed: { median: 0 } },
  });
  expect(result?.incidents).toBeUndefined();
});

test.each([
  ["latency", { ...BRIEFLY, drop: "0,0.999" }],
  ["latency", { ...BRIEFLY, "delay-ms": "0,1000" }],
  ["failover", { trials: "1", faults: "crash", drop: "0,0.999" }],
])("%s %j ends the row that has no leader, and says so", OPTIONS, async (name, flags) => {
  const benches = BENCHES.filter((bench) => bench.name === name);
  const { document, failed } = await run(benches, { virtual: "true", ...flags });
  expect([failed, document.results.length]).toEqual([1, 1]);
  expect(document.skipped).toEqual([{ bench: name, reason: expect.stringContaining("no leader for 3 s") }]);
});

test("an interruption ends the calls that wait for a leader", OPTIONS, async () => {
  const controller = new AbortController();
  const { propose } = BaseEngine.prototype;
  const errors = new Set<string>();
  let made = 0;
  const spy = vi.spyOn(BaseEngine.prototype, "propose").mockImplementation(function (this: BaseEngine, ...args) {
    if (++made === 20) controller.abort();
    const result = propose.apply(this, args);
    result.catch(({ code }) => errors.add(code));
    return result;
  });
  onTestFinished(() => spy.mockRestore());
  const benches = BENCHES.filter(({ name }) => name === "latency");
  const { document } = await run(benches, { virtual: "true", ...BRIEFLY, drop: "0.999" }, controller.signal);
  expect(document.skipped).toEqual([{ bench: "latency", reason: "ended early" }]);
  expect([...errors]).toEqual(["ERR_ABORTED"]);
});

test.each([
  ["durability", "process"],
  ["state-mb", "1"],
  ["routing", "supervisor"],
])("--%s is refused, since it would have no effect", async (flag, value) => {
  const message = `latency: --${flag} ${value} has no effect in virtual time`;
  await expect(runVirtual("latency", { [flag]: value })).rejects.toThrow(message);
});
