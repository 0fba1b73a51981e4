import { expect, it, vi } from "vitest";
import { endCommand } from "../../../../../src/machine/clock/command-clock.ts";
import { States } from "../../../../../src/tools/testing/simulator/checks/states.ts";

/** A first replica has applied 1,000 entries. A state has this many bytes, and a restore corrupts it. */
function applied(bytes: number) {
  const createMachine = () => {
    const state = Buffer.alloc(bytes, "a");
    return {
      apply() {},
      query() {},
      snapshot: vi.fn(() => Buffer.from(state)),
      restore: (chunks: Iterable<Uint8Array> = []) => [...chunks, state.fill("b")],
    };
  };
  const states = new States({ createMachine, samplesLargeStates: true }, endCommand);
  const first = createMachine();
  const watch = (machine = createMachine()) => states.watch(machine, "a replica", {});
  const reference = watch(first);
  const apply = (machine: typeof reference, index: number) =>
    machine.apply(1, { index, time: 0 } as never, undefined as never);
  for (let index = 1; index <= 1_000; index++) apply(reference, index);
  const corrupt = createMachine();
  corrupt.restore();
  return { states, first, reference, apply, restored: watch(corrupt) };
}

it.each([
  [4_000, 31],
  [64_000, 2],
])("a state of %d bytes is compared %d times in 1,000 entries", (bytes, times) => {
  expect(applied(bytes).first.snapshot).toHaveBeenCalledTimes(times);
});

it("a large state is compared after a restore, and at the end", () => {
  const { states, reference, restored, apply } = applied(64_000);
  restored.beginsAt(95);
  expect(() => apply(restored, 96)).toThrow("the states differ after entry 95");
  states.compare(reference, 1_001);
  expect(() => states.compare(restored, 1_001)).toThrow("the states differ after entry 1000");
});
