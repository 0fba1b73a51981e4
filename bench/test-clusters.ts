import { join } from "node:path";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { Setup, Tests } from "./test-clusters/test-process.ts";

const KINDS = ["spawnCluster", "simulateCluster"] as const;
const NOTE = "The first test of a process includes loading and compiling the code that the cluster runs.";

await runScript({
  name: "test-clusters",
  summary: "the CPU time of the README's test, on threads and in virtual time",
  options: { runs: { ...ROUNDS, default: "5" } },
  async run(context, { runs }) {
    await compile(context.folder, ["test-clusters/test-process.ts"]);
    const setup: Setup = { build: BUILD };
    const options = { execArgv: [], signal: context.signal };
    await using tests = await forkSubject<Tests>(join(context.folder, "test-process.mjs"), setup, options);
    const contestants = KINDS.map((series) => ({
      series,
      run: async () => ({ figures: { "CPU ms": await tests.cpuMs(series) } }),
    }));
    await compareWithFirst(context, { parameters: { test: "the first" }, notes: [NOTE], runs: 1 }, contestants);
    await compareWithFirst(context, { parameters: { test: "a later one" }, runs }, contestants);
  },
});
