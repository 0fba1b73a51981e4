import { delay } from "../../timers.ts";
import { number } from "../text/parsers.ts";
import { measureAccounts } from "./growth/accounts.ts";
import { type BenchContext, defineBench, type ProgressContext } from "./harness/bench.ts";
import { type BenchCluster, startCluster } from "./harness/cluster.ts";
import { ratio } from "./harness/figures.ts";
import { isolated } from "./harness/isolated.ts";
import { fill, KEYS, MAP_KINDS, type MapKind, mapOptions, puts } from "./harness/key-value.ts";
import { sampleOf } from "./harness/load.ts";
import { closedLoop, closedLoopMicros } from "./harness/loops.ts";
import { countWakeUps, startSpan } from "./harness/meter.ts";
import {
  BYTES,
  CLIENT_COUNT,
  COUNT,
  COUNT_OR_ZERO,
  DURABILITY,
  listOf,
  option,
  PEER_COUNT,
  someOf,
  TIMES,
  type Values,
} from "./harness/options.ts";
import { interleave, type Rounds, repeat, reportRow } from "./harness/rounds.ts";

const PARTS = ["log", "state", "accounts", "peers", "clients", "idle"] as const;
const NOTE =
  'The log or the state has the given size when the first run begins. The log then grows with each run: "last index" is its end after the run. The ratios compare with a new cluster of the smallest size, in interleaved runs. RSS is that of the whole process. It includes the second cluster, and the pages of LMDB\'s files that the system keeps in memory.';

const OPTIONS = {
  parts: option(someOf(PARTS), "what grows", PARTS.join()),
  entries: option(listOf(COUNT), "lengths of the log", "10000,100000,1000000,10000000", "10000,100000"),
  keys: option(listOf(COUNT), "sizes of the state", "1000,10000,100000,1000000", "1000,10000,100000"),
  accounts: option(listOf(COUNT), "sizes of a machine with only `state`; 12500 are 1 MB", "1000,12500,125000", "12500"),
  peers: option(listOf(PEER_COUNT), "numbers of peers", "1,3,5,7,9", "1,3,5"),
  clients: option(
    listOf(CLIENT_COUNT),
    "numbers of clients, each with one command",
    "1,10,100,1000,10000",
    "1,10,100,1000",
  ),
  machine: MAP_KINDS,
  outstanding: option(CLIENT_COUNT, "commands outstanding, except where clients grow", "64"),
  bytes: BYTES,
  durability: DURABILITY,
  snapshotEvery: option(COUNT_OR_ZERO, "entries between snapshots, except for accounts; 0: none", "0"),
  ...TIMES,
  maxSeconds: option(
    number(0, 3_600),
    "how long a run of accounts may last to see two snapshots of each peer",
    "30",
    "0",
  ),
};

type Setting = Values<typeof OPTIONS>;

export const growth = defineBench({
  name: "growth",
  summary: "what a command costs as the log, the state, the peers or the clients grow, and what an idle cluster costs",
  options: OPTIONS,
  async run(context, setting) {
    const sizesOf = (part: (typeof PARTS)[number], sizes: number[]) => (setting.parts.includes(part) ? sizes : []);
    for (const machine of setting.machine) {
      for (const [part, sizes] of [
        ["log", setting.entries],
        ["state", setting.keys],
      ] as const) {
        const ascending = sizesOf(part, sizes).toSorted((a, b) => a - b);
        for (const size of ascending) await cost(context, setting, { part, size, machine }, ascending[0]);
      }
    }
    await measureAccounts(context, setting, sizesOf("accounts", setting.accounts));
    for (const part of ["peers", "clients"] as const) {
      for (const size of sizesOf(part, setting[part])) await cost(context, setting, { part, size, machine: "memory" });
    }
    for (const peers of sizesOf("idle", setting.peers)) {
      const rounds = { parameters: { part: "idle", peers }, runs: setting.runs };
      await reportRow(context, rounds, isolated(context, "growth", runIdle, setting, peers, rounds));
    }
  },
});

/** What has grown, and to which size. */
interface Point {
  readonly part: "log" | "state" | "peers" | "clients";
  readonly size: number;
  readonly machine: MapKind;
}

/**
 * Measures commands at one size, on a new cluster, since a measurement grows the log far beyond the small sizes.
 * @param smallest the size of a second cluster, which is measured in interleaved rounds as a baseline.
 */
function cost(context: BenchContext, setting: Setting, point: Point, smallest = point.size): Promise<void> {
  const { durability, bytes, runs } = setting;
  const { part, size, machine } = point;
  const outstanding = part === "clients" ? size : setting.outstanding;
  const series = machine === "durable" ? "flotilla, durable map" : "flotilla";
  const rounds = { series, parameters: { part, size, durability, outstanding, bytes }, notes: [NOTE], runs };
  const samples = isolated(context, "growth", runCost, { ...setting, outstanding }, point, smallest, rounds);
  return reportRow(context, rounds, samples);
}

/** @public Imported by name in the process that `isolated` starts. */
export async function runCost(context: ProgressContext, setting: Setting, point: Point, smallest: number, row: Rounds) {
  const { durability, bytes, snapshotEvery, outstanding, seconds, warmUp } = setting;
  const { part, size, machine } = point;
  const { signal } = context;
  const options = { peers: part === "peers" ? size : 3, durability, snapshotEvery, ...mapOptions(machine) };
  const grow = async ({ supervisor, diskMb, incidents }: BenchCluster, commands: number) => {
    const keys = part === "state" ? commands : KEYS;
    if (part === "log" || part === "state") {
      context.progress(`${part} grows to ${commands}, ${machine} map`);
      await fill(context, supervisor, { keys, bytes, commands });
    }
    const generatorMicros = await closedLoopMicros(outstanding, signal);
    return async () => {
      const run = await closedLoop(supervisor, puts(supervisor, bytes, { keys }), {
        outstanding,
        seconds,
        warmUp,
        signal,
      });
      const { lastIndex } = await (await supervisor.leader()).status();
      const sizes = { "disk MB": diskMb(), "last index": lastIndex };
      return sampleOf({ ...run, generatorMicros, incidents: incidents.take(run.incidents) }, sizes);
    };
  };
  await using cluster = await startCluster(context, options);
  const contestants = [await grow(cluster, size)];
  await using small = smallest < size ? await startCluster(context, options) : undefined;
  if (small !== undefined) contestants.push(await grow(small, smallest));
  return (await interleave(context, row, contestants)).map(([own, baseline]) => ({
    ...own,
    incidents: [own, baseline].flatMap((sample) => sample?.incidents ?? []),
    figures: {
      "CPU µs a command": own?.figures["CPU µs a command"],
      [`CPU × that of ${smallest}`]: ratio("CPU µs a command", own, baseline),
      [`commits × those of ${smallest}`]: ratio("commits/s", own, baseline),
      ...own?.figures,
    },
  }));
}

/** @public Imported by name in the process that `isolated` starts. */
export async function runIdle(context: ProgressContext, setting: Setting, peers: number, rounds: Rounds) {
  const { durability, snapshotEvery } = setting;
  await using cluster = await startCluster(context, { peers, durability, snapshotEvery });
  await delay(500, undefined, { signal: context.signal });
  return await repeat(context, rounds, async () => {
    const [stop, before] = [startSpan(), countWakeUps()];
    await delay(setting.seconds * 1_000, undefined, { signal: context.signal });
    const { cpuSeconds, seconds, rssMb } = stop();
    const figures = {
      "% of a core": (100 * cpuSeconds) / seconds,
      "wake-ups/s": (countWakeUps() - before) / seconds,
      "RSS MB": rssMb,
      "disk MB": cluster.diskMb(),
    };
    return { figures, incidents: cluster.incidents.take() };
  });
}
