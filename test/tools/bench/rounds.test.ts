import { expect, test, vi } from "vitest";
import { Unmeasurable } from "../../../src/tools/bench/harness/bench.ts";
import { ratio, type Sample } from "../../../src/tools/bench/harness/figures.ts";
import { compare, interleave, sweep } from "../../../src/tools/bench/harness/rounds.ts";

const ROUNDS = { parameters: { size: 1 }, runs: 3 };

function createContext() {
  const { signal } = new AbortController();
  return { folder: "", signal, positionals: [], progress() {}, report: vi.fn(), skip: vi.fn(), fail: vi.fn() };
}

/** A contestant that reports these rates, and then fails. */
function contestant(series: string, rates: number[]) {
  const run = vi.fn(async (): Promise<Sample> => {
    if (rates.length === 0) throw new Error("broken");
    return { figures: { rate: rates.shift() } };
  });
  return { series, run };
}

const relate = (own: Sample, first: Sample) => ({ times: ratio("rate", first, own) });

test("the order of the contestants alternates, and the results keep their order", async () => {
  const order: string[] = [];
  const contestants = ["a", "b"].map((name) => async () => `${name}${order.push(name)}`);
  expect(await interleave(createContext(), ROUNDS, contestants)).toEqual([
    ["a1", "b2"],
    ["a4", "b3"],
    ["a5", "b6"],
  ]);
});

test("a rival that fails keeps its earlier runs, and is left out of the remaining rounds", async () => {
  const context = createContext();
  const rival = contestant("rival", [5]);
  await compare(context, ROUNDS, [contestant("ours", [10, 20, 30]), rival], relate);
  expect(context.report.mock.calls.map(([{ series }, samples]) => [series, samples])).toEqual([
    ["ours", [10, 20, 30].map((rate) => ({ figures: { rate } }))],
    ["rival", [{ figures: { rate: 5, times: 2 } }]],
  ]);
  expect(rival.run).toHaveBeenCalledTimes(2);
  expect(context.skip.mock.calls).toEqual([["size 1: rival: broken"]]);
  expect(context.fail).not.toHaveBeenCalled();
});

test("a failure of the first contestant fails the benchmark, and the others are still measured", async () => {
  const context = createContext();
  await compare(context, ROUNDS, [contestant("ours", []), contestant("rival", [1, 2, 3])], relate);
  expect(context.fail.mock.calls).toEqual([["size 1: ours: broken"]]);
  expect(context.report.mock.calls.map(([{ series }, samples]) => [series, samples.length])).toEqual([["rival", 3]]);
});

test("an unmeasurable row fails alone, and is left out of the remaining rounds", async () => {
  const context = createContext();
  const rows = [1, 2].map((size) => ({ parameters: { size } }));
  await sweep(context, rows, 3, async (row, round) => {
    if (row === rows[0] && round >= 2) throw new Unmeasurable("broken");
    return { figures: { round } };
  });
  expect(context.fail.mock.calls).toEqual([["size 1: broken"]]);
  expect(context.report.mock.calls).toEqual([[rows[1], [1, 2, 3].map((round) => ({ figures: { round } }))]]);
});
