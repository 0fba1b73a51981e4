import { expect, test } from "vitest";
import { headingOf, linesOf } from "../../../src/tools/testing/timeline-layout.ts";

test("an event begins below the name of its column, and its further lines are indented", () => {
  const layout = { timeWidth: 9, columnWidth: 5, rule: "|" } as const;
  expect([headingOf(layout, ["a", "b"]), ...linesOf(layout, "0.100", 1, "one\r\ntwo")]).toEqual([
    "seconds  a    b",
    "0.100    |    one",
    "         |      two",
  ]);
});

test("a long time does not run into the text", () => {
  expect(linesOf({ timeWidth: 9, columnWidth: 5 }, "86400.000", 0, "one")).toEqual(["86400.000 one"]);
});
