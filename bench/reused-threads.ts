import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { COUNT, COUNT_OR_ZERO, option, someOf } from "../src/tools/bench/harness/options.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { Clusters, Setup } from "./reused-threads/clusters-process.ts";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const CASES = ["map", "javascript", "typescript", "objects"] as const satisfies Setup["name"][];
const NOTE = "Each round is a new process, and gives the mean of its clusters, with all threads and child processes.";

const MACHINE = `export default class Counter {
  count = 0;
  apply() { return ++this.count; }
  query() { return this.count; }
  snapshot() { return Buffer.from(String(this.count)); }
  restore(bytes) { this.count = Number(Buffer.from(bytes).toString()); }
}`;
const MODULES = {
  "machine.mjs": MACHINE,
  "machine.mts": MACHINE.replace("count = 0", "count: number = 0"),
  "classes.mjs": "export default { Counter: class Counter { count = 0; add() { return ++this.count; } } };",
};

await runScript({
  name: "reused-threads",
  summary: "the CPU time of a start, ten commands and a stop, with reuseThreads and without; needs Linux",
  options: {
    cases: option(someOf(CASES), "the built-in map, a machine in either language, or `open`", CASES.join()),
    skipped: option(COUNT_OR_ZERO, "clusters that warm a process up", "5", "1"),
    clusters: option(COUNT, "clusters that are measured after those", "10", "1"),
    before: folderOption("another built checkout, which then runs without the option"),
    runs: ROUNDS,
  },
  async run(context, { cases, skipped, clusters, before, runs }) {
    await compile(context.folder, ["reused-threads/clusters-process.ts"]);
    // Inside the repository, where tsx is installed.
    await using modules = await subfolder({ folder: ROOT }, ".bench-");
    for (const [file, text] of Object.entries(MODULES)) await writeFile(join(modules.path, file), text);
    const baseline = before === undefined ? BUILD : await buildOf(before);
    const inProcess = async (setup: Setup) => {
      const options = { execArgv: [], signal: context.signal };
      await using subject = await forkSubject<Clusters>(join(context.folder, "clusters-process.mjs"), setup, options);
      await subject.cpuMs(skipped);
      return { figures: { "CPU ms": (await subject.cpuMs(clusters)) / clusters } };
    };
    for (const name of cases) {
      const setup = { name, modules: modules.path };
      await compareWithFirst(context, { parameters: { case: name }, notes: [NOTE], runs }, [
        { series: "reused threads", run: () => inProcess({ ...setup, build: BUILD, options: { reuseThreads: true } }) },
        { series: "new threads", run: () => inProcess({ ...setup, build: baseline, options: {} }) },
      ]);
    }
  },
});
