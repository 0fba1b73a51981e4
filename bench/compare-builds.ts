import { join } from "node:path";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { CLIENT_COUNT, combinations, listOf, option, someOf, TIMES } from "../src/tools/bench/harness/options.ts";
import { interleave } from "../src/tools/bench/harness/rounds.ts";
import { UsageError } from "../src/tools/text/usage-error.ts";
import type { Cluster, Setup } from "./compare-builds/cluster-process.ts";
import { entryPointsOf } from "./helpers/checkouts.mjs";
import { runScript } from "./helpers/script.ts";
import { forkSubject, startEach } from "./helpers/subject.ts";

// Each clone gets a process with a cluster of three peers. Name a clone twice to see the noise. A folder that ends in
// `dist` is measured as it is, and any other is built on demand.

const ROUND_SECONDS = 1 / 8;
const PROGRAM = new URL("compare-builds/cluster-process.ts", import.meta.url);

await runScript({
  name: "compare-builds",
  summary: "versions of flotilla, in interleaved rounds of an eighth of a second",
  positionals: "<clone> <clone>...",
  options: {
    load: option(someOf(["put", "session", "get", "mixed"]), "put, session, get, or mixed: nine gets for a put", "put"),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients", "1,64,1000,4000"),
    warmUp: { ...TIMES.warmUp, default: "3" },
    seconds: TIMES.seconds,
  },
  async run(context, { warmUp: warmUpSeconds, seconds, ...lists }) {
    const { positionals: clones, signal } = context;
    if (clones.length < 2) throw new UsageError(`expected the folders of two clones or more, got "${clones}"`);
    const builds = await entryPointsOf(clones);
    for (const parameters of combinations(lists)) {
      context.progress(`${parameters.load}, ${parameters.outstanding} outstanding`);
      await using folder = await subfolder(context);
      await using clusters = await startEach(builds, (build, at) => {
        const setup: Setup = { ...parameters, build, directory: join(folder.path, `${at}`), seconds: ROUND_SECONDS };
        return forkSubject<Cluster>(PROGRAM, setup, { signal });
      });
      const quiet = { ...context, progress() {} };
      const roundsOf = (total: number) => ({ parameters, runs: Math.ceil(total / ROUND_SECONDS) });
      await interleave(
        quiet,
        roundsOf(warmUpSeconds),
        clusters.map(({ warmUp }) => warmUp),
      );
      await interleave(
        quiet,
        roundsOf(seconds),
        clusters.map(({ measure }) => measure),
      );
      const totals = await Promise.all(clusters.map(({ totals }) => totals()));
      for (const [at, figures] of totals.entries()) {
        const relative = figures["calls/s"] / (totals[0]?.["calls/s"] ?? Number.NaN);
        const counts = { "p50 ms": figures.calls, "p99 ms": figures.calls };
        const incidents = (await clusters[at]?.incidents()) ?? [];
        context.report({ series: `${clones[at]}`, parameters }, [
          { figures: { ...figures, "× the first": relative }, counts, incidents },
        ]);
      }
    }
  },
});
