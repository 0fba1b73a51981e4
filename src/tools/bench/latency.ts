import { seededRandom } from "../../base/random.ts";
import type { SupervisorOptions } from "../../cluster/options/supervisor-options.ts";
import type { Durability } from "../../storage/store.ts";
import { delay } from "../../timers.ts";
import { integer, number } from "../text/parsers.ts";
import { UsageError } from "../text/usage-error.ts";
import { type AnyCluster, startAnyCluster } from "./harness/any-cluster.ts";
import { defineBench, type ProgressContext, type Row, Unmeasurable } from "./harness/bench.ts";
import { clockOf, wait } from "./harness/clock.ts";
import {
  applyConditions,
  CONDITION_OPTIONS,
  type Conditions,
  conditionsOf,
  hasFaults,
  rowUnder,
} from "./harness/conditions.ts";
import { percentilesOf, type Sample, withOutcomes } from "./harness/figures.ts";
import { isolated } from "./harness/isolated.ts";
import { fill, KEYS, keyOf, keysIn, LONG_TIMEOUT, type MapKind, mapOptions } from "./harness/key-value.ts";
import { whileLed } from "./harness/leader.ts";
import { checkSuccess, sampleOf } from "./harness/load.ts";
import { type LoopTimes, type OpenLoopRun, openLoop, openLoopMicros } from "./harness/loops.ts";
import { BYTES, combinations, DURABILITIES, listOf, option, PEER_COUNTS, TIMES } from "./harness/options.ts";
import { sweep } from "./harness/rounds.ts";
import { VIRTUAL_OPTIONS, type VirtualValues, virtualRow } from "./harness/virtual.ts";
import { withOwnCalls } from "./own-machine/calls.ts";
import { ANY_MACHINE, MODULE_OPTIONS, nameOf, type OwnMachine, ownMachineOf } from "./own-machine/modules.ts";

/** How long a cluster idles after it was filled, so that the resulting garbage collection does not affect the figures. */
const REST_MS = 1_000;
/** The default rates for a state machine of unknown speed. */
const OWN_RATES = [10, 100, 1_000];
const NOTE =
  'Latencies count from when a command was due. They include how late the loop itself was ("loop late"), since the clients are in the app\'s thread, which also encodes the commands and receives the results. The loop sends the commands that are due once a millisecond, which alone adds half a millisecond on average.';
const VIRTUAL_NOTE = "Latencies count from when a command was due.";

export const latency = defineBench({
  name: "latency",
  summary: "latencies in an open loop at fixed rates; on threads also while all peers take snapshots",
  options: {
    rate: {
      virtual: "1000",
      ...option(
        listOf(integer(1, 1e6)),
        `commands a second; with a module ${OWN_RATES}`,
        "1000,10000,50000",
        "1000,10000",
      ),
    },
    peers: PEER_COUNTS,
    bytes: BYTES,
    durability: { ...DURABILITIES, virtual: false },
    stateMb: {
      ...option(number(0.001, 10_000), "size of the state that snapshots are taken of", "100", "10"),
      virtual: false,
    },
    machine: { ...ANY_MACHINE, virtual: "memory" },
    ...MODULE_OPTIONS,
    ...CONDITION_OPTIONS,
    ...TIMES,
    warmUp: { ...TIMES.warmUp, virtual: "0" },
    ...VIRTUAL_OPTIONS,
  },
  async run(context, { peers, bytes, stateMb, runs, seconds, warmUp, machine: named, ...values }, specified) {
    const { virtual, seed } = values;
    const isOwn = typeof named === "string";
    const stray = ["bytes", "state-mb"].find((flag) => isOwn && specified.has(flag));
    if (stray) throw new UsageError(`--${stray} is for the built-in maps: with a module, use --commands and --fill`);
    const lists = {
      durability: values.durability,
      machine: isOwn ? [ownMachineOf(named, values, specified)] : named,
      rate: isOwn && !specified.has("rate") ? OWN_RATES : values.rate,
      snapshots: virtual ? (["none"] as const) : (["none", "all the time"] as const),
      peers,
      conditions: conditionsOf(values, specified),
    };
    const rows = combinations<Pick<Setting, keyof typeof lists>>(lists).map((varied) => {
      const { durability, rate, snapshots, peers, conditions } = varied;
      const machine = nameOf(varied.machine);
      const subject = isOwn ? { durability, machine, fill: values.fill } : { bytes, durability, machine, stateMb };
      const setting = { ...varied, bytes, stateMb, seconds, warmUp, virtual };
      const row = virtual
        ? { parameters: { rate, peers, machine, ...(isOwn && { fill: values.fill }) }, notes: [VIRTUAL_NOTE] }
        : { parameters: { rate, peers, ...subject, snapshots }, notes: [NOTE] };
      return { ...virtualRow(values, rowUnder<Row>(conditions, row)), setting };
    });
    await sweep(context, rows, runs, (row, round) => {
      const setting = { ...row.setting, seed: (seed + round - 1) >>> 0 };
      return virtual ? runLatency(context, setting) : isolated(context, "latency", runLatency, setting);
    });
  },
});

interface Setting extends LoopTimes, VirtualValues, Readonly<Record<"rate" | "peers" | "bytes" | "stateMb", number>> {
  readonly machine: MapKind | OwnMachine;
  readonly durability: Durability;
  readonly conditions: Conditions;
  readonly snapshots: "none" | "all the time";
}

/** The options of a cluster, and the commands for it. */
interface Commands {
  readonly cluster: SupervisorOptions;
  /** Writes the initial state. @returns the call that the loop repeats, which the signal ends. */
  prepare(cluster: AnyCluster): Promise<(signal: AbortSignal) => Promise<unknown>>;
}

/** @public Imported by name in the process that `isolated` starts. */
export function runLatency(context: ProgressContext, setting: Setting): Promise<Sample> {
  const { machine, stateMb, bytes, virtual, seed } = setting;
  if (typeof machine !== "string") {
    return withOwnCalls(context, machine, (context, calls) =>
      runAtRate(context, setting, {
        cluster: { machine: calls.machine },
        prepare: (cluster) => calls.fill(cluster).then(() => (signal) => calls.propose(cluster.supervisor, { signal })),
      }),
    );
  }
  const keys = virtual ? KEYS : keysIn(stateMb, bytes);
  const random = seededRandom(seed);
  return runAtRate(context, setting, {
    cluster: mapOptions(machine),
    async prepare({ supervisor }) {
      // The size of the state has no effect on virtual time.
      if (!virtual) await fill(context, supervisor, { keys, bytes });
      const value = "x".repeat(bytes);
      const nextPut = () => ({ op: "put", key: keyOf(Math.floor(random() * keys), keys), value });
      return (signal) => supervisor.propose(nextPut(), { ...LONG_TIMEOUT, signal });
    },
  });
}

async function runAtRate(context: ProgressContext, setting: Setting, load: Commands): Promise<Sample> {
  const { signal } = context;
  const { rate, peers, durability, snapshots, seconds, warmUp } = setting;
  const generatorMicros = setting.virtual ? Number.NaN : await openLoopMicros(rate, signal);
  await using cluster = await startAnyCluster(
    context,
    { peers, durability, snapshotEvery: 0, ...load.cluster },
    setting,
  );
  const call = await load.prepare(cluster);
  const { supervisor } = cluster;
  await applyConditions(supervisor, setting.conditions);
  await wait(clockOf(supervisor), REST_MS, signal);
  const phase = async () => {
    const measured = await whileLed(signal, supervisor, hasFaults(setting.conditions), (signal) =>
      openLoop(supervisor, () => call(signal), { rate, seconds, warmUp, signal }),
    );
    const run = { ...measured, incidents: cluster.incidents.take(measured.incidents) };
    if (typeof setting.machine !== "string") checkSuccess(run, "commands");
    return openLoopSample(run, generatorMicros);
  };
  return await (snapshots === "none" ? phase() : whileSnapshotting(cluster, phase));
}

function openLoopSample(run: OpenLoopRun, generatorMicros: number): Sample {
  const { latencies, failures } = run;
  const percentiles = latencies.percentiles(50, 90, 99, 99.9, 99.99, 100);
  if (run.isVirtual) return withOutcomes(run, { ...percentiles, failed: failures });
  const { figures, counts } = percentilesOf({ "loop late p50 ms": run.lateness, "loop late p99 ms": run.lateness });
  const lag = { ...figures, "unanswered at the end": run.unanswered };
  const sample = sampleOf({ ...run, generatorMicros }, lag, { rate: "done/s", call: "a command" });
  return {
    ...sample,
    counts,
    figures: { ...percentiles, ...sample.figures },
  };
}

/** Measures a phase while each peer takes one snapshot after the other. */
async function whileSnapshotting(cluster: AnyCluster, phase: () => Promise<Sample>): Promise<Sample> {
  const { peers } = cluster.supervisor;
  let isOver = false;
  let taken = 0;
  let failure: unknown;
  const takers = peers.map(async (peer) => {
    for (let last = 0; !isOver;) {
      const index = await peer.snapshot().catch((error: unknown) => {
        failure ??= error;
        return last;
      });
      if (index > last) taken++;
      last = index;
      // A peer takes another snapshot only after it has applied something.
      await delay(10);
    }
  });
  const sample = await phase().finally(() => {
    isOver = true;
    return Promise.all(takers);
  });
  const incidents = cluster.incidents.take(sample.incidents);
  // The run has not measured what it claims, so either its row says why, or it fails.
  const isReported = incidents.some(({ kind }) => kind === "failed snapshot" || kind === "crash");
  if (failure && !isReported) throw new Unmeasurable(`a snapshot failed with ${failure}`, incidents);
  return { ...sample, incidents, figures: { ...sample.figures, snapshots: taken / peers.length } };
}
