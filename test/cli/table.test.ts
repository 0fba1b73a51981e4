import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { outputWidth } from "../../src/cli/output.ts";
import { alignRows, splitTable } from "../../src/tools/text/table.ts";

const ROWS = [
  ["", "a", "b", "c"],
  ["first", "1000", "2000", "3000"],
  ["second", "1", "2", "3"],
  ["third", "1", "2", "3"],
  ["fourth", "1", "2", "3"],
];
const linesOf = (rows: string[][], width: number) => splitTable(rows, 1, width, "left").flat();

test("a table that fits is not rearranged", () => {
  expect(linesOf(ROWS, 24).slice(0, 2)).toEqual(["           a     b     c", "first   1000  2000  3000"]);
});

test("a table that is too wide is split, and each part repeats the labels", () => {
  const lines = linesOf(ROWS, 23);
  expect(lines.slice(0, 2)).toEqual(["           a     b", "first   1000  2000"]);
  expect(lines.slice(5, 7)).toEqual(["           c", "first   3000"]);
});

test("a value that is wider than the table stays whole", () => {
  const name = `a   ${"long".repeat(10)}`;
  expect(linesOf([...ROWS, [name, "4", "5", "6"]], 30)).toContain(`${name}     4`);
});

test("a character that takes two columns of the terminal counts as two", () => {
  const rows = [
    ["注文", "3"],
    ["mail", "4"],
  ];
  expect(alignRows(rows, "left")).toEqual(["注文  3", "mail  4"]);
});

test("every table fits that has room for its labels and a value, and has each value whole", async () => {
  const lengths = fc.integer({ min: 1, max: 12 }).chain((columns) => {
    const row = fc.array(fc.integer({ min: 6, max: 19 }), { minLength: columns, maxLength: columns });
    return fc.array(row, { minLength: 1, maxLength: 6 });
  });
  await fc.assert(
    fc.property(lengths, fc.integer({ min: 1, max: 6 }), fc.integer({ min: 19, max: 150 }), (sizes, labels, room) => {
      const width = labels * 21 + room;
      const rows = sizes.map((row, y) => row.map((size, x) => `${y}:${x}`.padEnd(size, ".")));
      const text = splitTable(rows, labels, width, "right").flat().join("\n");
      expect(Math.max(...text.split("\n").map(({ length }) => length))).toBeLessThanOrEqual(width);
      expect(new Set(text.trim().split(/\s+/))).toEqual(new Set(rows.flat()));
    }),
  );
});

test.each([
  [{ isTTY: true, columns: 72 }, 72],
  [{ isTTY: true, columns: 0 }, 120],
  [{ isTTY: undefined, columns: undefined }, 120],
])("the width on %j is %i", (stream, width) => {
  const { isTTY, columns } = process.stdout;
  onTestFinished(() => void Object.assign(process.stdout, { isTTY, columns }));
  Object.assign(process.stdout, stream);
  expect(outputWidth()).toBe(width);
});
