import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import { type BenchmarkOptions, benchmark, openLoop } from "../../../src/tools/bench/index.ts";
import { readDocument } from "../../../src/tools/bench/report/read-document.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { folder } from "./run-benches.ts";

vi.mock("../../../src/tools/bench/harness/busy.ts", async (original) => ({
  ...(await original<object>()),
  measureBusy: async () => 0.9,
}));

const THIS_FILE = fileURLToPath(import.meta.url);

function output() {
  const [printed, lines]: [string[], string[]] = [[], []];
  const options = { print: (text: string) => printed.push(text), progress: (line: string) => lines.push(line) };
  return { options, lines, text: () => printed.join("") };
}

test("runs each combination in interleaved rounds, each round with its seed", async () => {
  const { options, lines, text } = output();
  const order: unknown[] = [];
  const results = await benchmark({
    name: "mine",
    over: { size: [1, 2], warm: [true] },
    seed: 7,
    run({ size, warm, seed }) {
      order.push([size, warm, seed]);
      return { "took ms": size * seed, missing: undefined };
    },
    ...options,
  });
  const rounds = [1, 2, 2, 1, 1, 2].map((size, at) => [size, true, 7 + (at >> 1)]);
  expect(order).toEqual(rounds);
  expect(lines.slice(1, 3)).toEqual(["mine: size 2, warm true, run 1 of 3", "mine: size 2, warm true, run 2 of 3"]);
  expect(results.map(({ parameters }) => parameters["size"])).toEqual([1, 2]);
  expect(results[1]).toEqual({
    bench: "mine",
    series: "flotilla",
    parameters: { size: 2, warm: "true" },
    figures: { "took ms": { median: 16, low: 14, high: 18, runs: [14, 16, 18] } },
    notes: [],
  });
  expect(text()).toMatch(/flotilla +2 +true +16 +14–18\n/);
  expect(text()).toContain("The machine was busy");
});

test("takes a loop's result with further figures, and writes the document and the report", async () => {
  const { options, text } = output();
  const [json, report] = [join(folder(), "out.json"), join(folder(), "new/report")];
  const results = await benchmark({
    name: "delay",
    over: { delay: [0, 10] },
    runs: 2,
    async run({ delay, seed }) {
      await using cluster = await simulateCluster({ seed });
      await cluster.faults.all({ delayMs: [delay, delay] });
      const put = (count: number) => cluster.propose({ op: "put", key: "key", value: count });
      return { ...(await openLoop(cluster, put, { rate: 100, seconds: 0.2 })), seed };
    },
    json: pathToFileURL(json),
    report,
    ...options,
  });
  const [quick = 0, slow = 0] = results.map(({ figures }) => figures["p50 ms"]?.median);
  expect(slow - quick).toBeCloseTo(20, -1);
  expect(Object.keys(results[0]?.figures ?? {})).toEqual(["p50 ms", "p90 ms", "p99 ms", "max ms", "failed", "seed"]);
  expect(results[0]?.distribution?.count).toBe(40);
  expect(await readDocument(json)).toMatchObject({ results, skipped: [], warnings: [] });
  expect(readFileSync(join(report, "results.json"), "utf8")).toBe(readFileSync(json, "utf8"));
  expect(readdirSync(report)).toContain("latencies-of-delay.svg");
  expect(text()).toMatch(/These times are virtual.*index\.html\n$/s);
  // Twenty calls support no p99, and other work on the machine does not affect virtual time.
  expect(text()).not.toMatch(/p99 ms|busy/);
});

test.each(["throws", "is aborted"])("keeps the finished runs if a run %s", async (how) => {
  const { options, text } = output();
  const [json, controller, reason] = [join(folder(), "out.json"), new AbortController(), new Error("enough")];
  let runs = 0;
  const run = () => {
    if (++runs < 4) return { runs };
    if (how === "throws") throw reason;
    controller.abort(reason);
    return { runs };
  };
  const running = benchmark({
    name: "cut",
    over: { at: ["a", "b"] },
    run,
    json,
    signal: controller.signal,
    ...options,
  });
  await expect(running).rejects.toBe(reason);
  const { results, skipped } = await readDocument(json);
  expect(results.map(({ figures }) => figures["runs"]?.runs)).toEqual([[1], [2, 3]]);
  expect(skipped).toEqual([{ bench: "cut", reason: "ended early" }]);
  expect(text()).toContain("ended early");
});

test("without parameters there is one row", async () => {
  const { options, lines } = output();
  const results = await benchmark({ name: "one", runs: 1, run: ({ seed }) => ({ seed, failures: 2 }), ...options });
  expect(results).toMatchObject([{ parameters: {}, figures: { seed: { median: 1 }, failures: { median: 2 } } }]);
  expect(lines).toEqual(["one"]);
});

test.each([
  [{ name: undefined }, "name: expected a string"],
  [{ run: undefined }, "run: expected a function"],
  [{ runs: 0 }, "runs: expected a whole number from 1 to 1000000, got 0"],
  [{ rusn: 2 }, "did you mean runs?"],
  [{ over: [3, 5] }, "over: expected lists by name"],
  [{ over: { peers: 3 } }, "over.peers: expected a list of one or more"],
  [{ over: { peers: [] } }, "over.peers: expected a list of one or more"],
  [{ over: { delay: [[1, 2]] } }, "over.delay: expected a list of one or more finite numbers"],
  [{ over: { peers: [3, 3] } }, "over.peers: expected each value only once"],
  [{ over: { seed: [1, 2] } }, "the options seed and runs give the seeds"],
  [{ json: 1 }, "json: expected a path"],
  [{ json: join(THIS_FILE, "out.json") }, "cannot be written"],
  [{ report: join(THIS_FILE, "report") }, "cannot be a folder"],
])("refuses %j before the first run", async (wrong, message) => {
  const [run, json] = [vi.fn(), join(folder(), "out.json")];
  const running = benchmark({ name: "mine", run, json, ...wrong } as BenchmarkOptions);
  await expect(running).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining(message),
  });
  expect(run).not.toHaveBeenCalled();
  expect(existsSync(json)).toBe(false);
});

test.each([
  [undefined, "the result of run: expected the result of a loop, or figures"],
  [12, "the result of run: expected the result of a loop, or figures"],
  [{ leader: "p1" }, `the figure "leader" that run returned: expected a number, got 'p1'`],
])("refuses a run that returns %j", async (returned, message) => {
  const running = benchmark({ name: "mine", run: () => returned as never, ...output().options });
  await expect(running).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining(message),
  });
});

test("keeps a row in which every call fails in the table of the others", async () => {
  const { options, text } = output();
  await benchmark({
    name: "mine",
    over: { call: ["first", "failing", "last"] },
    runs: 1,
    async run({ call }) {
      await using cluster = await simulateCluster({ peers: 1, seed: 1 });
      const once = () => (call === "failing" ? Promise.reject(new Error("no")) : undefined);
      return await openLoop(cluster, once, { rate: 100, warmUp: 0, seconds: 0.1 });
    },
    ...options,
  });
  expect(text()).toMatch(/flotilla +first .*\nflotilla +failing +10\nflotilla +last /);
});
