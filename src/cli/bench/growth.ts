import { delay } from "../../timers.ts";
import { type BenchContext, defineBench } from "./harness/bench.ts";
import { type BenchCluster, startCluster } from "./harness/cluster.ts";
import { ratio, type Sample } from "./harness/figures.ts";
import { fill, KEYS, MAP_KINDS, type MapKind, mapOptions, puts } from "./harness/key-value.ts";
import { sampleOf } from "./harness/load.ts";
import { closedLoop, closedLoopMicros } from "./harness/loops.ts";
import { countWakeUps, startSpan } from "./harness/meter.ts";
import {
  BYTES,
  CLIENT_COUNT,
  DURABILITY,
  integer,
  listOf,
  option,
  PEER_COUNT,
  someOf,
  TIMES,
  type Values,
} from "./harness/options.ts";
import { interleave, measure } from "./harness/rounds.ts";

const PARTS = ["log", "state", "peers", "clients", "idle"] as const;
const NOTE =
  'The log or the state has the given size when the first run begins. The log then grows with each run: "last index" is its end after the run. The ratios compare with a new cluster of the smallest size, in interleaved runs. RSS is that of the whole process. It includes the second cluster, and the pages of LMDB\'s files that the system keeps in memory.';

const OPTIONS = {
  parts: option(someOf(PARTS), "what grows", PARTS.join()),
  entries: option(listOf(integer()), "lengths of the log", "10000,100000,1000000,10000000", "10000,100000"),
  keys: option(listOf(integer()), "sizes of the state", "1000,10000,100000,1000000", "1000,10000,100000"),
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
  snapshotEvery: option(integer(0), "entries between snapshots; 0: none", "0"),
  ...TIMES,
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
    for (const part of ["peers", "clients"] as const) {
      for (const size of sizesOf(part, setting[part])) await cost(context, setting, { part, size, machine: "memory" });
    }
    for (const peers of sizesOf("idle", setting.peers)) await idle(context, setting, peers);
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
async function cost(context: BenchContext, setting: Setting, point: Point, smallest = point.size): Promise<void> {
  const { durability, bytes, snapshotEvery, runs, seconds, warmUpSeconds } = setting;
  const { part, size, machine } = point;
  const { signal } = context;
  const outstanding = part === "clients" ? size : setting.outstanding;
  const options = { peers: part === "peers" ? size : 3, durability, snapshotEvery, ...mapOptions(machine) };
  const grow = async ({ supervisor, diskMb }: BenchCluster, commands: number): Promise<() => Promise<Sample>> => {
    const keys = part === "state" ? commands : KEYS;
    if (part === "log" || part === "state") {
      context.progress(`${part} grows to ${commands}, ${machine} map`);
      await fill(context, supervisor, { keys, bytes, commands });
    }
    const generatorMicros = await closedLoopMicros(outstanding, signal);
    return async () => {
      const run = await closedLoop(puts(supervisor, bytes, { keys }), { outstanding, seconds, warmUpSeconds, signal });
      const { lastIndex } = await (await supervisor.leader()).status();
      return sampleOf({ ...run, generatorMicros }, { "disk MB": diskMb(), "last index": lastIndex });
    };
  };
  await using cluster = await startCluster(context, options);
  const contestants = [await grow(cluster, size)];
  await using small = smallest < size ? await startCluster(context, options) : undefined;
  if (small !== undefined) contestants.push(await grow(small, smallest));
  const series = machine === "durable" ? "flotilla, durable map" : "flotilla";
  const rounds = { series, parameters: { part, size, durability, outstanding, bytes }, notes: [NOTE], runs };
  const samples = (await interleave(context, rounds, contestants)).map(([own, baseline]) => ({
    ...own,
    figures: {
      "CPU µs a command": own?.figures["CPU µs a command"],
      [`CPU × that of ${smallest}`]: ratio("CPU µs a command", own, baseline),
      [`commits × those of ${smallest}`]: ratio("commits/s", own, baseline),
      ...own?.figures,
    },
  }));
  context.report(rounds, samples);
}

async function idle(context: BenchContext, setting: Setting, peers: number): Promise<void> {
  const { durability, snapshotEvery, runs } = setting;
  await using cluster = await startCluster(context, { peers, durability, snapshotEvery });
  await delay(500, undefined, { signal: context.signal });
  await measure(context, { parameters: { part: "idle", peers }, runs }, async () => {
    const [stop, before] = [startSpan(), countWakeUps()];
    await delay(setting.seconds * 1_000, undefined, { signal: context.signal });
    const { cpuSeconds, seconds, rssMb } = stop();
    const figures = {
      "% of a core": (100 * cpuSeconds) / seconds,
      "wake-ups/s": (countWakeUps() - before) / seconds,
      "RSS MB": rssMb,
      "disk MB": cluster.diskMb(),
    };
    return { figures };
  });
}
