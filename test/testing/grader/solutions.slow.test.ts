import { describe, expect, it } from "vitest";
import { Sandbox } from "../../../src/testing/grader/sandbox.ts";
import { tests } from "../../../src/testing/grader/tests.ts";

// The command's tests run plain.ts.
describe.each(["loops.ts", "ticks.js"])("the solution %s", (name) => {
  it.each(tests.filter(({ kind }) => kind === "lab"))("passes $name", async (test) => {
    const { default: Class } = await import(new URL(`fixtures/${name}`, import.meta.url).href);
    const failure = await new Sandbox({ ...test, run: async (sandbox) => void (await test.run(sandbox)) }, 1).run(
      Class,
    );
    expect(failure?.message).toBeUndefined();
  });
});
