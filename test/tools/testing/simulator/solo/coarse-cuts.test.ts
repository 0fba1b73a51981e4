import { expect, it } from "vitest";
import { cutCoarsely } from "../../../../../src/tools/testing/simulator/solo/coarse-cuts.ts";
import type { SoloStep } from "../../../../../src/tools/testing/simulator/solo/steps.ts";
import { reportOf } from "../../fixtures/report-of.ts";
import { moduleOf, SOLO } from "./module.ts";

/** Cuts 1,000 commands. @returns the inputs that are left. */
async function cut(inputAt: (at: number) => unknown, fails: (inputs: unknown[]) => boolean) {
  let best: readonly SoloStep[] = Array.from({ length: 1_000 }, (_, at) => ({
    kind: "command",
    index: at + 1,
    atMs: 0,
    input: inputAt(at),
  }));
  await cutCoarsely(best, async (fewer) => {
    if (!fails(fewer.map(({ input }) => input))) return undefined;
    best = fewer;
    return best;
  });
  return best.map(({ input }) => input);
}

it.each([
  [5, 8],
  [12, 16],
  [30, 32],
])("a failure that needs its last %i steps keeps %i", async (needed, kept) => {
  expect(await cut(Number, (inputs) => inputs.includes(1_000 - needed))).toHaveLength(kept);
});

it.each<[string, (op: string, at: number) => unknown]>([
  ["a field", (op, at) => ({ id: `id ${at}`, version: 1, op })],
  ["a key", (op, at) => ({ [op]: { at } })],
  ["the first element", (op, at) => [op, at]],
  ["the command itself", (op) => op],
])("leaves out the kinds that a failure does not need, if %s names them", async (_, make) => {
  const opAt = (at: number) => (at % 100 === 0 ? "order" : at % 2 === 0 ? "view" : "ping");
  const isOrder = (input: unknown) => JSON.stringify(input).includes("order");
  const left = await cut(
    (at) => make(opAt(at), at),
    (inputs) => inputs.filter(isOrder).length === 10,
  );
  expect(left).toHaveLength(10);
});

it.each([1, 2, 3])("seed %i: a long run that fails at its twelfth rare command is shrunk to those", async (seed) => {
  const machine = moduleOf({
    apply: "if (command.op === 'order') this.state++; return 0",
    workload: `command: (random) => ({ op: random() < 0.002 ? "order" : "view" }),
      invariant: ({ state }) => state < 12,`,
  });
  // The seeds that are one below a multiple of 17 have a run of 10,000 commands.
  const { failures } = await reportOf({ ...SOLO, machine, seeds: [17 * seed - 1, 17 * seed - 1] });
  expect(failures.map(({ steps }) => steps?.length)).toEqual([12]);
});
