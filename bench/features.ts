import { join } from "node:path";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { option, someOf } from "../src/tools/bench/harness/options.ts";
import { findProgram } from "../src/tools/bench/harness/process.ts";
import { interleave } from "../src/tools/bench/harness/rounds.ts";
import { number } from "../src/tools/text/parsers.ts";
import type { CaseSubject, Setup } from "./features/case-process.ts";
import { CASES, NEED_ETCD } from "./features/cases.ts";
import type { Measurement } from "./features/trial.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { folderOption, PROFILE, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";

const NAMES = Object.keys(CASES);
const NOTE =
  "CPU time covers all threads and child processes. Each case runs in a fresh process, so small figures include compilation.";

await runScript({
  name: "features",
  summary: "the CPU time of many features, each beside a baseline that does similar work; needs Linux",
  options: {
    cases: option(someOf(NAMES), "what is measured", NAMES.join()),
    scale: option(number(0.001, 100), "multiplies the sizes of all cases", "1", "0.01"),
    before: folderOption("a checkout with an earlier build, which is measured too"),
    profile: PROFILE,
    runs: ROUNDS,
  },
  async run(context, { cases, scale, before, profile, runs }) {
    await compile(context.folder, ["features/case-process.ts"]);
    const builds = Object.entries({ "this build": BUILD, ...(before && { before: await buildOf(before) }) });

    async function runCase(name: string, build: string): Promise<Measurement[]> {
      await using folder = await subfolder(context);
      const setup: Setup = { name, build, scale, folder: folder.path, checkout: join(import.meta.dirname, "..") };
      const options = { execArgv: profile, signal: context.signal };
      await using subject = await forkSubject<CaseSubject>(join(context.folder, "case-process.mjs"), setup, options);
      return await subject.run();
    }

    for (const name of cases) {
      if (NEED_ETCD.includes(name) && findProgram("etcd") === undefined) {
        context.skip(`${name}: needs etcd in the PATH`);
        continue;
      }
      const contestants = builds.map(([, build]) => runCase.bind(undefined, name, build));
      const rounds = await interleave(context, { parameters: { case: name }, runs }, contestants);
      for (const [row, { work, baseline }] of (rounds[0]?.[0] ?? []).entries()) {
        for (const [at, [series]] of builds.entries()) {
          const samples = rounds.flatMap((round) => round[at]?.[row] ?? []).map(sampleOf);
          context.report({ series, parameters: { case: name, work, baseline: baseline.name }, notes: [NOTE] }, samples);
        }
      }
    }
  },
});

function sampleOf({ cpuMs, baseline }: Measurement) {
  return { figures: { "CPU ms": cpuMs, "baseline CPU ms": baseline.cpuMs, ratio: cpuMs / baseline.cpuMs } };
}
