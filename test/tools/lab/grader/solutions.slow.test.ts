import { describe, expect, it } from "vitest";
import { tests } from "../../../../src/tools/lab/grader/tests.ts";

// The command's tests run plain.ts.
describe.each(["loops.ts", "ticks.js"])("the solution %s", (name) => {
  it.each(tests.filter(({ kind }) => kind !== "script"))("passes $name", async (test) => {
    const { default: Class } = await import(new URL(`fixtures/${name}`, import.meta.url).href);
    const { failure } = await test.grade(1, (sandbox) => sandbox.run(Class));
    expect(failure?.message).toBeUndefined();
  });
});
