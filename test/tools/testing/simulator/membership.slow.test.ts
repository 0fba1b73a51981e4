import { expect, it } from "vitest";
import type { RaftRecord } from "../../../../src/actors/recording/record.ts";
import { RecordedRaft } from "../../../../src/actors/recording/recorded-raft.ts";
import type { RaftFactory } from "../../../../src/actors/recording/traced-raft.ts";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { checkConformance } from "../../../../src/tools/testing/conformance.ts";
import { MemoryRecord } from "../../../../src/tools/testing/memory-record.ts";
import { explainRejection } from "../../../../src/tools/testing/reference/check.ts";
import { replay } from "../../../../src/tools/testing/replay.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { checkOptions } from "../../../../src/tools/testing/simulator/simulate.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };
const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);
const CHANGING = SEEDS.map((seed) => drawPlan(seed, { forMs: 4_000, mayChange: true })).filter(
  ({ peers, voters }) => voters < peers,
);

/** What a peer has accepted or received, of all that concerns membership and transfers. */
function operationsOf({ start, steps }: RaftRecord): string[] {
  return steps.flatMap(({ call }) => {
    if (call.kind === "step" && call.message.type === "TimeoutNow") return "TimeoutNow";
    if (call.kind !== "changeMembership") return [];
    if (typeof call.returned === "string") return call.returned;
    return call.change.peer === start.options.id ? "remove leader" : call.change.type;
  });
}

it("seeds that change the membership pass all checks, conform to the reference, and replay", async () => {
  const operations: string[] = [];
  for (const plan of CHANGING) {
    const sinks: MemoryRecord[] = [];
    const createRaft: RaftFactory = (options, stored, reader, clock) => {
      const sink = new MemoryRecord();
      sinks.push(sink);
      const now = clock.now();
      return new RecordedRaft(options, stored, reader, { now: () => now }, { sink });
    };
    const result = await runPlan(plan, MAP, { createRaft });
    expect(result.violation, `seed ${plan.seed}`).toBeUndefined();
    expect(await runPlan(plan, MAP)).toEqual(result);
    const records = sinks.map(({ record }) => record);
    const verdict = checkConformance(records);
    expect(verdict.accepted || explainRejection(verdict.rejection)).toBe(true);
    for (const record of records) replay(record);
    operations.push(...records.flatMap(operationsOf));
  }
  expect([...new Set(operations)]).toEqual(
    expect.arrayContaining(["add", "promote", "remove", "remove leader", "busy", "TimeoutNow"]),
  );
}, 60_000);

it("the membership changes only for the key-value map, and only if the number of peers is not given", () => {
  const changes = (options: Parameters<typeof checkOptions>[0]) =>
    SEEDS.map((seed) => drawPlan(seed, checkOptions(options).task.plan)).some(({ faults }) =>
      faults.some(({ kind }) => kind === "change"),
    );
  expect([changes({}), changes({ peers: 3 }), changes({ machine: new URL(import.meta.url) })]).toEqual([
    true,
    false,
    false,
  ]);
});
