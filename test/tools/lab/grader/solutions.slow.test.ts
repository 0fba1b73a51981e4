import { describe, expect, it } from "vitest";
import { tests } from "../../../../src/tools/lab/grader/tests.ts";
import { isSoak } from "../../../built/seed.ts";

// The command's tests run plain.ts through all tests. Outside the soak, these two take turns at the lab's.
describe.each([
  ["loops.ts", 0],
  ["ticks.js", 1],
])("the solution %s", (name, turn) => {
  const labTests = tests.filter(({ kind }) => kind === "lab").filter((_, at) => isSoak() || at % 2 === turn);
  it.each([...labTests, ...tests.filter(({ kind }) => kind === "search")])("passes $name", async (test) => {
    const { default: Class } = await import(new URL(`fixtures/${name}`, import.meta.url).href);
    const { failure } = await test.grade(1, (sandbox) => sandbox.run(Class));
    expect(failure?.message).toBeUndefined();
  });
});
