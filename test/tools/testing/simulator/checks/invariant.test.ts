import { expect, it } from "vitest";
import type { AnyStateMachine, StateWriter } from "../../../../../src/machine/state-machine.ts";
import { drawPlan } from "../../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../../src/tools/testing/simulator/run.ts";
import { Trace } from "../../../../../src/tools/testing/simulator/trace.ts";
import type { Workload } from "../../../../../src/tools/testing/simulator/workload.ts";

/** Counts its commands. Its query names the entry of the last. */
class Counter {
  state = { count: 0, entry: 0 };
  apply(_command: unknown, { index }: { index: number }) {
    this.state.entry = index;
    return ++this.state.count;
  }
  query() {
    return { ...this.state };
  }
  snapshot() {
    return [Buffer.from(JSON.stringify(this.state))];
  }
  restore(chunks: Iterable<Uint8Array>) {
    this.state = JSON.parse(Buffer.concat([...chunks]).toString());
  }
}

/** A counter whose every third entry writes a wrong count and throws, which takes the write back. */
class DurableCounter {
  readonly durable = true;
  apply(_command: unknown, { index }: { index: number }, state: StateWriter) {
    const { count } = this.query(undefined, state);
    state.put("state", { count: index % 3 === 0 ? -1 : count + 1, entry: index });
    if (index % 3 === 0) throw new Error("refused");
    return count + 1;
  }
  query(_query: unknown, state: Pick<StateWriter, "get">) {
    return (state.get("state") ?? { count: 0, entry: 0 }) as Counter["state"];
  }
}

const MACHINES = { "in memory": () => new Counter(), durable: () => new DurableCounter() };

function simulated(create: () => object, invariant: (state: Counter["state"]) => unknown) {
  const workload: Workload = {
    command: () => "add",
    invariant: (machine) => invariant(machine.query(undefined) as Counter["state"]),
  };
  return { createMachine: create as () => AnyStateMachine, workload };
}

it.each(Object.entries(MACHINES))("a cluster with crashes and bursts checks every state: %s", async (_, create) => {
  const crash = { kind: "crash", point: "idle", role: undefined, skip: 0, lingerMs: 0, newsLateMs: 0 } as const;
  const faults = [
    { atMs: 500, kind: "burst", commands: 50, bytes: 1, together: true },
    { atMs: 600, ...crash, victims: ["leader"], downMs: 300 },
    { atMs: 1_200, ...crash, victims: [0, 1, 2], downMs: 50 },
  ] as const;
  const plan = { ...drawPlan(1, { forMs: 2_000, peers: 3 }), snapshotEvery: 16, faults };
  const seen = new Set<number>();
  const { violation } = await runPlan(
    plan,
    simulated(create, ({ count }) => void seen.add(count)),
  );
  expect(violation).toBeUndefined();
  seen.delete(0);
  expect(seen.size).toBeGreaterThan(40);
  expect([...seen]).toEqual(Array.from(seen, (_count, at) => at + 1));
});

it.each(Object.entries(MACHINES))("a failure names the first entry, also within a batch: %s", async (_, create) => {
  const faults = [{ atMs: 500, kind: "burst", commands: 200, bytes: 1, together: true }] as const;
  const plan = { ...drawPlan(1, { forMs: 1_000, peers: 3 }), faults };
  for (const isBroken of [(count: number) => count === 21, (count: number) => count >= 21]) {
    const watcher = new Trace(3, 2);
    const machine = simulated(create, ({ count, entry }) => !isBroken(count) || `${count} at ${entry}`);
    const { violation } = await runPlan(plan, machine, { watcher });
    const entry = violation?.entry;
    expect(violation?.message).toBe(`the full replay, after entry ${entry}: 21 at ${entry}`);
    expect(watcher.lines.at(-2)).toContain(`applies ${entry}: 'add' → 21`);
  }
});
