import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { CASES, ERRORS, MISTAKES } from "./cases.ts";

function pageOf(path: string): string {
  return readFileSync(new URL(`../../docs/${path}`, import.meta.url), "utf8");
}

/** The cells of the table in a section of the rules, without its head. */
function rowsOf(heading: string): string[][] {
  const sections = pageOf("runtime/state-machines.md").split(/^## /m);
  const lines = sections.find((section) => section.startsWith(heading))?.split("\n") ?? [];
  const rows = lines.filter((line) => line.startsWith("|")).slice(2);
  return rows.map((row) => row.split(/\s*\|\s*/).slice(1, -1));
}

it("every row of Errors has cases", () => {
  expect(new Set(Object.keys(ERRORS))).toEqual(new Set(rowsOf("Errors").map(([what]) => what)));
});

it("every row of Mistakes has cases, which are simulated if the row says so", () => {
  const rows: Record<string, boolean> = {};
  let member = "";
  for (const [named, mistake, outcome = ""] of rowsOf("Mistakes")) {
    member = named || member;
    rows[`${member} ${mistake}`] = outcome.includes("`simulate`");
  }
  const rules = Object.entries(MISTAKES).map(([rule, cases]) => [rule, cases.some(({ isSimulated }) => isSimulated)]);
  expect(Object.fromEntries(rules)).toEqual(rows);
});

it("the manual states every difference between the engines", () => {
  for (const { page, sentence } of CASES.flatMap(({ except = {} }) => Object.values(except))) {
    expect(pageOf(page).replace(/\s+/g, " "), page).toContain(sentence);
  }
});
