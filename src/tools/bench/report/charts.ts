import type { BenchDocument, BenchResult } from "../harness/document.ts";
import { answers, scriptAnswers } from "./answers.ts";
import { distributions } from "./distributions.ts";
import { divide, linesOf } from "./lines.ts";
import type { Axis } from "./scale.ts";
import { supportedPart } from "./supported.ts";
import { type Chart, drawChart } from "./svg.ts";
import { timelines } from "./timeline.ts";

export interface DrawnChart {
  /** Usable as a file name. */
  readonly name: string;
  readonly title: string;
  readonly svg: string;
}

/** The benchmarks with curves over "outstanding", whose other parameters can be varied too. */
const CLOSED_LOOPS = ["throughput", "reads", "machine"];
/** The benchmarks whose own charts show all that they vary. */
const SELF_CONTAINED = ["limit", "versus", "growth", "recovery"];
/** Within the limit of every file system. */
const MAX_NAME_LENGTH = 120;

/** Draws the charts of a document. That of `benchmark()` may have any name, even one of ours, and only its command tells. */
export function chartsOf({ command, results }: BenchDocument): DrawnChart[] {
  return drawCharts(results, /^node( |$)/.test(command));
}

/** Draws the charts for which there are results. Those of the main figures come first. */
export function drawCharts(all: readonly BenchResult[], isScript = false): DrawnChart[] {
  const results = all.map(supportedPart);
  const charts = isScript ? [...scriptAnswers(results), ...latenciesOfEach(results)] : builtInCharts(results);
  const contestants = [...new Set(results.filter(({ bench }) => bench === "versus").map(({ series }) => series))];
  const drawn = new Map<string, DrawnChart>();
  for (const chart of charts.flatMap(divide)) {
    let { title } = chart;
    for (let number = 2; drawn.has(fileNameOf(title)); number++) title = `(${number}) ${chart.title}`;
    const [name, svg] = [fileNameOf(title), drawChart({ ...chart, title }, contestants)];
    if (svg !== undefined) drawn.set(name, { name, title, svg });
  }
  return [...drawn.values()];
}

/** The name of a chart's file, without the extension. */
export function fileNameOf(title: string): string {
  const words = title.toLowerCase().match(/[a-z0-9]+/g) ?? ["chart"];
  return words.join("-").slice(0, MAX_NAME_LENGTH);
}

function builtInCharts(results: readonly BenchResult[]): Chart[] {
  const of = (...names: string[]) => results.filter(({ bench }) => names.includes(bench));
  const except = (...names: string[]) => results.filter(({ bench }) => !names.includes(bench));
  return [
    ...answers(of(...CLOSED_LOOPS), true),
    ...overOutstanding(results),
    ...answers(except(...CLOSED_LOOPS, ...SELF_CONTAINED)),
    ...ownMachine(of("machine")),
    ...distributions(of("latency"), "Latencies in an open loop, from when a command was due", "commands"),
    ...distributions(of("failover"), "From the leader's loss to the next commit, all trials", "trials"),
    ...timelines(results),
    ...ways(results),
    ...growthCurves(results),
    ...restarts(results),
    ...distributions(of("throughput"), "Latencies in a closed loop", "commands"),
    ...latenciesOfEach(except(...CLOSED_LOOPS, ...SELF_CONTAINED, "latency", "failover")),
  ];
}

function latenciesOfEach(results: readonly BenchResult[]): Chart[] {
  const benches = Map.groupBy(results, ({ bench }) => bench);
  return [...benches].flatMap(([bench, own]) => distributions(own, `Latencies of ${bench}`));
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
  const groups = Map.groupBy(found, ({ parameters }) => {
    const { peers = 3, bytes = "?", durability = "disk" } = parameters;
    return `${peers} peers, ${bytes} B, durability "${durability}"`;
  });
  // Beside curves, a chart of single points would only clutter the report.
  const curves = [...groups].filter(
    ([, members]) => new Set(members.map((one) => one.parameters["outstanding"])).size > 1,
  );
  return (curves.length > 0 ? curves : [...groups]).flatMap(([group, members]) => {
    const plot = {
      over: "outstanding",
      // flotilla is measured by several benchmarks and gets a line for each.
      nameOf: ({ bench, series }: BenchResult) => `${series} (${bench})`,
      known: ["series", "operation", "peers", "bytes", "durability"],
    };
    const chart = (title: string, unit: string, figures: readonly string[]): Chart => ({
      title: `${title}: ${group}`,
      x: logAxis("commands outstanding"),
      y: logAxis(unit),
      lines: linesOf(members, { ...plot, figures }).map((line) => ({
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
  const groups = Map.groupBy(results, ({ parameters }) => String(parameters["calls"]));
  return [...groups].flatMap(([calls, own]) => {
    const chart = (what: string, unit: string, figures: readonly string[]): Chart => ({
      title: `${what} of your state machine over outstanding ${calls}`,
      x: logAxis(`${calls} outstanding`),
      y: logAxis(unit),
      lines: linesOf(own, { over: "outstanding", figures, nameOf, known: ["peers", "durability"] }),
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
    ...linesOf(own, {
      over: "outstanding",
      figures: ["reads/s", "calls/s"],
      nameOf: ({ parameters }) => String(parameters["way"]),
      known: ["way"],
    }),
    ...linesOf(compared, {
      over: "outstanding",
      figures: ["operations/s"],
      nameOf: ({ series }) => `${series}, linearizable (versus)`,
      known: ["series"],
      isDashed: true,
    }),
  ];
  return [
    { title: "Reads over outstanding reads", x: logAxis("reads outstanding"), y: logAxis("reads a second"), lines },
  ];
}

function growthCurves(results: readonly BenchResult[]): Chart[] {
  const units: Readonly<Record<string, string>> = {
    log: "entries in the log",
    state: "keys in the state",
    accounts: "accounts in the state",
    peers: "peers",
    clients: "clients",
  };
  const found = results.filter(({ bench, parameters }) => bench === "growth" && parameters["size"] !== undefined);
  const groups = Map.groupBy(found, ({ parameters }) => String(parameters["part"]));
  return [...groups].flatMap(([part, members]) => {
    const x: Axis = { label: units[part] ?? part, scale: part === "peers" ? "linear" : "log" };
    const plot = { over: "size", known: part === "clients" ? ["series", "outstanding"] : ["series"] };
    const cpu = linesOf(members, { ...plot, figures: ["CPU µs a command"], nameOf: ({ series }) => series });
    const space = ["RSS MB", "peak RSS MB", "disk MB"].flatMap((figure) =>
      linesOf(members, {
        ...plot,
        figures: [figure],
        nameOf: ({ series }) => `${series}: ${figure}`,
        isDashed: figure === "disk MB",
      }),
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
      lines: ["takes part", "applied all"].flatMap((stage) =>
        linesOf(found, {
          over: by,
          figures: [`${stage} ms`],
          nameOf: ({ parameters }) => `${parameters["machine"]} map: ${stage}`,
          known: ["machine"],
          isDashed: stage === "takes part",
        }),
      ),
    };
  });
}
