import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { flotilla } from "../../../src/cli/commands.ts";
import { BENCHES } from "../../../src/tools/bench/benches.ts";
import { type Bench, CannotRun } from "../../../src/tools/bench/harness/bench.ts";
import { runBenches } from "../../../src/tools/bench/harness/run.ts";
import { UsageError } from "../../../src/tools/text/usage-error.ts";
import { folder, LONG_MS, run, signal } from "./run-benches.ts";

const SMALLEST: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  throughput: { peers: "1", seconds: "0.1", "warm-up": "0.1", outstanding: "2", durability: "process" },
  limit: { peers: "2", seconds: "0.05", "warm-up": "0.05", outstanding: "2" },
  latency: { peers: "1", seconds: "0.1", "warm-up": "0.1", rate: "100", "state-mb": "0.01" },
  reads: { peers: "2", seconds: "0.05", "warm-up": "0.05", outstanding: "2", ways: "followers,mixed" },
  mix: { seconds: "0.05", "warm-up": "0.05", outstanding: "2", keys: "10", loads: "zipf,unseen" },
  sequential: { peers: "1", appends: "5", "snapshot-every": "0", durability: "process" },
  failover: { faults: "crash,pause,partition,transfer", trials: "1", "election-ms": "50" },
  nemesis: { faults: "crash", rate: "50" },
  recovery: {
    entries: "100",
    keys: "10",
    missed: "100",
    "state-mb": "0.01",
    seconds: "0.05",
    "warm-up": "0.05",
    rate: "100",
    machine: "memory",
  },
  growth: {
    // The other two parts have tests of their own.
    parts: "log,peers,clients,idle",
    seconds: "0.05",
    "warm-up": "0.05",
    entries: "100",
    keys: "10",
    accounts: "10",
    peers: "1",
    clients: "3",
    outstanding: "2",
  },
};
/** The number of results at that size. */
const LINES: Readonly<Record<string, number>> = {
  throughput: 1,
  limit: 13,
  latency: 2,
  reads: 2,
  mix: 2,
  sequential: 1,
  failover: 4,
  nemesis: 3,
  recovery: 7,
  growth: 4,
};

/** Runs a benchmark at its smallest size, and checks what all results have in common. */
async function resultsOf(name: string, lines = LINES[name], flags = {}) {
  const benches = BENCHES.filter((bench) => bench.name === name);
  const { document, failed, printed } = await run(benches, { ...SMALLEST[name], ...flags });
  expect(document.skipped).toEqual([]);
  expect(failed).toBe(0);
  expect(document.results).toHaveLength(lines ?? 0);
  for (const result of document.results) {
    expect(result.bench).toBe(name);
    expect(Object.keys(result.figures)).not.toEqual([]);
    for (const [figure, { runs, samples }] of Object.entries(result.figures)) {
      expect(runs).not.toEqual([]);
      if (/\bp\d\d/.test(figure)) expect(samples, figure).toBeGreaterThan(0);
    }
  }
  expect(printed).toContain(`${name}: `);
  expect(JSON.parse(JSON.stringify(document)).machine.versions).toMatchObject({ node: process.version });
  return document.results;
}

describe("every benchmark runs at its smallest size", { timeout: LONG_MS }, () => {
  test.each(Object.keys(SMALLEST))("%s", async (name) => {
    await resultsOf(name);
  });

  test("growth, which compares larger sizes with the smallest one", async () => {
    const results = await resultsOf("growth", 2, { parts: "state", keys: "20,10", machine: "memory" });
    const ratios = results.map(({ parameters, figures }) => [
      parameters["size"],
      figures["CPU × that of 10"]?.runs.length,
      figures["commits × those of 10"]?.runs.length,
    ]);
    expect(ratios).toEqual([
      [10, undefined, undefined],
      [20, 1, 1],
    ]);
  });

  test("growth, whose run of accounts lasts until each peer has taken two snapshots", async () => {
    const flags = { parts: "accounts", "max-seconds": "100", outstanding: "1000", durability: "process" };
    const [result] = await resultsOf("growth", 1, flags);
    const figures = result?.figures ?? {};
    expect(figures["snapshots"]?.median).toBeGreaterThanOrEqual(2);
    expect(figures["failed"]?.median).toBe(0);
    for (const name of ["commits/s", "max ms", "stop ms", "start ms"]) {
      expect(figures[name]?.median, name).toBeGreaterThan(0);
    }
  });

  test("and all benchmarks are tested here, except those of other tests", () => {
    const elsewhere = ["start", "versus"];
    expect(Object.keys(SMALLEST)).toEqual(BENCHES.map(({ name }) => name).filter((name) => !elsewhere.includes(name)));
  });
});

test("reads at followers are skipped if there are no followers", async () => {
  const reads = BENCHES.filter(({ name }) => name === "reads");
  const { document, failed } = await run(reads, { ways: "followers", peers: "1" });
  expect(document.results).toEqual([]);
  expect(document.skipped).toEqual([{ bench: "reads", reason: "followers: one peer has none" }]);
  expect(failed).toBe(0);
});

describe("the command", { timeout: LONG_MS }, () => {
  test("writes the results, and draws the report", async () => {
    const write = vi.spyOn(process.stdout, "write").mockImplementation(() => true);
    const warn = vi.spyOn(process.stderr, "write").mockImplementation(() => true);
    onTestFinished(() => {
      write.mockRestore();
      warn.mockRestore();
    });
    const [json, report] = [join(folder(), "out.json"), join(folder(), "report")];
    const args = [
      "--peers",
      "1",
      "--outstanding",
      "1,2",
      "--durability",
      "process",
      "--seconds",
      "0.05",
      "--warm-up",
      "0.05",
      "--runs",
      "2",
    ];
    expect(await flotilla(["bench", "throughput", ...args, "--json", json, "--report", report])).toBe(0);
    const document = JSON.parse(readFileSync(json, "utf8"));
    expect(document).toMatchObject({ format: 1, command: `flotilla bench throughput ${sorted(args)}` });
    expect(document.results).toHaveLength(2);
    expect(document.results[0].figures["commits/s"].runs).toHaveLength(2);
    expect(readFileSync(join(report, "index.html"), "utf8")).toContain("Throughput over outstanding commands");
    expect(warn.mock.calls.flat().join("")).toContain(
      "throughput: peers 1, bytes 256, outstanding 1, durability process, run 2 of 2",
    );
  });

  test("continues when one benchmark fails, says why, and keeps the results of the others", async () => {
    const named = (name: string, error: Error | undefined): Bench => ({
      name,
      summary: "nothing",
      options: {},
      prepare:
        () =>
        async ({ report }) => {
          report({ parameters: {} }, []);
          if (error !== undefined) throw error;
        },
    });
    const benches = [
      named("bad", new Error("broken")),
      named("absent", new CannotRun("no such thing")),
      named("good", undefined),
    ];
    const { document, failed, printed } = await run(benches, {});
    expect(failed).toBe(1);
    expect(document.results.map(({ bench }) => bench)).toEqual(["bad", "absent", "good"]);
    expect(document.skipped[1]).toEqual({ bench: "absent", reason: "no such thing" });
    expect(printed).toMatch(/not run: Error: broken/);
  });

  test("keeps the results when it is ended early, and reports what was not measured", async () => {
    const controller = new AbortController();
    const named = (name: string): Bench => ({
      name,
      summary: "nothing",
      options: {},
      prepare:
        () =>
        async ({ signal, report }) => {
          report({ parameters: {} }, []);
          controller.abort();
          signal.throwIfAborted();
        },
    });
    const { document, failed } = await run([named("first"), named("second")], {}, controller.signal);
    expect(failed).toBe(0);
    expect(document.results.map(({ bench }) => bench)).toEqual(["first"]);
    expect(document.skipped).toEqual([
      { bench: "first", reason: "ended early" },
      { bench: "second", reason: "ended early" },
    ]);
  });

  test("checks the options for all benchmarks before the first one runs", async () => {
    const progress = vi.fn();
    const plan = { benches: BENCHES, quick: true, flags: { peers: "2" }, directory: folder(), signal, print: () => {} };
    await expect(runBenches({ ...plan, progress })).rejects.toThrow(
      'failover: --peers: expected a number from 3 to 64, got "2"',
    );
    expect(progress).not.toHaveBeenCalled();
  });

  test("does not begin if the results cannot be written", async () => {
    const warn = vi.spyOn(process.stderr, "write").mockImplementation(() => true);
    onTestFinished(() => warn.mockRestore());
    const place = folder();
    const file = join(place, "file");
    writeFileSync(file, "kept");
    const bad = [
      ["--json", join(place, "missing", "out.json"), "ENOENT"],
      ["--json", place, "EISDIR"],
      ["--report", file, "EEXIST"],
      ["--report", join(file, "below"), "ENOTDIR"],
    ] as const;
    for (const [option, path, code] of bad) {
      const error: unknown = await flotilla(["bench", "sequential", option, path]).catch((thrown) => thrown);
      expect(error).toBeInstanceOf(UsageError);
      expect(String(error)).toMatch(new RegExp(`${option}: .*${code}`));
    }
    expect(warn).not.toHaveBeenCalled();
    expect(readFileSync(file, "utf8")).toBe("kept");
  });

  test.each([
    [["nothing"], 'there is no benchmark "nothing"'],
    [["limit", "--trials", "3"], "--trials is not an option of limit"],
    [["throughput", "--seconds", "soon"], '--seconds: expected a number from 0.05 to 3600, got "soon"'],
    [
      ["failover", "--faults", "crash,fire"],
      '--faults: expected some of crash, pause, partition, transfer, got "crash,fire"',
    ],
    [["throughput", "--directory", "/dev/shm"], "--directory"],
    [["growth", "--parts", "idle", "--entries=-1"], "growth: --entries: expected a number from 1 to 1000000000000"],
    [["reads", "--outstanding", "1.5"], 'reads: --outstanding: expected a whole number, got "1.5"'],
    [["start", "--runs", ""], "start: --runs: expected a number"],
    [["throughput", "--fast"], "unknown option '--fast'"],
  ])("%j is wrong usage, and the message says why", async (args, message) => {
    const write = vi.spyOn(process.stdout, "write").mockImplementation(() => true);
    onTestFinished(() => write.mockRestore());
    await expect(flotilla(["bench", ...args])).rejects.toThrow(message);
  });

  test("--help lists the options of every benchmark", async () => {
    const write = vi.spyOn(process.stdout, "write").mockImplementation(() => true);
    onTestFinished(() => write.mockRestore());
    expect(await flotilla(["bench", "--help"])).toBe(0);
    const help = write.mock.calls.flat().join("");
    const sectionOf = (name: string) => help.split("\n\n").find((text) => text.startsWith(`${name}: `));
    for (const { name, options } of BENCHES) {
      for (const option of Object.keys(options)) expect(sectionOf(name)).toContain(`--${option} `);
    }
    expect(sectionOf("throughput")).toContain("numbers of peers (default: 1,3,5,7; with --quick: 1,3)");
    expect(sectionOf("failover")).toContain("numbers of peers (default: 3)");
  });
});

/** The arguments in the order in which the document repeats them. */
function sorted(args: readonly string[]): string {
  const at = (name: string) => `--${name} ${args[args.indexOf(`--${name}`) + 1]}`;
  return ["peers", "outstanding", "durability", "seconds", "warm-up", "runs"].map(at).join(" ");
}
