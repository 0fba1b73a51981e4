import { describe, expect, onTestFinished, test, vi } from "vitest";
import { BaseEngine } from "../../../src/cluster/client/base-engine.ts";
import type { Bench } from "../../../src/tools/bench/harness/bench.ts";
import type { BenchResult } from "../../../src/tools/bench/harness/document.ts";
import { figures } from "../../../src/tools/bench/harness/figures.ts";
import type { EndedCall } from "../../../src/tools/bench/nemesis/calls.ts";
import { figuresOf, timelineOf } from "../../../src/tools/bench/nemesis/effects.ts";
import type { Episode } from "../../../src/tools/bench/nemesis/schedule.ts";
import { nemesis } from "../../../src/tools/bench/nemesis.ts";
import { drawCharts } from "../../../src/tools/bench/report/charts.ts";
import { LONG_MS, run } from "./run-benches.ts";

const VIRTUAL = { virtual: "true", rate: "100" };

describe("the effects of a fault", () => {
  const faultCase = { fault: "pause", of: "leader" } as const;
  const episode: Episode = { faultCase, peer: "p2", from: 1_100, to: 1_300, until: 1_400 };
  const call = (due: number, end: number, outcome: EndedCall["outcome"] = "ok") => ({ due, end, outcome });
  const calls = [
    call(900, 1_099),
    call(1_100, 1_110),
    call(1_110, 1_300, "unknown"),
    call(1_120, 1_280),
    call(1_130, 1_200, "failed"),
    call(1_140, 1_270),
    call(1_390, 1_900),
  ];

  test("are those of the calls that end before the next fault, and a failure is no service", () => {
    expect(figuresOf(episode, calls)).toEqual({
      "without service ms": 160,
      "max ms": 160,
      failed: 2,
      "slowest failure ms": 190,
      "of unknown outcome": 1,
    });
    expect(figuresOf({ ...episode, until: 1_800 }, calls)["without service ms"]).toBe(520);
    expect(figuresOf(episode, [])).toMatchObject({ "without service ms": 300, "max ms": undefined });
  });

  test("have no slowest failure in the median if most runs have no failure", () => {
    const found = figures([calls, [], []].map((ofRun) => figuresOf(episode, ofRun)));
    expect(found).toMatchObject({ failed: { median: 0, high: 2 }, "slowest failure ms": { median: 0, high: 190 } });
  });

  test("are drawn as a labelled band, with a marker for each slice and outcome after the warm-up", () => {
    const timeline = timelineOf(1_000, [episode], calls);
    expect(timeline.points).toEqual([
      { atMs: 100, outcome: "ok", count: 2, maxMs: 160 },
      { atMs: 100, outcome: "unknown", count: 1, maxMs: 190 },
      { atMs: 125, outcome: "failed", count: 1, maxMs: 70 },
      { atMs: 125, outcome: "ok", count: 1, maxMs: 130 },
      { atMs: 375, outcome: "ok", count: 1, maxMs: 510 },
    ]);
    const [chart] = drawCharts([{ bench: "nemesis", series: "flotilla", parameters: {}, figures: {}, timeline }]);
    const svg = chart?.svg ?? "";
    expect(svg).toMatch(/>pause<\/text><text[^>]*>leader<\/text><text[^>]*>160 ms</);
    expect(svg).toContain("succeeded (4 calls)");
    expect(svg).toContain("failed, and may have been applied (1 call)");
    // The legend has one more for each outcome.
    expect(svg.match(/<circle/g)).toHaveLength(3 + 1);
    expect(svg.match(/<path/g)).toHaveLength(2 + 2);
    expect(svg).not.toMatch(/NaN|undefined|false|<polyline/);
  });
});

describe("in virtual time", { timeout: LONG_MS }, () => {
  const faultsOf = (results: readonly BenchResult[]) => results.flatMap(({ timeline }) => timeline?.faults ?? []);

  test("only a leader's fault interrupts the service, and faults never overlap", async () => {
    const { document, failed } = await run([nemesis], { ...VIRTUAL, faults: "crash,pause,partition,transfer" });
    expect(failed).toBe(0);
    const rows = document.results.filter(({ parameters }) => "fault" in parameters);
    const noted = rows.filter(({ notes }) => notes?.join().includes("transfer"));
    expect(noted.map(({ parameters }) => parameters["fault"])).toEqual(["transfer"]);
    const outages = Object.fromEntries(
      rows.map(({ parameters, figures }) => [
        `${parameters["fault"]} ${parameters["of"]}`,
        figures["without service ms"]?.median,
      ]),
    );
    expect(Object.keys(outages)).toHaveLength(7);
    // A call is due every 10 ms, and an election timeout lasts at least 150 ms from the last heartbeat.
    for (const fault of ["crash", "pause", "partition"]) expect(outages[`${fault} follower`]).toBeLessThan(20);
    for (const fault of ["pause", "partition"]) expect(outages[`${fault} leader`]).toBeGreaterThan(100);
    for (const ms of Object.values(outages)) expect(ms).toBeLessThan(1_000);

    const faults = faultsOf(document.results);
    expect(faults).toHaveLength(7);
    for (const [at, { kind, fromMs, toMs }] of faults.entries()) {
      expect(fromMs).toBeGreaterThanOrEqual((faults[at - 1]?.toMs ?? 0) + 1_000);
      expect(toMs - fromMs > 999).toBe(kind !== "transfer");
    }
    const whole = document.results.at(-1);
    expect(whole?.incidents).toBeUndefined();
    expect(whole?.figures["failed"]?.median).toBeGreaterThan(0);
    expect(whole?.figures["failed"]?.median).toBe(
      rows.reduce((all, { figures }) => all + (figures["failed"]?.median ?? 0), 0),
    );
  });

  test("a seed gives the same results again, and the next run has the next seed", async () => {
    const resultsOf = async (flags: Record<string, string>) =>
      (await run([nemesis], { ...VIRTUAL, faults: "pause", ...flags })).document.results;
    const first = await resultsOf({ runs: "2" });
    expect(await resultsOf({ runs: "2", seed: "1" })).toEqual(first);
    const second = await resultsOf({ seed: "2" });
    expect(faultsOf(second)).not.toEqual(faultsOf(first));
    const outages = ([leader]: readonly BenchResult[]) => leader?.figures["without service ms"]?.runs;
    expect(outages(second)).toEqual(outages(first)?.slice(1));
  });

  test("an interruption keeps the runs that have finished", async () => {
    const controller = new AbortController();
    const progress = (what: string) => void (what.includes("run 2") && controller.abort());
    const interrupted: Bench = {
      ...nemesis,
      prepare: (flags, quick) => (context) => nemesis.prepare(flags, quick)({ ...context, progress }),
    };
    const { document } = await run([interrupted], { ...VIRTUAL, faults: "crash", runs: "3" }, controller.signal);
    expect(document.results.map(({ figures }) => figures["failed"]?.runs.length)).toEqual([1, 1, 1]);
    expect(document.skipped).toEqual([{ bench: "nemesis", reason: "ended early" }]);
  });

  test("stale reads fail the benchmark, which explains them and reports no figures", async () => {
    const { query } = BaseEngine.prototype;
    const stale = vi.spyOn(BaseEngine.prototype, "query").mockImplementation(function (this: BaseEngine, asked) {
      return query.call(this, asked, { consistency: "local", via: ["p1"] });
    });
    onTestFinished(() => stale.mockRestore());
    const { document, failed, printed } = await run([nemesis], { ...VIRTUAL, faults: "partition" });
    expect(failed).toBe(1);
    expect(document.results).toEqual([]);
    expect(printed).toMatch(/the history of seed 1 is not linearizable\.\nkey\d+: no order explains/);
  });
});
