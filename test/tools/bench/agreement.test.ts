// Reads a report as its reader would: the values off the axes of each chart, and then the cells of the tables.
import { expect, test } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { BENCHES } from "../../../src/tools/bench/benches.ts";
import { rowUnder } from "../../../src/tools/bench/harness/conditions.ts";
import type { BenchResult } from "../../../src/tools/bench/harness/document.ts";
import { summarize } from "../../../src/tools/bench/harness/figures.ts";
import { Latencies } from "../../../src/tools/bench/harness/latencies.ts";
import { describeMachine } from "../../../src/tools/bench/harness/machine.ts";
import { combinations } from "../../../src/tools/bench/harness/options.ts";
import { drawReport } from "../../../src/tools/bench/report/page.ts";
import { LONG_MS, run } from "./run-benches.ts";

type Lists = Record<string, (string | number)[]>;

const MACHINE = describeMachine(".");
const PERCENTILES = { "50.000 %": "p50 ms", "90.000 %": "p90 ms", "99.000 %": "p99 ms", "the slowest": "max ms" };

/** Five runs for each row. One has a long tail, which pooling would make that of the row. */
function rowsOf(bench: string, lists: Lists, names: readonly string[] = []): BenchResult[] {
  const random = seededRandom(1);
  return combinations(lists).map((parameters) => {
    const samples = [1, 1, 30, 1, 1].map((tail) => {
      const latencies = new Latencies();
      for (let at = 0; at < 200; at++) latencies.record((1 + 3 * random()) * (at < 20 ? tail : 1));
      const own = Object.fromEntries(names.map((name) => [name, 10 + 900 * random()]));
      return { figures: { ...own, ...latencies.percentiles(50, 90, 99, 100) }, latencies };
    });
    return { bench, series: "flotilla", parameters, ...summarize(samples) };
  });
}

function pageOf(results: readonly BenchResult[], command = "flotilla bench"): string {
  return drawReport({ format: 1, at: "", command, machine: MACHINE, results, skipped: [], warnings: [] });
}

const all = (text: string, pattern: RegExp) =>
  Array.from(text.matchAll(pattern), (match) => match.slice(1).map(String));
const numberIn = (text = "") => Number.parseFloat(text.replaceAll(",", "")) * (text.endsWith("k") ? 1e3 : 1);

/** The medians in a column of the tables. */
function column(page: string, heading: string): number[] {
  return all(page, /<table>(.*?)<\/table>/gs).flatMap(([table = ""]) => {
    const [headings = [], ...rows] = table
      .trim()
      .split("\n")
      .map((row) => all(row, /<t[hd]>([^<]*)/g).flat());
    return headings.includes(heading) ? rows.map((cells) => numberIn(cells[headings.indexOf(heading)])) : [];
  });
}

/** The values at which a chart has its points, from their heights and the labels of its axis, with their tooltips. */
function pointsIn(page: string, title: string): { value: number; tooltip: string }[] {
  const svg =
    page
      .split("<figcaption>")
      .find((part) => part.startsWith(title))
      ?.split("</svg>")[0] ?? "";
  const ticks = all(svg, /y2="([\d.]+)"\/><text[^>]*"end">([^<]*)/g).map(([y, text]) => [Number(y), numberIn(text)]);
  const [[y0 = 0, v0 = 0] = [], [y1 = 0, v1 = 0] = [], [y2 = 0, v2 = 0] = []] = [ticks[0], ticks[1], ticks.at(-1)];
  const linear = (y: number) => v0 + ((v2 - v0) * (y - y0)) / (y2 - y0);
  const log = (y: number) => v0 * (v2 / v0) ** ((y - y0) / (y2 - y0));
  const read = v0 > 0 && Math.abs(log(y1) - v1) < Math.abs(linear(y1) - v1) ? log : linear;
  const circles = all(svg, /cy="([\d.]+)" r="3"><title>([^<]*)/g);
  return circles.map(([y, tooltip = ""]) => ({ value: read(Number(y)), tooltip }));
}

/** Equal within the three digits of a table, and the tenth of a pixel. */
function expectSame(points: readonly { value: number }[], cells: readonly number[]): void {
  const ascending = (values: readonly number[]) => values.toSorted((one, other) => one - other);
  expect(cells).not.toEqual([]);
  const expected = ascending(cells).map((cell) => expect.closeTo(cell, -Math.log10(0.03 * cell)));
  expect(ascending(points.map(({ value }) => value))).toEqual(expected);
}

function expectDistribution(page: string, title: string, percentiles = Object.entries(PERCENTILES)): void {
  for (const [prefix, heading] of percentiles) {
    const points = pointsIn(page, title).filter(({ tooltip }) => tooltip.startsWith(prefix));
    expectSame(points, column(page, heading));
  }
}

const LOSS = { peers: [3, 5], drop: [0, 0.05] };
const CLIENTS = { outstanding: [1, 64] };

test.each<[string, string, Lists, string[]]>([
  ["latency: p99 ms over drop", "latency", LOSS, ["p99 ms"]],
  ["throughput: commits/s over drop", "throughput", { ...LOSS, ...CLIENTS }, ["commits/s"]],
  ["mix: calls/s over load", "mix", { load: ["hot", "zipf"] }, ["calls/s"]],
  ["Throughput over outstanding", "throughput", CLIENTS, ["commits/s"]],
  ["Latency over outstanding", "throughput", CLIENTS, ["p50 ms"]],
  ["Throughput of your state machine", "machine", { calls: ["queries"], ...CLIENTS }, ["reads/s"]],
  ["Latency (p50) of your state machine", "machine", { calls: ["queries"], ...CLIENTS }, ["p50 ms"]],
  ["Reads over outstanding", "reads", { way: ["leader", "local"], ...CLIENTS }, ["reads/s"]],
  ["CPU a command over", "growth", { part: ["log"], size: [10, 100] }, ["CPU µs a command"]],
  ["Memory and files over", "growth", { part: ["log"], size: [10, 100] }, ["RSS MB", "disk MB"]],
  ["Restart of a peer", "recovery", { part: ["log"], entries: [10, 100] }, ["takes part ms", "applied all ms"]],
])("the chart %j agrees with its table", (title, bench, lists, names) => {
  const page = pageOf(rowsOf(bench, lists, names));
  expectSame(
    pointsIn(page, title),
    names.flatMap((name) => column(page, name)),
  );
});

test.each([
  ["Latencies in an open loop", "latency"],
  ["Latencies in a closed loop", "throughput"],
  ["Latencies of nemesis", "nemesis"],
])("the distribution %j agrees with its table", (title, bench) => {
  expectDistribution(pageOf(rowsOf(bench, LOSS)), title);
});

test("a distribution without the medians of its runs says that it is pooled", () => {
  const results = rowsOf("latency", LOSS);
  expect(pageOf(results)).not.toContain("pools");
  expect(
    pageOf(JSON.parse(JSON.stringify(results, (key, value) => (key === "medians" ? undefined : value)))),
  ).toContain("pools");
});

test("a report begins with the answer and its spread, and ends with the versions", () => {
  const page = pageOf(rowsOf("latency", LOSS));
  const [, first = ""] = page.split("<figcaption>");
  expect(first).toMatch(/^latency: p99 ms over drop<.*>peers 3<.*>peers 5<.*A bar reaches/s);
  expect(first.match(/<path/g)).toHaveLength(4);
  expect(page.indexOf("lmdb")).toBeGreaterThan(page.lastIndexOf("</table>"));
  expect(page).not.toContain("virtual");
});

test("a report explains drop once, below its first chart, and each table scrolls by itself", () => {
  const page = pageOf(rowsOf("latency", LOSS).map((row) => rowUnder({ drop: Number(row.parameters["drop"]) }, row)));
  expect(page.split("</figure>")[1]).toMatch(/^\s*<p>&quot;drop&quot; is [^<]*0\.05 is 5 %/);
  expect(page.match(/0\.05 is 5 %/g)).toHaveLength(1);
  expect(page).toMatch(/\.table\{overflow-x:auto\}.*<div class="table"><table>/s);
});

test.each<Lists>([{}, LOSS, { codec: ["json", "<b>"] }])("a script's own figures are drawn over %j", (lists) => {
  const names = ["elections", "took µs", "took s"];
  const page = pageOf(rowsOf("latency", lists, names), "node mine.mts");
  const captions = all(page, /<figcaption>([^<]*)/g).flat();
  for (const name of names) {
    const title = captions.find((caption) => caption.includes(`latency: ${name}`)) ?? "none";
    expectSame(pointsIn(page, title), column(page, name));
  }
  expect(page).not.toMatch(/NaN|undefined|false|<b>/);
});

test("a wide table is split, and loses no column", () => {
  const names = Array.from({ length: 25 }, (_, at) => `figure ${at}`);
  const page = pageOf(rowsOf("wide", { ...LOSS, bytes: [256] }, names));
  for (const name of names) expect(column(page, name)).toHaveLength(4);
  for (const row of page.split("\n")) expect(all(row, /<th>/g).length).toBeLessThanOrEqual(13);
  expect(page).toContain("<p>bytes 256:</p>");
});

test("the charts of failover and nemesis agree with their tables, and say virtual", { timeout: LONG_MS }, async () => {
  const measure = async (name: string, flags: Record<string, string>) => {
    const { document } = await run(
      BENCHES.filter((bench) => bench.name === name),
      { virtual: "true", ...flags },
    );
    const page = drawReport(document);
    for (const [svg] of all(page, /<svg(.*?)<\/svg>/gs)) expect(svg).toContain("Time is virtual");
    return page;
  };
  const failover = await measure("failover", { trials: "20", faults: "crash,transfer" });
  const supported = Object.entries(PERCENTILES).filter(([, name]) => name !== "p99 ms");
  expectDistribution(failover, "From the leader", supported);
  expectSame(pointsIn(failover, "failover: "), column(failover, "p50 of groups ms"));

  const page = await measure("nemesis", { faults: "pause", rate: "50" });
  const outages = column(page, "without service ms");
  expectSame(pointsIn(page, "nemesis: "), outages);
  expectSame(
    all(page, />([\d.,]+) ms<\/text>/g).map(([text]) => ({ value: numberIn(text) })),
    outages,
  );
  // Both tables have a column "max ms", and the distribution is of the second.
  expectDistribution(page.replace("<th>max ms", "<th>"), "Latencies of nemesis");
  const failures = all(page, /l-6 6"><title>[^<]* up to ([\d.,]+) ms/g).map(([text]) => numberIn(text));
  expect(Math.max(...failures)).toBe(column(page, "slowest failure ms")[0]);
  expect(page).toContain("calls of the warm-up");
  expect(new Set(all(page, /<h3>([^<]*)/g).flat()).size).toBe(2);
});
