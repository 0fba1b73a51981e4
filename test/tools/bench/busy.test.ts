import { beforeEach, expect, test, vi } from "vitest";
import { performance } from "../../../src/timers.ts";
import { defineBench } from "../../../src/tools/bench/harness/bench.ts";
import { measureBusy } from "../../../src/tools/bench/harness/busy.ts";
import { Latencies } from "../../../src/tools/bench/harness/latencies.ts";
import { runBenches } from "../../../src/tools/bench/harness/run.ts";
import { drawReport } from "../../../src/tools/bench/report/page.ts";

/** An imitated system, whose time passes only while the measurement sleeps. Each use is in cores. */
const system = vi.hoisted(() => {
  const idle = () => ({ cores: [0, 0], own: 0, load: 0, allowed: "", quota: "max", container: 0 });
  return { idle, now: idle(), ms: 1_000 };
});

vi.mock("node:timers/promises", async (original) => ({
  ...(await original<object>()),
  setTimeout: async (ms: number) => {
    system.ms += ms;
  },
}));
vi.mock("node:os", async (original) => ({
  ...(await original<object>()),
  loadavg: () => [system.now.load],
  cpus: () => system.now.cores.map((use) => ({ model: "A", times: { user: use * system.ms, nice: 0, sys: 1 } })),
}));
vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  const files = (): Record<string, string> => ({
    "/proc/self/status": system.now.allowed && `Cpus_allowed_list:\t${system.now.allowed}\n`,
    "/sys/fs/cgroup/cpu.max": `${system.now.quota} 100000\n`,
    "/sys/fs/cgroup/cpu.stat": `usage_usec ${system.now.container * system.ms * 1e3}\n`,
  });
  return { ...fs, readFileSync: (file: string) => files()[file] ?? fs.readFileSync(file, "utf8") };
});

beforeEach(() => {
  system.now = system.idle();
  vi.spyOn(performance, "now").mockImplementation(() => system.ms);
  vi.spyOn(process, "cpuUsage").mockImplementation((before) => ({
    user: system.now.own * system.ms * 1e3 - (before?.user ?? 0),
    system: 0,
  }));
});

test.each([
  ["one of two cores", { cores: [1, 0] }, 0.5],
  ["this process alone", { cores: [1, 0], own: 1 }, 0],
  ["cores that this process cannot use", { cores: [0, 1, 0, 0], allowed: "0,2-3" }, 0],
  ["the only core that it can use", { cores: [0, 1, 0, 0], allowed: "1" }, 1],
  ["a container's quota", { cores: [1, 0, 0, 0, 0], quota: "100000", container: 1 }, 1],
  ["a system that lists no cores", { cores: [] }, undefined],
])("the share of other work, with %s", async (_, now, share) => {
  Object.assign(system.now, now);
  expect(await measureBusy()).toBe(share);
});

/** Runs a benchmark of 19 samples, while the system changes from one state to another. */
async function run(before: object, after: object = {}) {
  Object.assign(system.now, before);
  const bench = defineBench({
    name: "few",
    summary: "19 samples",
    options: {},
    async run({ report }) {
      const latencies = new Latencies();
      for (let ms = 1; ms <= 19; ms++) latencies.record(ms);
      report({ parameters: {} }, [{ figures: latencies.percentiles(50, 99.9), latencies }]);
      Object.assign(system.now, after);
    },
  });
  const print = vi.fn();
  const { signal } = new AbortController();
  const plan = { benches: [bench], quick: true, flags: {}, directory: undefined, signal, print, progress() {} };
  const { document } = await runBenches(plan);
  return { document, printed: print.mock.calls.join("") };
}

test.each([
  ["busy at the start, without a load average", { cores: [1, 1] }, { cores: [0, 0] }, true],
  ["busy at the end", {}, { cores: [1, 0] }, true],
  ["idle, with the load average of an earlier benchmark", { load: 9 }, {}, false],
  ["known only by its high load average", { cores: [], load: 9 }, {}, true],
])("the terminal, the JSON and the report agree on a machine that is %s", async (_, before, after, isBusy) => {
  const { document, printed } = await run(before, after);
  for (const text of [printed, String(document.warnings), drawReport(document)]) {
    expect(text.includes("The machine was busy")).toBe(isBusy);
  }
});

test("the terminal tells of a single run, and leaves a percentile with too few samples to the JSON", async () => {
  const { document, printed } = await run({});
  expect(printed).toContain("from a single run");
  expect(printed).toContain("p50 ms");
  expect(printed).not.toContain("p99.9 ms");
  expect(document.results[0]?.figures["p99.9 ms"]).toMatchObject({ samples: 19 });
});
