import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { CASES, ERRORS, MISTAKES } from "./cases.ts";

function pageOf(path: string): string {
  return readFileSync(new URL(`../../docs/${path}`, import.meta.url), "utf8");
}

/** The lines of a section of the page on state machines. */
function linesOf(heading: string): string[] {
  const sections = pageOf("runtime/state-machines.md").split(/^## /m);
  return sections.find((section) => section.startsWith(heading))?.split("\n") ?? [];
}

it("every row of Errors has cases", () => {
  const rows = linesOf("Errors").filter((line) => line.startsWith("|"));
  const named = rows.slice(2).map((row) => row.split(/\s*\|\s*/)[1]);
  expect(new Set(Object.keys(ERRORS))).toEqual(new Set(named));
});

it("Mistakes lists the mistakes whose cases are simulated, and no other", () => {
  const listed = linesOf("Mistakes").flatMap((line) => /^- (.*)\.$/.exec(line)?.[1] ?? []);
  const simulated = Object.entries(MISTAKES).filter(([, cases]) => cases.some(({ isSimulated }) => isSimulated));
  expect(new Set(listed)).toEqual(new Set(simulated.map(([mistake]) => mistake)));
});

it("the manual states every difference between the engines", () => {
  for (const { page, sentence } of CASES.flatMap(({ except = {} }) => Object.values(except))) {
    expect(pageOf(page).replace(/\s+/g, " "), page).toContain(sentence);
  }
});
