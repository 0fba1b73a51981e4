import { expect, test } from "vitest";
import { slowFirst, withRenewals } from "./sequencer.ts";

function order(...names: string[]): string[] {
  const files = names.map((name) => ({ name, moduleId: `/repo/test/${name}.test.ts` }));
  return slowFirst(files).map(({ name }) => name);
}

test("slow files run first", () => {
  expect(order("q", "a.slow", "b.slow", "lab/x.slow", "lab/y.slow", "r", "c.slow", "d.slow").join(" ")).toBe(
    "a.slow b.slow lab/x.slow lab/y.slow c.slow d.slow q r",
  );
});

test("the graders' files are ordered like any others", () => {
  expect(order("a.slow", "lab/grader/g.slow", "lab/x.slow")).toEqual(["a.slow", "lab/grader/g.slow", "lab/x.slow"]);
});

test("no file is lost if there are only the lab's files, or none of them", () => {
  expect(order("lab/x.slow", "lab/y.slow")).toEqual(["lab/x.slow", "lab/y.slow"]);
  expect(order("q", "a.slow")).toEqual(["a.slow", "q"]);
});

test("a quick isolated file follows every tenth slow shared one, as long as there are any", () => {
  const filesOf = (...names: string[]) => names.map((name) => ({ name, moduleId: `/repo/test/${name}.test.ts` }));
  const slow = (count: number) => Array<string>(count).fill("s.slow");
  const names = (isolated: string[], shared: string[]) =>
    withRenewals(filesOf(...isolated), filesOf(...shared)).map(({ name }) => name);
  expect(names(["i.slow", "a", "b"], [...slow(11), "q"])).toEqual(["i.slow", "a", ...slow(10), "b", "s.slow", "q"]);
  expect(names(["a"], slow(21))).toEqual([...slow(10), "a", ...slow(11)]);
});
