import { join } from "node:path";
import { ratio } from "../src/tools/bench/harness/figures.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { CLIENT_COUNT, COUNT, listOf, option } from "../src/tools/bench/harness/options.ts";
import { compare } from "../src/tools/bench/harness/rounds.ts";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { ROUNDS, runScript, SCRIPT_TIMES } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { Cluster, Setup } from "./watches/cluster-process.ts";

const NOTE = "Each watch has a key of its own, and the puts change these keys in turn.";

await runScript({
  name: "watches",
  summary: "the share of their rate that puts keep beside watches",
  options: {
    watches: option(COUNT, "number of watches", "1000"),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients", "1,64"),
    runs: { ...ROUNDS, default: "7" },
    warmUp: { ...SCRIPT_TIMES.warmUp, default: "1" },
    seconds: { ...SCRIPT_TIMES.seconds, default: "1" },
  },
  async run(context, { watches, outstanding: clientCounts, runs, warmUp, seconds }) {
    await compile(context.folder, ["watches/cluster-process.ts"]);
    await using folder = await subfolder(context);
    const setup: Setup = { build: BUILD, directory: folder.path, watches };
    const options = { execArgv: [], signal: context.signal };
    await using cluster = await forkSubject<Cluster>(join(context.folder, "cluster-process.mjs"), setup, options);
    for (const outstanding of clientCounts) {
      await cluster.besideWatches({ outstanding, seconds: warmUp });
      const contestants = [
        { series: "alone", run: () => cluster.alone({ outstanding, seconds }) },
        { series: "beside watches", run: () => cluster.besideWatches({ outstanding, seconds }) },
      ];
      const rounds = { parameters: { watches, outstanding }, notes: [NOTE], runs };
      await compare(context, rounds, contestants, (own, alone) => ({ share: ratio("calls/s", own, alone) }));
    }
  },
});
