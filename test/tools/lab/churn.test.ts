import { expect, it } from "vitest";
import { readLog } from "../../../src/tools/lab/scenarios/churn.ts";
import type { LabHelpers } from "../../../src/tools/testing/lab-helpers.ts";

/** A cluster whose peers have reported these commands, by their index. */
function reporting(commands: Record<number, string>) {
  const committed = async (index: number) => ({ count: index in commands ? 5 : 0, command: commands[index] });
  const wait = (index: number) => (index in commands ? committed(index) : Promise.reject(new Error(`no ${index}`)));
  return { committed, wait } as unknown as LabHelpers;
}

it("reads a log whose first entry was applied before the cluster was watched", async () => {
  expect(await readLog(reporting({ 2: "a", 3: "b" }), 3)).toEqual(["a", "b"]);
});

it("still fails if a later entry was never reported", async () => {
  await expect(readLog(reporting({ 2: "a", 4: "b" }), 4)).rejects.toThrow("no 3");
});
