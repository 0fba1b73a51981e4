import type { Supervisor } from "../src/index.ts";
import type { BenchContext } from "../src/tools/bench/harness/bench.ts";
import { forEachIndex } from "../src/tools/bench/harness/clients.ts";
import { anyFollower, snapshotAll } from "../src/tools/bench/harness/cluster.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { watchIncidents } from "../src/tools/bench/harness/incidents.ts";
import { LONG_TIMEOUT, puts } from "../src/tools/bench/harness/key-value.ts";
import { closedLoop, openLoop } from "../src/tools/bench/harness/loops.ts";
import { option, RUNS, someOf, type Values } from "../src/tools/bench/harness/options.ts";
import { measure, repeat } from "../src/tools/bench/harness/rounds.ts";
import { number } from "../src/tools/text/parsers.ts";
import { loadBuild } from "./helpers/build.ts";
import { BUILD } from "./helpers/measured.mjs";
import { runScript, SCRIPT_TIMES } from "./helpers/script.ts";
import { scrubOrThrow } from "./helpers/scrub-pass.ts";

const KEYS = 10_000;
const OPTIONS = {
  parts: option(someOf(["replace", "scrub"]), "what is measured", "replace,scrub"),
  megabytes: option(number(0, 100_000), "size of the state of the peer that is replaced", "200", "1"),
  runs: { ...RUNS, default: "3" },
  warmUp: SCRIPT_TIMES.warmUp,
  seconds: { ...SCRIPT_TIMES.seconds, default: "4", help: "seconds of the baseline before a replacement" },
};
type Setting = Values<typeof OPTIONS>;

await runScript({
  name: "healing",
  summary: "what clients notice of the replacement of a peer, and of scrubbing",
  options: OPTIONS,
  async run(context, setting) {
    const flotilla = await loadBuild(BUILD);
    for (const part of setting.parts) {
      await using folder = await subfolder(context);
      await using supervisor = await flotilla.Supervisor.start({
        machine: flotilla.durableKeyValueMap,
        directory: folder.path,
      });
      await { replace, scrub }[part](context, supervisor, setting);
    }
  },
});

/** Latencies before and while a follower with a large state is replaced, at 1,000 commands a second without a session. */
async function replace(context: BenchContext, supervisor: Supervisor, setting: Setting): Promise<void> {
  const { megabytes, runs, seconds, warmUp } = setting;
  const [session, value] = [supervisor.session(), "x".repeat(10_000)];
  await forEachIndex(100 * megabytes, 100, (at) =>
    session.propose({ op: "put", key: `large ${at}`, value }, LONG_TIMEOUT),
  );
  await snapshotAll(supervisor.peers);
  const incidents = await watchIncidents(supervisor);
  const sample = async (length: number, during?: () => Promise<unknown>) => {
    const loop = { rate: 1_000, warmUp: 0, seconds: length, during, signal: context.signal };
    const run = await openLoop(supervisor, puts(supervisor, 256, { keys: KEYS }), loop);
    const { latencies, lateness, failures, failure } = run;
    const figures = { ...latencies.percentiles(50, 99, 100), calls: lateness.count, failed: failures };
    return { figures, latencies, failure, incidents: incidents.take(run.incidents) };
  };
  await sample(warmUp);
  const parameters = { part: "replace", megabytes };
  const all = await repeat(context, { parameters, runs }, async () => {
    const before = await sample(seconds);
    const { id } = await anyFollower(supervisor);
    return { before, meanwhile: await sample(0, () => supervisor.replacePeer(id)) };
  });
  for (const series of ["before", "meanwhile"] as const) {
    const samples = all.map((run) => run[series]);
    context.report({ series, parameters }, samples);
  }
}

/** Throughput during a pass of scrubbing, and then for as long without one. */
async function scrub(context: BenchContext, supervisor: Supervisor, { runs, warmUp }: Setting): Promise<void> {
  const put = puts(supervisor.session(), 256, { keys: KEYS });
  const incidents = await watchIncidents(supervisor);
  let made = 0;
  const rateOf = async (seconds: number, during?: () => Promise<unknown>) => {
    const loop = { outstanding: 64, warmUp: 0, seconds, during, signal: context.signal };
    const { done, span, failure } = await closedLoop(supervisor, () => put(made++), loop);
    if (failure !== undefined) throw new Error(failure);
    return { rate: done / span.seconds, seconds: span.seconds };
  };
  await rateOf(warmUp);
  await measure(context, { parameters: { part: "scrub" }, runs }, async () => {
    const { rate, seconds } = await rateOf(0, () => scrubOrThrow(supervisor));
    const figures = { "commits/s meanwhile": rate, "commits/s without": (await rateOf(seconds)).rate, seconds };
    return { figures, incidents: incidents.take() };
  });
}
