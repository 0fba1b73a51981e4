import { describe, expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { drawFailure } from "../../../../src/tools/testing/simulator/draw-failure.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { type SimulateOptions, simulate } from "../../../../src/tools/testing/simulator/simulate.ts";
import { isSoak, seeds } from "../../../built/seed.ts";
import { reportOf } from "../fixtures/report-of.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };
const TALLY = new URL("./fixtures/tally.ts", import.meta.url);

describe("a simulated cluster that sleeps", () => {
  it.each(seeds(isSoak() ? 8 : 2))("passes all checks with seed %i", async (seed) => {
    const { violation } = await runPlan(drawPlan(seed, { forMs: 15_000, mayChange: true, quiesce: true }), MAP);
    expect(violation).toBeUndefined();
  });

  it("sends far fewer packets while it is idle", async () => {
    const forMs = 120_000;
    const idle = { ...drawPlan(1, { peers: 3, forMs }), faults: [], idle: [[0, forMs]] as const };
    const [awake, asleep] = [await runPlan(idle, MAP), await runPlan({ ...idle, quiesce: true }, MAP)];
    expect([awake.violation, asleep.violation]).toEqual([undefined, undefined]);
    expect(asleep.packets).toBeLessThan(awake.packets / 4);
  });

  it.each(seeds(12))("may wake late if packets of its hung leader are still arriving, with seed %i", async (seed) => {
    const plan = drawPlan(seed, { peers: 3, forMs: 500, quiesce: true });
    // About half of the runs hang their leader before these heartbeats have all arrived.
    const storm = { atMs: 400, kind: "storm", of: "AppendEntries", loss: 0, delayMs: 1_500, forMs: 100 } as const;
    const { violation } = await runPlan(
      { ...plan, heartbeatMs: 2, electionMs: [150, 300], idle: [], faults: [storm] },
      MAP,
    );
    expect(violation).toBeUndefined();
  });

  it("cannot be compared with the reference", async () => {
    await expect(simulate({ quiesce: true, conformance: true })).rejects.toThrow(/quiesce.*conformance/);
  });
});

describe("the choice of sleep and deferral", () => {
  async function hashesOf(options: SimulateOptions): Promise<string[]> {
    const hashes: string[] = [];
    await reportOf({
      ...options,
      seeds: [1, 12],
      forMs: 300,
      peers: 3,
      threads: 0,
      onResult: ({ hash }) => hashes.push(hash),
    });
    return hashes;
  }

  it.each([
    ["the map", undefined],
    ["one's own machine", TALLY],
  ])("is drawn for each seed of %s", async (_, machine) => {
    const [on, off] = [await hashesOf({ machine, quiesce: true }), await hashesOf({ machine, quiesce: false })];
    const drawn = await hashesOf({ machine });
    const choices = drawn.map((hash, at) => [on[at], off[at]].indexOf(hash));
    expect(new Set(choices)).toEqual(new Set([0, 1]));
  });

  it("is never drawn with conformance", async () => {
    expect(await hashesOf({ conformance: true })).toEqual(await hashesOf({ quiesce: false }));
  });

  it.each([false, true])("is repeated by a failure's command and page, with conformance: %s", async (conformance) => {
    const options = { machine: { module: TALLY, options: { flaw: "lean snapshot" } }, forMs: 4_000, peers: 3 };
    const { failures } = await reportOf({
      ...options,
      conformance,
      seeds: [1, 60],
      threads: 0,
      maxFailures: isSoak() ? 8 : 4,
      solo: false,
      shrink: false,
    });
    expect(new Set(failures.map(({ quiesce }) => quiesce))).toEqual(new Set(conformance ? [false] : [false, true]));
    const oneOfEach = new Map(failures.map((failure) => [failure.quiesce, failure]));
    for (const failure of isSoak() ? failures : oneOfEach.values()) {
      const { seed, quiesce, reduction, replay, result } = failure;
      expect(replay.split(" ")).toContain(quiesce ? "--quiesce" : "--no-quiesce");
      const again = await reportOf({ ...options, seeds: [seed, seed], quiesce, reduction, threads: 0 });
      expect(again.failures[0]?.result).toEqual(result);
      expect(await drawFailure(failure, options)).toMatch(/"(kind|type)":"broken"/);
    }
  });
});
