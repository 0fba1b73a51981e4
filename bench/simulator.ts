import { DEFAULT_LIMITS } from "../src/raft/options.ts";
import { nextIteration } from "../src/timers.ts";
import type { Sample } from "../src/tools/bench/harness/figures.ts";
import { startSpan } from "../src/tools/bench/harness/meter.ts";
import { COUNT, COUNT_OR_ZERO, option } from "../src/tools/bench/harness/options.ts";
import type { Plan } from "../src/tools/testing/simulator/plan.ts";
import { importBuilt } from "./helpers/measured.mjs";
import { runScript } from "./helpers/script.ts";

const { KeyValueMap } =
  await importBuilt<typeof import("../src/cluster/kv/map/key-value.ts")>("cluster/kv/map/key-value");
const { drawPlan } =
  await importBuilt<typeof import("../src/tools/testing/simulator/plan.ts")>("tools/testing/simulator/plan");
const { runPlan } =
  await importBuilt<typeof import("../src/tools/testing/simulator/run.ts")>("tools/testing/simulator/run");

const NOTE =
  "It runs in one thread, with all checks, for five peers with the default timing, their faults, and 20 commands a " +
  "second. The CPU time is that of the whole process, with the threads that compile and collect garbage.";

// Most plans have unusual limits, and many take a snapshot every 10 or 30 entries, to reach states that are rare
// otherwise. These plans are slower, so they are also shown in groups.
const GROUPS: Readonly<Record<string, (plan: Plan) => boolean>> = {
  all: () => true,
  "a map in memory": ({ durable }) => !durable,
  "a durable map": ({ durable }) => durable,
  "default limits": ({ limits }) => limits.maxMessageBytes === DEFAULT_LIMITS.maxMessageBytes,
  "rare snapshots": ({ snapshotEvery }) => snapshotEvery >= 100,
};

await runScript({
  name: "simulator",
  summary: "how many seconds of virtual time the simulator runs in a second of CPU time",
  options: {
    seeds: option(COUNT, "number of seeds", "80", "5"),
    forMs: { ...option(COUNT, "milliseconds of virtual time for each", "60000", "5000"), flag: "for" },
    warm: option(COUNT_OR_ZERO, "number of warm-up seeds, which are not counted", "20", "1"),
  },
  async run(context, { seeds, forMs, warm }) {
    const measured: { plan: Plan; sample: Sample }[] = [];
    for (let seed = 1; measured.length < warm + seeds; seed++) {
      const plan = drawPlan(seed, { peers: 5, forMs });
      if (plan.heartbeatMs !== 50 || plan.electionMs[0] !== 150 || plan.electionMs[1] !== 300) continue;
      // A simulation never yields, so signals are handled between two.
      await nextIteration();
      context.signal.throwIfAborted();
      measured.push({ plan, sample: await measurePlan(seed, plan) });
    }
    for (const [plans, has] of Object.entries(GROUPS)) {
      const samples = measured.slice(warm).flatMap(({ plan, sample }) => (has(plan) ? sample : []));
      if (samples.length > 0) context.report({ parameters: { plans, seeds: samples.length }, notes: [NOTE] }, samples);
    }
  },
});

async function measurePlan(seed: number, plan: Plan): Promise<Sample> {
  const endSpan = startSpan();
  const result = await runPlan(plan, { createMachine: () => new KeyValueMap(), workload: undefined });
  const { cpuSeconds } = endSpan();
  if (result.violation !== undefined) throw new Error(`seed ${seed}: ${result.violation.message}`);
  const { seconds, turns, packets } = result;
  return {
    figures: {
      "virtual s a CPU s": seconds / cpuSeconds,
      "CPU µs an iteration": (cpuSeconds * 1e6) / turns,
      "iterations a virtual s": turns / seconds,
      "packets a virtual s": packets / seconds,
    },
  };
}
