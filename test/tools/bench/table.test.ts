import { expect, test } from "vitest";
import type { BenchResult } from "../../../src/tools/bench/harness/document.ts";
import { figures } from "../../../src/tools/bench/harness/figures.ts";
import { describeMachine } from "../../../src/tools/bench/harness/machine.ts";
import { drawReport } from "../../../src/tools/bench/report/page.ts";
import { resultTables } from "../../../src/tools/bench/report/table.ts";

function row(series: string, parameters: BenchResult["parameters"], ...runs: Record<string, number>[]): BenchResult {
  return { bench: "b", series, parameters, figures: figures(runs) };
}

function lines(results: readonly BenchResult[], width = 120): string[] {
  return resultTables(results, width).split("\n");
}

const WIDE = { "first figure": 1, "second figure": 2, "third figure": 3 };

test("results with the same parameters are in one table, with empty cells where a result has no figure", () => {
  const results = [
    row("one", { n: 1 }, { "x/s": 10, "y ms": 1.5 }, { "x/s": 5.5 }, { "x/s": 20 }),
    row("apart", { m: 3 }, { z: 7 }),
    row("other", { n: 22 }, { "x/s": 7 }),
  ];
  expect(lines(results)).toEqual([
    "        n   x/s     spread  y ms",
    "  one   1  10.0  5.50–20.0  1.50",
    "other  22  7.00                 ",
    "",
    "       m  z",
    "apart  3  7",
  ]);
});

test("counts are whole, and a figure is not headed like a parameter, also in the report", () => {
  const results = [row("s", { snapshots: "all" }, ...[1, 2, 1_200].map((snapshots) => ({ snapshots })))];
  expect(lines(results)).toEqual([
    "   snapshots  snapshots (measured)   spread",
    "s        all                     2  1–1,200",
  ]);
  const page = drawReport({ format: 1, at: "", command: "", machine: describeMachine("."), results, skipped: [] });
  expect(page).toContain("<th>snapshots</th><th>snapshots (measured)</th>");
  expect(page).toContain('<td>2 <span class="spread">1–1,200</span></td>');
});

test("a median between two counts is not rounded", () => {
  expect(lines([row("s", {}, { failed: 0 }, { failed: 1 })])[1]).toBe("s   0.500     0–1");
});

test("a wide table of one load is transposed, below its parameters", () => {
  expect(lines([row("a", { n: 1 }, WIDE), row("b", { n: 1 }, WIDE)], 30)).toEqual([
    "n 1:",
    "",
    "               a  b",
    " first figure  1  1",
    "second figure  2  2",
    " third figure  3  3",
  ]);
});

test("a wide table of several loads is split between figures, with the rivals of a load as neighbours", () => {
  const results = ["a", "b"].flatMap((series) => [1, 2].map((n) => row(series, { n, bytes: 16 }, WIDE)));
  expect(lines(results, 34)).toEqual([
    "bytes 16:",
    "",
    "   n  first figure  second figure",
    "a  1             1              2",
    "b  1             1              2",
    "a  2             1              2",
    "b  2             1              2",
    "",
    "   n  third figure",
    "a  1             3",
    "b  1             3",
    "a  2             3",
    "b  2             3",
  ]);
});

test("rivals that do not fit side by side stay in rows", () => {
  const names = ["first rival", "second rival", "third rival"];
  const parts = resultTables(
    names.map((name) => row(name, {}, WIDE)),
    42,
  ).split("\n\n");
  expect(parts).toHaveLength(2);
  for (const part of parts) expect(part.match(/\w+ rival/g)).toEqual(names);
});
