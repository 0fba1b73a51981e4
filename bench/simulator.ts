import { program } from "commander";
import { median } from "../src/base/quantiles.ts";
import { DEFAULT_LIMITS } from "../src/raft/options.ts";
import type { Plan } from "../src/tools/testing/simulator/plan.ts";
import { importBuilt } from "./helpers/measured.mjs";

const {
  seeds,
  warm,
  for: forMs,
} = program
  .name("npx tsx bench/simulator.ts")
  .description(
    "Measures how many seconds of virtual time the simulator runs in a second of CPU time: in one thread, with all " +
      "checks, for five peers with the default timing, their faults, and 20 commands a second. The CPU time is that " +
      "of the whole process, with the threads that compile and collect garbage.",
  )
  .option("--seeds <n>", "the number of seeds", Number, 80)
  .option("--for <ms>", "the virtual time of each", Number, 60_000)
  .option("--warm <n>", "the number of warm-up seeds, which are not counted", Number, 20)
  .parse()
  .opts<Record<"seeds" | "for" | "warm", number>>();

const { KeyValueMap } =
  await importBuilt<typeof import("../src/cluster/kv/map/key-value.ts")>("cluster/kv/map/key-value");
const { drawPlan } =
  await importBuilt<typeof import("../src/tools/testing/simulator/plan.ts")>("tools/testing/simulator/plan");
const { runPlan } =
  await importBuilt<typeof import("../src/tools/testing/simulator/run.ts")>("tools/testing/simulator/run");

interface Measured {
  readonly plan: Plan;
  /** Seconds of virtual time in a second of CPU time. */
  readonly rate: number;
  readonly iterationUs: number;
  readonly iterations: number;
  readonly packets: number;
}

const measured: Measured[] = [];
for (let seed = 1; measured.length < warm + seeds; seed++) {
  const plan = drawPlan(seed, { peers: 5, forMs });
  if (plan.heartbeatMs !== 50 || plan.electionMs[0] !== 150 || plan.electionMs[1] !== 300) continue;
  const before = process.cpuUsage();
  const result = await runPlan(plan, { createMachine: () => new KeyValueMap(), workload: undefined });
  const { user, system } = process.cpuUsage(before);
  if (result.violation !== undefined) throw new Error(`seed ${seed}: ${result.violation.message}`);
  const { seconds, turns, packets } = result;
  const [rate, iterationUs] = [seconds / ((user + system) / 1e6), (user + system) / turns];
  measured.push({ plan, rate, iterationUs, iterations: turns / seconds, packets: packets / seconds });
}
measured.splice(0, warm);

const columns = ["seeds", "", "sim s/CPU s", "lowest", "highest", "µs an iter.", "iter. a s", "packets a s"];
console.log(columns.map((column, at) => (at === 1 ? column.padEnd(16) : column.padStart(11))).join("  "));
// Most plans have unusual limits, and many take a snapshot every 10 or 30 entries, to reach states that are rare
// otherwise. These plans are slower, so they are also shown in groups.
const groups: readonly (readonly [title: string, has: (plan: Plan) => boolean])[] = [
  ["all", () => true],
  ["a map in memory", ({ durable }) => !durable],
  ["a durable map", ({ durable }) => durable],
  ["default limits", ({ limits }) => limits.maxMessageBytes === DEFAULT_LIMITS.maxMessageBytes],
  ["rare snapshots", ({ snapshotEvery }) => snapshotEvery >= 100],
];
for (const [title, has] of groups) {
  const some = measured.filter(({ plan }) => has(plan));
  if (some.length > 0) print(title, some);
}

function print(title: string, rows: readonly Measured[]): void {
  const rates = rows.map(({ rate }) => rate);
  const numbers = [median(rates), Math.min(...rates), Math.max(...rates)];
  for (const name of ["iterationUs", "iterations", "packets"] as const)
    numbers.push(median(rows.map((row) => row[name])));
  const cells = numbers.map((number) => number.toFixed(0).padStart(11));
  console.log([String(rows.length).padStart(11), title.padEnd(16), ...cells].join("  "));
}
