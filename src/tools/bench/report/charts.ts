import { groupBy } from "../../../base/group.ts";
import type { BenchResult, Figure } from "../harness/document.ts";
import { incidentKinds } from "../harness/incidents.ts";
import { distributions } from "./distributions.ts";
import type { Axis } from "./scale.ts";
import { supportedPart } from "./supported.ts";
import { type Chart, drawChart, type Line } from "./svg.ts";
import { timelines } from "./timeline.ts";

export interface DrawnChart {
  /** Usable as a file name. */
  readonly name: string;
  readonly title: string;
  readonly svg: string;
}

/** The benchmarks with charts of their own. Any other gets the distribution of its latencies. */
const CHARTED = ["throughput", "limit", "versus", "latency", "failover", "reads", "growth", "recovery", "machine"];

/** Draws the charts for which there are results. */
export function drawCharts(all: readonly BenchResult[]): DrawnChart[] {
  const results = all.map(supportedPart);
  const of = (name: string) => results.filter(({ bench }) => bench === name);
  const others = groupBy(results, ({ bench }) => bench).filter(([bench]) => !CHARTED.includes(bench));
  const charts = [
    ...overOutstanding(results),
    ...ownMachine(of("machine")),
    ...distributions(of("latency"), "Latencies in an open loop, from when a command was due", "commands"),
    ...distributions(of("failover"), "From the leader's loss to the next commit, all trials", "trials"),
    ...timelines(results),
    ...ways(results),
    ...growthCurves(results),
    ...restarts(results),
    ...distributions(of("throughput"), "Latencies in a closed loop", "commands"),
    ...others.flatMap(([bench, own]) => distributions(own, `Latencies of ${bench}`)),
  ];
  const contestants = [...new Set(of("versus").map(({ series }) => series))];
  return charts.flatMap((chart) => {
    const svg = drawChart(chart, contestants);
    const name = chart.title
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, "-")
      .replace(/-$/, "");
    return svg === undefined ? [] : [{ name, title: chart.title, svg }];
  });
}

function logAxis(label: string): Axis {
  return { label, scale: "log" };
}

/** Throughput and latency of flotilla, the pipeline without Raft, and rivals: a chart for each set of parameters. */
function overOutstanding(results: readonly BenchResult[]): Chart[] {
  const found = results.filter(
    ({ bench, parameters }) =>
      ["throughput", "limit", "versus"].includes(bench) &&
      parameters["outstanding"] !== undefined &&
      parameters["operation"] !== "read",
  );
  const groups = groupBy(found, ({ parameters }) => {
    const { peers = 3, bytes = "?", durability = "disk" } = parameters;
    return `${peers} peers, ${bytes} B, durability "${durability}"`;
  });
  // Beside curves, a chart of single points would only clutter the report.
  const curves = groups.filter(([, members]) => new Set(members.map((one) => one.parameters["outstanding"])).size > 1);
  return (curves.length > 0 ? curves : groups).flatMap(([group, members]) => {
    const chart = (title: string, unit: string, figures: readonly string[]): Chart => ({
      title: `${title}: ${group}`,
      x: logAxis("commands outstanding"),
      y: logAxis(unit),
      // flotilla is measured by several benchmarks and gets a line for each.
      lines: linesOf(members, ({ bench, series }) => `${series} (${bench})`, "outstanding", figures).map((line) => ({
        ...line,
        isDashed: !line.name.startsWith("flotilla"),
      })),
    });
    return [
      chart("Throughput over outstanding commands", "commits a second", ["commits/s", "operations/s"]),
      chart("Latency over outstanding commands, median", "ms", ["p50 ms"]),
    ];
  });
}

/** The commands and the queries of the user's state machine. */
function ownMachine(results: readonly BenchResult[]): Chart[] {
  const nameOf = ({ parameters }: BenchResult) =>
    `peers ${parameters["peers"]}, durability ${parameters["durability"]}`;
  return groupBy(results, ({ parameters }) => String(parameters["calls"])).flatMap(([calls, own]) => {
    const chart = (what: string, unit: string, figures: readonly string[]): Chart => ({
      title: `${what} of your state machine over outstanding ${calls}`,
      x: logAxis(`${calls} outstanding`),
      y: logAxis(unit),
      lines: linesOf(own, nameOf, "outstanding", figures),
    });
    return [
      chart("Throughput", `${calls} a second`, ["commits/s", "reads/s"]),
      chart("Latency (p50)", "ms", ["p50 ms"]),
      ...distributions(own, `Latencies of your state machine's ${calls}`, calls),
    ];
  });
}

/** flotilla's read modes, and the rivals' reads. */
function ways(results: readonly BenchResult[]): Chart[] {
  const own = results.filter(({ bench }) => bench === "reads");
  const compared = results.filter(({ bench, parameters }) => bench === "versus" && parameters["operation"] === "read");
  const lines = [
    ...linesOf(own, ({ parameters }) => String(parameters["way"]), "outstanding", ["reads/s", "calls/s"]),
    ...linesOf(compared, ({ series }) => `${series}, linearizable (versus)`, "outstanding", ["operations/s"], true),
  ];
  return [
    { title: "Reads over outstanding reads", x: logAxis("reads outstanding"), y: logAxis("reads a second"), lines },
  ];
}

function growthCurves(results: readonly BenchResult[]): Chart[] {
  const units: Readonly<Record<string, string>> = {
    log: "entries in the log",
    state: "keys in the state",
    peers: "peers",
    clients: "clients",
  };
  const found = results.filter(({ bench, parameters }) => bench === "growth" && parameters["size"] !== undefined);
  return groupBy(found, ({ parameters }) => String(parameters["part"])).flatMap(([part, members]) => {
    const x: Axis = { label: units[part] ?? part, scale: part === "peers" ? "linear" : "log" };
    const cpu = linesOf(members, ({ series }) => series, "size", ["CPU µs a command"]);
    const space = ["RSS MB", "disk MB"].flatMap((figure) =>
      linesOf(members, ({ series }) => `${series}: ${figure}`, "size", [figure], figure === "disk MB"),
    );
    return [
      { title: `CPU a command over ${x.label}`, x, y: { label: "µs", scale: "linear" }, lines: cpu },
      { title: `Memory and files over ${x.label}`, x, y: logAxis("MB"), lines: space },
    ];
  });
}

function restarts(results: readonly BenchResult[]): Chart[] {
  return [
    { part: "log", by: "entries", label: "entries in the log" },
    { part: "state", by: "keys", label: "keys in the state" },
  ].map(({ part, by, label }) => {
    const found = results.filter(({ bench, parameters }) => bench === "recovery" && parameters["part"] === part);
    return {
      title: `Restart of a peer over ${label}`,
      x: logAxis(label),
      y: logAxis("ms"),
      lines: groupBy(found, ({ parameters }) => `${parameters["machine"]} map`).flatMap(([name, own]) =>
        ["takes part", "applied all"].flatMap((stage) =>
          linesOf(own, () => `${name}: ${stage}`, by, [`${stage} ms`], stage === "takes part"),
        ),
      ),
    };
  });
}

/** A line for each name that `nameOf` gives to the results. See {@link pointsOf} for `parameter` and `figures`. */
function linesOf(
  results: readonly BenchResult[],
  nameOf: (result: BenchResult) => string,
  parameter: string,
  figures: readonly string[],
  isDashed = false,
): Line[] {
  return groupBy(results, nameOf).map(([name, own]) => ({
    name,
    remark: incidentKinds(own),
    contestant: own.find(({ bench }) => bench === "versus")?.series,
    isDashed,
    points: pointsOf(own, parameter, figures),
  }));
}

/** The first figure of `names` that a result has, over one of its parameters. */
function pointsOf(results: readonly BenchResult[], parameter: string, names: readonly string[]): Line["points"] {
  return results
    .flatMap((result) => {
      const figure = names.map((name): Figure | undefined => result.figures[name]).find((one) => one !== undefined);
      if (figure === undefined) return [];
      return [{ x: Number(result.parameters[parameter]), y: figure.median, low: figure.low, high: figure.high }];
    })
    .sort((one, other) => one.x - other.x);
}
