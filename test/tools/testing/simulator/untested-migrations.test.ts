import { readFile } from "node:fs/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { simulateSeeds } from "../../../../src/cli/simulate/command.ts";
import { simulate } from "../../../../src/tools/testing/simulator/simulate.ts";

const SHORT = { seeds: [1, 2], forMs: 200, threads: 0 } as const;
const MIGRATING = "test/tools/testing/simulator/fixtures/migrating-tally.ts";

test("the report says once that migrate was never called, and names a section of the guide", async () => {
  const { failures, warnings } = await simulate({ ...SHORT, machine: MIGRATING });
  expect(failures).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining("migrate() of the state machine was never called")]);
  const [, heading, page = ""] = /"(.*)" in (\S+)/.exec(warnings.join()) ?? [];
  expect(await readFile(page, "utf8")).toContain(`\n## ${heading}\n`);
});

test("a machine without migrate gets no warning", async () => {
  const machine = new URL("./fixtures/durable-tally.ts", import.meta.url);
  expect((await simulate({ ...SHORT, machine })).warnings).toEqual([]);
});

test("a class of objects with migrate gets the warning too", async () => {
  const source = `export default class Counter { static version = 1; count = 0; add() { this.count++; } migrate() {} }
    export const simulation = { calls: { add: () => [] } };`;
  const { warnings } = await simulate({ ...SHORT, machine: `data:text/javascript,${encodeURIComponent(source)}` });
  expect(warnings).toEqual([expect.stringContaining("migrate() of Counter was never called")]);
  expect(await readFile(/docs\S+/.exec(warnings.join())?.[0] ?? "", "utf8")).toContain("migration");
});

test("the command prints the warning before its verdict, and succeeds", async () => {
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  expect(await simulateSeeds(["--seeds", "1", "--for", "200ms", "--threads", "0", "--machine", MIGRATING])).toBe(0);
  expect(write.mock.calls.join("")).toMatch(/^warning: migrate\(\) .* never called.*\nall holds: /);
});
