import { writeFileSync } from "node:fs";
import Module from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import { simulateCluster } from "../../src/tools/testing/index.ts";
import { temporaryFolder } from "../actors/fixtures/cluster.ts";

test.for([
  { name: "sum.mjs", parameter: "amount" },
  { name: "sum.mts", parameter: "amount: number" },
])("a simulated cluster loads $name where registering hooks throws, as in Jest", async ({ name, parameter }) => {
  const file = join(temporaryFolder(), name);
  writeFileSync(
    file,
    `export default class Sum {
      state = { sum: 0 };
      apply(${parameter}) { return (this.state.sum += amount); }
    }`,
  );
  vi.spyOn(Module, "registerHooks").mockImplementation(() => {
    throw new Error("the test runner forbids hooks");
  });
  await using cluster = await simulateCluster({ machine: pathToFileURL(file) });
  expect(await cluster.propose(5)).toMatchObject({ result: 5 });
});
