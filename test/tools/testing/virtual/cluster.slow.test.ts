import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { spawnCluster } from "../../../../src/tools/testing/index.ts";
import { compiled } from "../../../built/compiled.ts";
import { exercise, OPTIONS } from "./shared-body.ts";

test("the body that runs on a simulated cluster also runs on threads", async () => {
  await using cluster = await spawnCluster(OPTIONS);
  await exercise(cluster);
});

test("a simulated cluster that is never stopped lets the process end, even with a watch and a timeline", async () => {
  const program = compiled("test/tools/testing/fixtures/forgotten-cluster.ts");
  expect(await promisify(execFile)(process.execPath, [program])).toEqual({ stdout: "1\n", stderr: "" });
});
