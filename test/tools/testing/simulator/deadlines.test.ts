import { describe, expect, it, onTestFinished, vi } from "vitest";
import DurableKeyValueMap from "../../../../src/cluster/kv/map/durable-key-value.ts";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type { KeyValueCommand, KeyValueEntry } from "../../../../src/cluster/kv/map/key-value-types.ts";
import { Draw } from "../../../../src/tools/testing/simulator/draw.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { keyValueSteps } from "../../../../src/tools/testing/simulator/workload.ts";

interface Step {
  readonly index: number;
  apply(command: KeyValueCommand): unknown;
  entry(key: string): KeyValueEntry | undefined;
}

/** Replacements of `apply`. They are deterministic, so all peers and replays agree, and only the model can object. */
const BUGS: Record<string, (command: KeyValueCommand, step: Step) => unknown> = {
  "an expired key that returns"(command, { apply, entry }) {
    if (command.op !== "expire") return apply(command);
    const before = entry(command.key);
    const result = apply(command);
    if (before !== undefined && result === false) apply({ op: "put", key: command.key, value: before.value });
    return result;
  },
  "a lost increment"(command, { index, apply }) {
    if (command.op !== "increment" || index % 3 !== 0) return apply(command);
    return Number(apply({ ...command, by: 0 })) + command.by;
  },
  "an append that removes the deadline"(command, { apply }) {
    const result = apply(command);
    if (command.op === "append") apply({ op: "expire", key: command.key, ttlMs: null });
    return result;
  },
};

function drawsDeadlines(seed: number): boolean {
  const [next, draw] = [keyValueSteps({ seed, keys: 1 }), new Draw(seed)];
  return Array.from({ length: 100 }, (_, count) => next(draw, "command", count)).some(
    ({ input }) => input?.op === "expire",
  );
}

const SEEDS = Array.from({ length: 100 }, (_, at) => at + 1).filter(drawsDeadlines);

describe.each([
  ["in memory", KeyValueMap, false],
  ["in the stores", DurableKeyValueMap, true],
])("with the map %s, the simulator", (_, { prototype }, durable) => {
  const run = async (seed: number) => {
    const plan = { ...drawPlan(seed, { forMs: 10_000, peers: 1 }), faults: [], durable };
    return (await runPlan(plan, { createMachine: () => new KeyValueMap(), workload: undefined })).violation;
  };

  it("passes seeds with deadlines and a counter", async () => {
    for (const seed of SEEDS.slice(0, 3)) expect(await run(seed), `seed ${seed}`).toBeUndefined();
  });

  it.each(Object.entries(BUGS))("finds %s", async (_, bug) => {
    const map = prototype as DurableKeyValueMap;
    const { apply } = map;
    const planted = vi.spyOn(map, "apply").mockImplementation(function (this: typeof map, command, context, state) {
      return bug(command, {
        index: context.index,
        apply: (other) => apply.call(this, other, context, state),
        entry: (key) => this.query({ op: "entry", key }, state) as KeyValueEntry | undefined,
      });
    });
    onTestFinished(() => planted.mockRestore());
    let violation: Awaited<ReturnType<typeof run>>;
    for (const seed of SEEDS) violation ??= await run(seed);
    expect(violation?.check).toBe("linearizability");
    expect(violation?.message).not.toContain("decided");
  });
});
