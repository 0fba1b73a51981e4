import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { makeProject } from "./project.ts";

// A user's benchmark on the built package, in which the loops and the test clusters are in different bundles.

const scriptFor = (start: string) => `
  import { benchmark, openLoop } from "flotilla/bench";
  import { KvClient } from "flotilla/kv";
  import { ${start} } from "flotilla/testing";

  const results = await benchmark({
    name: "latency under loss",
    over: { drop: [0, 0.05] },
    runs: 1,
    async run({ drop }) {
      await using cluster = await ${start}({ peers: 3 });
      await cluster.faults.all({ drop });
      const kv = new KvClient(cluster);
      return await openLoop(cluster, (count) => kv.put(\`key \${count}\`, "x"), { rate: 200, seconds: 0.1, warmUp: 0 });
    },
  });
  console.log(results.length, "results");`;

test.each([
  ["spawnCluster", "Node v", "virtual"],
  ["simulateCluster", "virtual", "calls/s"],
])("a script with %s shows its progress, prints its table and exits", async (start, shown, absent) => {
  await using project = await makeProject();
  await project.write("bench.ts", scriptFor(start));
  const args = ["--import", "tsx", "bench.ts"];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: project.folder });
  expect(stderr).toContain("latency under loss: drop 0.05\n");
  expect(stdout).toMatch(/latency under loss\n.*failed.*flotilla +0\.05 .*2 results\n$/s);
  expect(stdout).toContain(shown);
  expect(stdout).not.toContain(absent);
});
