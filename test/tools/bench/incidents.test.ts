import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { BenchDocument } from "../../../src/tools/bench/harness/document.ts";
import { type Sample, summarize } from "../../../src/tools/bench/harness/figures.ts";
import { watchIncidents } from "../../../src/tools/bench/harness/incidents.ts";
import { Latencies } from "../../../src/tools/bench/harness/latencies.ts";
import { describeMachine } from "../../../src/tools/bench/harness/machine.ts";
import { drawCharts } from "../../../src/tools/bench/report/charts.ts";
import { drawReport } from "../../../src/tools/bench/report/page.ts";
import { resultTables } from "../../../src/tools/bench/report/table.ts";

test("only events that the benchmark did not cause are incidents, and each is reported once", async () => {
  const supervisor = {
    leader: async () => ({ status: async () => ({ currentTerm: 1 }) }),
    async *events() {
      await setImmediate();
      yield* [1, 2, 3].map((term) => ({ type: "leader", peer: `p${term}`, term }));
      yield { type: "crash", peer: "p1", requested: true };
      yield { type: "crash", peer: "p2", requested: false, error: new Error("exit") };
      yield { type: "up", peer: "p2" };
      yield* ["p1", "p2"].map((peer) => ({ type: "snapshot-failed", peer, error: new Error("not bytes") }));
    },
  };
  const incidents = await watchIncidents(supervisor as unknown as Supervisor);
  incidents.isElectionPlanned = true;
  await setImmediate();
  expect(incidents.take()).toEqual([
    { kind: "election", count: 1, detail: expect.stringContaining("p3") },
    { kind: "crash", count: 1, detail: "p2: exit" },
    { kind: "failed snapshot", count: 2, detail: "p1: not bytes" },
  ]);
  expect(incidents.take()).toEqual([]);
});

test("incidents stand in their rows, on the terminal and in the report", () => {
  const spoiled = (kind: string, rate: number) => ({
    figures: { rate, MB: 100 },
    incidents: [{ kind, count: 1, detail: "<why>" }],
  });
  const rows: Sample[][] = [
    [{ figures: { rate: 100, MB: 100 } }],
    [spoiled("crash", 100), spoiled("crash", 100)],
    [spoiled("overloaded", Number.NaN)],
  ];
  const results = rows.map((samples, n) => ({ bench: "b", series: "s", parameters: { n }, ...summarize(samples) }));
  expect(resultTables(results).split("\n")).toEqual([
    "   n   incidents  rate   spread   MB",
    "s  0               100           100",
    "s  1    crash ×2   100  100–100  100",
    "s  2  overloaded                 100",
  ]);
  expect(resultTables(results.toReversed()).split("\n")[0]).toBe("   n   incidents  rate   spread   MB");
  const machine = describeMachine(".");
  const document: BenchDocument = { format: 1, at: "", command: "", machine, results, skipped: [] };
  expect(drawReport(document)).toMatch(/runs were spoiled.*<td>2<.td><td>overloaded<.td>.*crash: &\S+why/s);
});

test("the legend of each chart names the incidents of its lines", () => {
  const latencies = new Latencies();
  for (const ms of [1, 2, 3]) latencies.record(ms);
  const incidents = [{ kind: "crash", count: 1, detail: "" }];
  const summary = summarize([{ figures: { "commits/s": 100, "p50 ms": 2 }, latencies, incidents }]);
  const parameters = { calls: "commands", outstanding: 1 };
  const charts = drawCharts([{ bench: "machine", series: "s", parameters, ...summary }]);
  expect(charts.map(({ svg }) => svg.includes("(crash)</text>"))).toEqual([true, true, true]);
});
