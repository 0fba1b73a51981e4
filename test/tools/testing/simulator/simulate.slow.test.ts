import { describe, expect, inject, it } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { investigate } from "../../../../src/tools/testing/simulator/investigate.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { type SimulateOptions, simulate } from "../../../../src/tools/testing/simulator/simulate.ts";
import { isSoak } from "../../../built/seed.ts";
import { reportOf } from "../fixtures/report-of.ts";

const DURABLE_TALLY = new URL("./fixtures/durable-tally.ts", import.meta.url);
const TALLY = new URL("./fixtures/tally.ts", import.meta.url);

/** The first of this run's seeds. A failure's message names the seed. */
const FIRST = inject("seed");

async function errorOf(options: SimulateOptions): Promise<RaftError> {
  const error: unknown = await reportOf(options).catch((thrown: unknown) => thrown);
  if (error instanceof RaftError) return error;
  throw new Error("expected a RaftError", { cause: error });
}

async function failureOf(flaw: string): Promise<string> {
  const machine = { module: TALLY, options: { flaw } };
  const report = await reportOf({ machine, seeds: [1, 40], forMs: 20_000, threads: 0, shrink: false, solo: false });
  return report.failures[0]?.result.violation?.check ?? "nothing";
}

describe("simulate", { timeout: 300_000 }, () => {
  it.each([
    // Many short runs cover more different cases than a few long ones, but some bugs need longer runs.
    { name: "always the same seeds", first: 1, count: isSoak() ? 30 : 15, forMs: 3_000 },
    { name: `seeds of this run, from ${FIRST + 30} on`, first: FIRST + 30, count: isSoak() ? 100 : 10, forMs: 3_000 },
    {
      name: `longer runs of this commit, from ${FIRST + 1_000} on`,
      first: FIRST + 1_000,
      count: isSoak() ? 20 : 3,
      forMs: 8_000,
    },
  ])("finds nothing wrong with $name", async ({ first, count, forMs }) => {
    const report = await reportOf({ seeds: [first, first + count - 1], forMs, shrink: false });
    expect(report.failures.map(({ replay, result }) => ({ replay, violation: result.violation }))).toEqual([]);
    expect(report.seeds).toBe(count);
    expect(report.seconds).toBeGreaterThan((count * forMs) / 1_000);
  });

  it("finds nothing that the reference rejects, with state machines in memory and durable ones", async () => {
    expect(new Set([8, 9, 10, 11, 12, 13, 14].map((seed) => drawPlan(seed, { forMs: 1_000 }).durable)).size).toBe(2);
    const report = await reportOf({ seeds: [8, 14], forMs: 5_000, conformance: true, shrink: false });
    expect(report.failures.map(({ replay, result }) => ({ replay, violation: result.violation }))).toEqual([]);
  });

  it("finds nothing wrong with a correct state machine of one's own", async () => {
    const report = await reportOf({ machine: TALLY, seeds: [1, isSoak() ? 10 : 3], forMs: 10_000, threads: 0 });
    expect(report.failures).toEqual([]);
  });

  it("finds nothing wrong with a correct durable machine, but detects one whose results depend on a field", async () => {
    const options = { seeds: [1, isSoak() ? 15 : 4], forMs: 10_000, threads: 0, shrink: false } as const;
    expect((await reportOf({ ...options, machine: DURABLE_TALLY })).failures).toEqual([]);
    const flawed = await reportOf({
      ...options,
      seeds: [1, 15],
      machine: { module: DURABLE_TALLY, options: { flaw: true } },
    });
    expect(flawed.failures[0]?.result.violation?.check).toBe("equal results");
  });

  it.each([
    ["reads the clock", "clock", "equal results"],
    ["draws random numbers", "random", "equal results"],
    ["shares state between its instances", "shared", "equal results"],
    ["leaves something out of its snapshots", "lean snapshot", "equal results"],
  ])("detects a machine that %s", async (_, flaw, check) => {
    expect(await failureOf(flaw)).toBe(check);
  });

  it("detects a machine that changes a snapshot that was taken", async () => {
    // Which of the two notices it first depends on whether a command follows the restore.
    expect(["equal results", "equal state"]).toContain(await failureOf("live snapshot"));
  });

  it("reports how to replay a failure, and a reduced run fails in the same way", async () => {
    const machine = { module: TALLY, options: { flaw: "lean snapshot" } };
    const options = { machine, forMs: 8_000, threads: 0, solo: false };
    const reductions = [];
    for (let seed = 1; seed <= 40 && reductions.length < 5; seed++) {
      // Under heavy faults, a single seed may answer too few calls to show the state.
      const report = await reportOf({ ...options, seeds: [seed, seed] }).catch((error: Error) => {
        expect(error.message).toContain("no verdict");
      });
      const failure = report?.failures[0];
      if (failure === undefined) continue;
      reductions.push(failure.reduction);
      const { reduction, result, replay, trace } = failure;
      const { keep, quiet, untilMs } = reduction;
      const parts = [
        `--seeds ${seed}..${seed}`,
        "--for 8000ms",
        failure.quiesce ? "--quiesce" : "--no-quiesce",
        `--keep ${keep}`,
        quiet && "--quiet",
        untilMs < options.forMs && `--until ${untilMs}ms`,
        "--no-solo",
      ];
      expect(replay).toBe(parts.filter(Boolean).join(" "));
      expect(trace.join("\n")).toContain(result.violation?.message.split(":\n")[0]);
      const again = await reportOf({ ...options, seeds: [seed, seed], reduction });
      expect(again.failures[0]?.result).toEqual(result);
    }
    // Some keep late faults, which a plan for a shorter time would not have, or would have in another place.
    expect(reductions).toHaveLength(5);
    expect(reductions.some(({ keep }) => keep?.some((fault) => fault > 5))).toBe(true);
  });

  it("includes --conformance in the replay of a failure that the reference found", async () => {
    const options = { forMs: 500, peers: 3 };
    const played = await runPlan(drawPlan(3, options), { createMachine: () => new KeyValueMap(), workload: undefined });
    const violation = { check: "conformance", message: "a rule", atMs: 500 } as const;
    const task = { machine: { module: undefined }, plan: options, conformance: true };
    const wanted = { shrink: false, reduction: undefined, earlierResult: { ...played, violation } };
    expect(await investigate(3, task, wanted)).toMatchObject({
      result: { violation },
      replay: "--seeds 3..3 --for 500ms --peers 3 --conformance",
    });
  });

  it.each<[SimulateOptions, string]>([
    [
      { seeds: [5, 4] },
      "seeds: expected a non-empty range, with the first seed no greater than the last, got [ 5, 4 ]",
    ],
    [{ seeds: [-1, 4] }, "seeds: expected a whole number from 0 to 4294967295, got -1"],
    [{ forMs: 0 }, "simulate: forMs: expected a number of milliseconds from 1 to 86400000, got 0"],
    [{ peers: 8 }, "simulate: peers: expected a whole number from 1 to 7, got 8"],
    [
      { machine: "https://example.com/machine.js" },
      "machine: expected the file: or data: URL, or the path, of a module that exports a class by default, got 'https://example.com/machine.js'",
    ],
    [{ seeds: [1, 2], reduction: { quiet: true } }, "reduction: expected a single seed with it, got [ 1, 2 ]"],
  ])("refuses %o", async (options, message) => {
    expect(await errorOf(options)).toMatchObject({ code: "ERR_INVALID_OPTION", message });
  });

  it("refuses a machine without a workload", async () => {
    const machine = new URL("../../../../src/cluster/kv/map/key-value.ts", import.meta.url);
    expect(await errorOf({ machine, threads: 0 })).toMatchObject({ code: "ERR_MACHINE_MODULE" });
  });

  it("ends when its signal is aborted", async () => {
    const reason = new Error("enough");
    const options = { seeds: [1, 1_000] as const, threads: 0, signal: AbortSignal.abort(reason) };
    await expect(simulate(options)).rejects.toBe(reason);
  });
});
