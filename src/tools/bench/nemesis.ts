import { Draw } from "../testing/simulator/draw.ts";
import { integer } from "../text/parsers.ts";
import { startAnyCluster } from "./harness/any-cluster.ts";
import { defineBench, type Row, type RunContext } from "./harness/bench.ts";
import { clockOf } from "./harness/clock.ts";
import type { Sample } from "./harness/figures.ts";
import { checkSuccess } from "./harness/load.ts";
import { openLoop } from "./harness/loops.ts";
import { combinations, listOf, option, someOf, TIMES } from "./harness/options.ts";
import { sweep } from "./harness/rounds.ts";
import { VIRTUAL_OPTIONS, virtualRow } from "./harness/virtual.ts";
import { checkHistory, recordCalls } from "./nemesis/calls.ts";
import { figuresOf, timelineOf } from "./nemesis/effects.ts";
import { casesOf, type Episode, type FaultCase, runSchedule } from "./nemesis/schedule.ts";

const WARM_UP_SECONDS = 1;
const NOTE =
  'Each run injects every fault once, for a second, in an order that its seed decides. Half of the calls are linearizable queries, and half are commands without a session, which may fail when their leader is lost. "without service" is the longest time in which no call succeeded, so it is at least the interval between two calls. "max" is the slowest call that succeeded. A call counts towards the latest fault before its end.';
const TRANSFER_NOTE = "A transfer takes as long as it needs.";
const WHOLE_NOTE =
  'The rows without a fault are of whole runs. Only "calls checked" includes the warm-up. No history violates linearizability: the benchmark would have failed.';

export const nemesis = defineBench({
  name: "nemesis",
  summary: "what clients see while peers crash, pause and are partitioned, and whether it is linearizable",
  options: {
    faults: option(
      someOf(["crash", "pause", "partition", "transfer"]),
      "the faults, each of the leader and of a follower; also transfer, a planned handover",
      "crash,pause,partition",
    ),
    peers: option(listOf(integer(3, 64)), "numbers of peers", "3"),
    rate: option(listOf(integer(1, 100_000)), "calls a second, all of which are kept in memory", "1000"),
    runs: TIMES.runs,
    ...VIRTUAL_OPTIONS,
  },
  async run(context, { faults, peers, rate, runs, virtual, seed }) {
    const cases = casesOf(faults);
    const rowOf = (parameters: Row["parameters"], ...notes: string[]) =>
      virtualRow({ virtual, seed }, { parameters, notes });
    const rows = combinations({ peers, rate }).map((load) => ({ ...rowOf(load, WHOLE_NOTE), load }));
    const effectsOf = new Map<Sample, Run["effects"]>();
    const report = (row: Row, samples: readonly Sample[]) => {
      for (const one of cases) {
        const effects = samples.flatMap((whole) => effectsOf.get(whole)?.get(one) ?? []);
        const notes = one.fault === "transfer" ? [NOTE, TRANSFER_NOTE] : [NOTE];
        context.report(rowOf({ ...one, ...row.parameters }, ...notes), effects);
      }
      context.report(row, samples);
    };
    await sweep({ ...context, report }, rows, runs, async ({ load }, round) => {
      const { whole, effects } = await runOnce(context, { ...load, cases, virtual, seed: (seed + round - 1) >>> 0 });
      effectsOf.set(whole, effects);
      return whole;
    });
  },
});

interface Setting extends Readonly<Record<"peers" | "rate" | "seed", number>> {
  readonly cases: readonly FaultCase[];
  readonly virtual: boolean;
}

interface Run {
  /** All calls after the warm-up. */
  readonly whole: Sample;
  readonly effects: ReadonlyMap<FaultCase, Sample>;
}

async function runOnce(context: RunContext, setting: Setting): Promise<Run> {
  const { loop, history, calls, origin, episodes } = await observe(context, setting);
  checkSuccess(loop, "calls");
  const undecided = await checkHistory(history, setting.seed, context.signal);
  const whole = {
    figures: { ...loop.latencies.percentiles(50, 90, 99, 100), failed: loop.failures, "calls checked": calls.length },
    latencies: loop.latencies,
    failure: loop.failure,
    incidents: [...loop.incidents, ...undecided],
    timeline: timelineOf(origin, episodes, calls),
  };
  return { whole, effects: new Map(episodes.map((one) => [one.faultCase, { figures: figuresOf(one, calls) }])) };
}

/**
 * Runs the schedule on a new cluster under load, and stops the cluster. Half of the calls are linearizable queries. The
 * others are commands without a session, which are not resent if their outcome is unknown. A partition cuts a peer off
 * from the others, but not from the clients.
 */
async function observe(context: RunContext, setting: Setting) {
  const { signal } = context;
  const { peers, rate, cases, seed } = setting;
  await using cluster = await startAnyCluster(context, { peers, restart: false }, setting);
  const { supervisor, incidents } = cluster;
  const { history, call, ended } = recordCalls(cluster, rate, new Draw(seed, "calls"));
  let origin = 0;
  let episodes: Episode[] = [];
  const during = async () => {
    origin = clockOf(supervisor).now();
    episodes = await runSchedule(cluster, cases, new Draw(seed, "schedule"), signal);
  };
  const loop = await openLoop(supervisor, call, { rate, warmUp: WARM_UP_SECONDS, during, signal });
  return { loop: { ...loop, incidents: incidents.take(loop.incidents) }, history, calls: ended(), origin, episodes };
}
