import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { flotilla } from "../../../src/cli/commands.ts";
import type { BenchDocument, BenchResult, Figure } from "../../../src/tools/bench/harness/document.ts";
import { summarize } from "../../../src/tools/bench/harness/figures.ts";
import { Latencies } from "../../../src/tools/bench/harness/latencies.ts";
import { combinations } from "../../../src/tools/bench/harness/options.ts";
import { chartsOf, drawCharts } from "../../../src/tools/bench/report/charts.ts";
import { writeReport } from "../../../src/tools/bench/report/files.ts";
import { drawReport } from "../../../src/tools/bench/report/page.ts";
import { drawChart } from "../../../src/tools/bench/report/svg.ts";

const figure = (median: number): Figure => ({ median, low: median / 2, high: median * 2, runs: [1, 2, 3] });
const LOAD = { peers: 3, bytes: 256, durability: "disk" };
const DISTRIBUTION = {
  unit: "ms",
  count: 10_000,
  quantiles: [
    [0, 0.1],
    [0.5, 1],
    [0.99, 3],
    [0.9999, 9],
    [0.99999, 11],
    [1, 12],
  ],
} as const;

function over(bench: string, series: string, name: string, values: readonly number[]): BenchResult[] {
  return values.map((value, at) => ({
    bench,
    series,
    parameters: { ...LOAD, outstanding: [1, 64, 1_000][at] ?? 0 },
    figures: { [name]: figure(value), "p50 ms": figure(at + 0.4) },
  }));
}

const DOCUMENT: BenchDocument = {
  format: 1,
  at: "2026-01-02T03:04:05.678Z",
  command: "flotilla bench --quick",
  machine: {
    cpu: "A <fast> one",
    cores: 2,
    memoryGib: 4,
    system: "Linux 6",
    disk: "ext4",
    load: 0.1,
    versions: { node: "v20.20.2", flotilla: "0.1.0", lmdb: "3.5.6" },
    flags: [],
  },
  results: [
    ...over("throughput", "flotilla", "commits/s", [1_500, 60_000, 250_000]),
    ...over("limit", "bare pipeline", "commits/s", [1_700, 76_000, 370_000]),
    ...over("versus", "etcd 3.4.23", "operations/s", [1_500, 11_700, 16_700]),
    { bench: "latency", series: "flotilla", parameters: { rate: 1_000 }, figures: {}, distribution: DISTRIBUTION },
    { bench: "failover", series: "flotilla", parameters: { fault: "crash" }, figures: {}, distribution: DISTRIBUTION },
    ...[100, 1_000].map((size) => ({
      bench: "growth",
      series: "flotilla",
      parameters: { part: "log", size },
      figures: { "CPU µs a command": figure(8), "RSS MB": figure(200), "disk MB": figure(size) },
      notes: ["Some & such."],
    })),
    { bench: "recovery", series: "flotilla", parameters: { part: "install" }, figures: { "MB/s": figure(Number.NaN) } },
  ],
  skipped: [{ bench: "versus", reason: "ra-one-node: ra is not installed" }],
};

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "flotilla-report-test-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

test("a rival has one colour in all charts, which no other line of a chart has", () => {
  const versus = (operation: string, names: string[]) =>
    names
      .flatMap((name) => over("versus", name, "operations/s", [1, 2]))
      .map((result) => ({ ...result, parameters: { ...result.parameters, operation } }));
  const legends = drawCharts([
    ...over("throughput", "flotilla", "commits/s", [1, 2]),
    ...versus("put", ["flotilla", "c-raft", "etcd", "ra"]),
    ...versus("read", ["ra", "flotilla", "etcd"]),
  ]).map(({ svg }) =>
    Array.from(svg.matchAll(/<line stroke="(#\w+)"[^>]*><text[^>]*>([\w-]+)/g), ([, color, name]) => ({ color, name })),
  );
  expect(legends.map((legend) => new Set(legend.map(({ color }) => color)).size)).toEqual([5, 5, 3]);
  for (const rival of ["c-raft", "etcd", "ra"]) {
    const lines = legends.flat().filter(({ name }) => name === rival);
    expect(new Set(lines.map(({ color }) => color)).size, rival).toBe(1);
  }
});

test("one chart has lines for flotilla, the limit and the rivals", () => {
  const [throughput, latency] = drawCharts(DOCUMENT.results);
  for (const chart of [throughput, latency]) {
    expect(chart?.title).toContain('3 peers, 256 B, durability "disk"');
    expect(chart?.svg.match(/<polyline/g)).toHaveLength(3);
    for (const name of ["flotilla (throughput)", "bare pipeline (limit)", "etcd 3.4.23 (versus)"]) {
      expect(chart?.svg).toContain(name);
    }
  }
});

test("a distribution leaves out percentiles for which there are too few commands", () => {
  const chart = drawCharts(DOCUMENT.results).find(({ title }) => title.startsWith("Latencies in an open loop"));
  expect(chart?.svg).toContain("99.990 %: 9.00 ms");
  expect(chart?.svg).not.toContain("99.999 %: 11.0 ms");
});

/** The result of one run whose latencies are 1, 2, 3 and so on. */
function oneRun(bench: string, count: number, parameters: BenchResult["parameters"] = {}): BenchResult {
  const latencies = new Latencies();
  for (let ms = 1; ms <= count; ms++) latencies.record(ms);
  const figures = { "commits/s": count, ...latencies.percentiles(50, 90, 99, 99.9) };
  return { bench, series: "flotilla", parameters, ...summarize([{ figures, latencies }]) };
}

test.each([1, 2, 10, 19, 50])("the chart of %i failovers ends with the worst", (trials) => {
  const [chart] = drawCharts([oneRun("failover", trials, { fault: "crash" })]);
  expect(chart?.svg).toContain(`the slowest of ${trials}: ${trials.toPrecision(3)} ms`);
  expect(chart?.svg).toContain(">100 %<");
  expect(chart?.svg).not.toMatch(/>99[.\d]* %|NaN/);
});

test.each([
  [1, []],
  [19, ["p50", "p90"]],
  [99, ["p50", "p90"]],
  [100, ["p50", "p90", "p99"]],
  [1_000, ["p50", "p90", "p99", "p99.9"]],
])("%i samples support the percentiles %j, also if only the distribution counts them", (count, expected) => {
  const result = oneRun("latency", count);
  const uncounted = JSON.parse(JSON.stringify(result, (key, value) => (key === "samples" ? undefined : value)));
  for (const one of [result, uncounted]) {
    const page = drawReport({ ...DOCUMENT, results: [one] });
    expect(Array.from(page.matchAll(/<th>(p[\d.]+) ms/g), ([, name]) => name)).toEqual(expected);
    expect(page.includes("too few samples")).toBe(count < 1_000);
  }
});

test("a percentile has its own count of samples, which is that of the shortest run", () => {
  const run = (count: number) => ({ figures: { "p99 alone ms": 1, "p50 ms": 1 }, counts: { "p99 alone ms": count } });
  const result = { bench: "recovery", series: "flotilla", parameters: {}, ...summarize([run(500), run(99)]) };
  expect(drawReport({ ...DOCUMENT, results: [result] })).not.toContain("p99 alone ms");
});

test("a percentile that the first row lacks keeps its column", () => {
  const results = [19, 100].map((count) => oneRun("latency", count));
  const page = drawReport({
    ...DOCUMENT,
    results: results.map((one) => ({ ...one, figures: { ...one.figures, last: figure(1) } })),
  });
  expect(page).toContain("<th>p90 ms</th><th>p99 ms</th><th>last</th>");
});

test("a single run is not called a median", () => {
  const page = drawReport({ ...DOCUMENT, results: [oneRun("latency", 19)] });
  expect(page).toContain("from a single run");
  expect(page).not.toContain("median");
  expect(drawReport(DOCUMENT)).toContain("median of several runs");
});

test.each([[[64]], [[1, 64]]])("a state machine has charts, with %j outstanding", (counts) => {
  const results = ["commands", "queries"].flatMap((calls) =>
    counts.map((outstanding) => oneRun("machine", 20, { calls, peers: 3, durability: "disk", outstanding })),
  );
  expect(drawCharts(results).filter(({ title }) => title.includes("your state machine"))).toHaveLength(6);
});

/** The lines of a chart: their names in the legend, and the horizontal coordinates of their points. */
function linesIn(svg: string): { name: string; xs: string[] }[] {
  const names = Array.from(svg.matchAll(/<line stroke=[^>]*><text[^>]*>([^<]*)/g), ([, name = ""]) => name);
  return Array.from(svg.matchAll(/<polyline[^>]* points="([^"]*)"/g), ([, points = ""], at) => ({
    name: names[at] ?? "",
    xs: points.split(" ").map((point) => point.split(",")[0] ?? ""),
  }));
}

const CURVE_FIGURES = Object.fromEntries(
  ["commits/s", "reads/s", "operations/s", "CPU µs a command", "RSS MB", "applied all ms"].map((name) => [
    name,
    figure(10),
  ]),
);

/** Two results of a benchmark for each combination of `lists`, which differ in the parameters `axis`. */
function curves(bench: string, fixed: object, axis: string[], lists: Record<string, (string | number)[]>) {
  return combinations({ ...lists, x: [1, 64] } as typeof lists).map(
    ({ x, series = "flotilla", ...others }): BenchResult => ({
      bench,
      series: String(series),
      parameters: { ...fixed, ...others, ...Object.fromEntries(axis.map((name) => [name, Number(x)])) },
      figures: CURVE_FIGURES,
    }),
  );
}

test.each([
  ["throughput", LOAD, ["outstanding"]],
  ["machine", { ...LOAD, calls: "commands" }, ["outstanding"]],
  ["reads", { ...LOAD, way: "leader" }, ["outstanding"]],
  ["versus", { bytes: 256, operation: "read" }, ["outstanding"]],
  ["growth", { part: "log", outstanding: 64 }, ["size"]],
  ["growth", { part: "clients" }, ["size", "outstanding"]],
  ["recovery", { part: "log", machine: "memory" }, ["entries"]],
])("%s %j has a line for each series and each value that is not on the axis", (bench, fixed, axis) => {
  const lists = { series: ["flotilla", "flotilla, routed"], drop: [0, 0.05], diskMs: [0, 5] };
  const charts = drawCharts(curves(bench, fixed, axis, lists)).filter(({ title }) => !title.endsWith("over diskMs"));
  expect(charts).not.toEqual([]);
  for (const { svg } of charts) {
    const lines = linesIn(svg);
    expect(lines.map(({ xs }) => [xs.length, new Set(xs).size])).toEqual(Array(8).fill([2, 2]));
    expect(new Set(lines.map(({ name }) => name)).size).toBe(8);
    expect(lines.at(-1)?.name).toMatch(/routed.*, drop 0.05, diskMs 5$/);
  }
});

test("a chart with more lines than colours is divided, and each part has the rivals", () => {
  const own = curves("reads", LOAD, ["outstanding"], { way: ["leader", "lease", "local"], peers: [1, 3, 5] });
  const rival = curves("versus", { bytes: 256, operation: "read" }, ["outstanding"], { series: ["etcd"] });
  const [answer, ...charts] = drawCharts([...own, ...rival]);
  expect(answer?.title).toMatch(/over peers$/);
  expect(charts.map(({ name }) => name)).toEqual([1, 2].map((at) => `reads-over-outstanding-reads-${at}-of-2`));
  const [first, second] = charts.map(({ svg }) => linesIn(svg).map(({ name }) => name));
  expect(first).toHaveLength(9);
  expect(second).toEqual(["local, peers 5", "etcd, linearizable (versus)"]);
});

test.each(["throughput", "latency", "reads", "machine", "growth", "constructor"])(
  "a user's benchmark with the name %j gets the charts of a script",
  (name) => {
    const results = [1, 64].map((outstanding) => oneRun(name, 20, { outstanding, rate: 1, bytes: 1, way: "a" }));
    expect(chartsOf({ ...DOCUMENT, command: "node mine.mts", results }).map(({ title }) => title)).toEqual([
      ...["p90 ms", "commits/s"].map((figure) => `${name}: ${figure} over outstanding`),
      `Latencies of ${name}`,
    ]);
  },
);

test("a chart of nemesis over leader and follower calls them roles", () => {
  const results = ["leader", "follower"].map((of) => oneRun("nemesis", 20, { fault: "crash", of }));
  expect(drawCharts(results)[0]?.title).toMatch(/ over role$/);
});

test("a single point is drawn, and so are the latencies of any other benchmark", () => {
  expect(drawCharts(over("limit", "bare pipeline", "commits/s", [1_700]))).toHaveLength(2);
  expect(drawCharts([oneRun("sequential", 20)])).toHaveLength(1);
});

test("each axis has distinct numbers, and each point is inside the chart, whatever the values", async () => {
  const magnitude = fc.double({ min: -9, max: 12, noNaN: true }).map((power) => 10 ** power);
  const factor = fc.oneof(fc.constantFrom(0, 1, 1 + 1e-12), fc.double({ min: 1, max: 6, noNaN: true }), magnitude);
  const values = fc.tuple(magnitude, fc.array(factor, { minLength: 1, maxLength: 3 }));
  const scale = fc.constantFrom("log", "linear");
  const property = fc.property(values, scale, ([base, factors], scale) => {
    const points = factors.map((one) => ({ x: base * one, y: base * one }));
    const axis = { label: "", scale };
    const svg = drawChart({ title: "", x: axis, y: axis, lines: [{ name: "", points }] }) ?? "";
    for (const anchor of ["middle", "end"]) {
      const numbers = Array.from(svg.matchAll(new RegExp(`"${anchor}">(\\d[^<]*)<`, "g")), ([, text]) => text);
      expect(numbers.length).toBeGreaterThanOrEqual(2);
      expect(numbers.length).toBeLessThanOrEqual(10);
      expect(new Set(numbers).size).toBe(numbers.length);
    }
    const dots = [...svg.matchAll(/cx="([\d.]+)" cy="([\d.]+)"/g)];
    expect(dots.filter(([, x, y]) => Number(x) < 720 && Number(y) < 400)).toHaveLength(points.length);
  });
  await fc.assert(property, { numRuns: 1_000, examples: [[[0.6, [1, 1.3]], "log"]] });
});

test("all coordinates are numbers, and all charts have different names", () => {
  const drawn = drawCharts(DOCUMENT.results);
  expect(drawn.length).toBeGreaterThan(5);
  expect(new Set(drawn.map(({ name }) => name)).size).toBe(drawn.length);
  for (const { svg, name } of drawn) {
    expect(svg).not.toMatch(/NaN|Infinity|undefined/);
    expect(name).toMatch(/^[a-z0-9-]+$/);
  }
});

test("what was not measured is not drawn", () => {
  expect(drawCharts([])).toEqual([]);
  expect(drawReport({ ...DOCUMENT, results: [] })).toContain("</html>");
});

test("the page loads nothing from the network, and escapes its text", () => {
  const page = drawReport(DOCUMENT);
  expect(page.replaceAll('xmlns="http://www.w3.org/2000/svg"', "")).not.toMatch(/https?:|<script|<link|<img|url\(/);
  expect(page).toContain("A &lt;fast&gt; one");
  expect(page).toContain("Some &amp; such.");
  expect(page).toContain("versus was not run: ra-one-node: ra is not installed");
  expect(page).not.toMatch(/NaN|undefined/);
});

test("--from draws a document that --json or --report wrote", async () => {
  const write = vi.spyOn(process.stdout, "write").mockImplementation(() => true);
  onTestFinished(() => write.mockRestore());
  const [file, report, again] = [join(folder(), "results.json"), join(folder(), "report"), join(folder(), "again")];
  writeFileSync(file, JSON.stringify(DOCUMENT));
  expect(await flotilla(["bench", "--from", file, "--report", report])).toBe(0);
  expect(await flotilla(["bench", "--from", join(report, "results.json"), "--report", again])).toBe(0);
  // PowerShell saves output in this encoding.
  writeFileSync(file, `\ufeff${JSON.stringify(DOCUMENT)}`, "utf16le");
  expect(await flotilla(["bench", "--from", file, "--report", report])).toBe(0);
  const names = readdirSync(report);
  expect(names).toContain("index.html");
  expect(names.filter((name) => name.endsWith(".svg"))).toHaveLength(drawCharts(DOCUMENT.results).length);
  for (const name of names)
    expect(readFileSync(join(again, name), "utf8")).toBe(readFileSync(join(report, name), "utf8"));
});

test("a reused folder loses the charts of the earlier report, and nothing else", async () => {
  const report = folder();
  await writeReport(report, DOCUMENT);
  const copy = readFileSync(join(report, `${chartsOf(DOCUMENT)[0]?.name}.svg`));
  writeFileSync(join(report, "kept.svg"), copy);
  await writeReport(report, { ...DOCUMENT, results: [oneRun("sequential", 20)] });
  expect(readdirSync(report)).toEqual(["index.html", "kept.svg", "latencies-of-sequential.svg", "results.json"]);
});

test("--from accepts only a document of --json, together with --report", async () => {
  const file = join(folder(), "other.json");
  writeFileSync(file, '{"format":2}');
  await expect(flotilla(["bench", "--from", file, "--report", folder()])).rejects.toThrow("was not written by --json");
  await expect(flotilla(["bench", "--from", file])).rejects.toThrow("--report is missing");
  writeFileSync(file, '{"format":1,"results":[]}');
  await expect(flotilla(["bench", "--from", file, "--report", folder()])).rejects.toThrow("was not written by --json");
  writeFileSync(file, JSON.stringify(DOCUMENT));
  for (const extra of ["throughput", "--quick", "--seconds=3"]) {
    const name = extra.replace(/=.*/, "");
    const drawn = flotilla(["bench", extra, "--from", file, "--report", folder()]);
    await expect(drawn).rejects.toThrow(`it can only be combined with --report, not ${name}`);
  }
  await expect(flotilla(["bench", "--from", join(folder(), "none"), "--report", folder()])).rejects.toThrow("ENOENT");
});
