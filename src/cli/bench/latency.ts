import type { Peer } from "../../actors/peer-handle.ts";
import { delay } from "../../timers.ts";
import { defineBench } from "./harness/bench.ts";
import { startCluster } from "./harness/cluster.ts";
import type { Sample } from "./harness/figures.ts";
import { fill, keysIn, LONG_TIMEOUT, MAP_KINDS, mapOptions, puts } from "./harness/key-value.ts";
import { sampleOf } from "./harness/load.ts";
import { type OpenLoopRun, openLoop, openLoopMicros } from "./harness/loops.ts";
import { BYTES, combinations, DURABILITIES, integer, listOf, number, option, PEERS, TIMES } from "./harness/options.ts";
import { repeat } from "./harness/rounds.ts";

/** How long a cluster idles after it was filled, so that the resulting garbage collection does not affect the figures. */
const REST_MS = 1_000;
const NOTE =
  'Latencies count from when a command was due. They include how late the loop itself was ("loop late"), since the clients are in the app\'s thread, which also encodes the commands and receives the results. The loop sends the commands that are due once a millisecond, which alone adds half a millisecond on average.';

export const latency = defineBench({
  name: "latency",
  summary: "latencies in an open loop at fixed rates, while all peers take snapshots and while they do not",
  options: {
    rate: option(listOf(integer(1, 1e6)), "commands a second", "1000,10000,50000", "1000,10000"),
    peers: PEERS,
    bytes: BYTES,
    durability: DURABILITIES,
    stateMb: option(number(0.001, 10_000), "size of the state that snapshots are taken of", "100", "10"),
    machine: MAP_KINDS,
    ...TIMES,
  },
  async run(context, { peers, bytes, stateMb, runs, seconds, warmUpSeconds, ...lists }) {
    const { signal } = context;
    const keys = keysIn(stateMb, bytes);
    const settings = combinations({ durability: lists.durability, machine: lists.machine, rate: lists.rate });
    for (const { durability, machine, rate } of settings) {
      const parameters = { rate, peers, bytes, durability, machine, stateMb };
      const all = await repeat(context, { parameters, runs }, async () => {
        const generatorMicros = await openLoopMicros(rate, signal);
        await using cluster = await startCluster(context, {
          peers,
          durability,
          snapshotEvery: 0,
          ...mapOptions(machine),
        });
        await fill(context, cluster.supervisor, { keys, bytes });
        await delay(REST_MS, undefined, { signal });
        const put = puts(cluster.supervisor, bytes, { keys, options: LONG_TIMEOUT });
        const putAnyKey = () => put(0, Math.floor(Math.random() * keys));
        const phase = async () =>
          openLoopSample(await openLoop(putAnyKey, { rate, seconds, warmUpSeconds, signal }), generatorMicros);
        return { none: await phase(), "all the time": await whileSnapshotting(cluster.supervisor.peers, phase) };
      });
      for (const snapshots of ["none", "all the time"] as const) {
        const samples = all.map((run) => run[snapshots]);
        context.report({ parameters: { ...parameters, snapshots }, notes: [NOTE] }, samples);
      }
    }
  },
});

function openLoopSample(run: OpenLoopRun, generatorMicros: number): Sample {
  const lag = {
    "loop late p50 ms": run.lateness.quantile(0.5),
    "loop late p99 ms": run.lateness.quantile(0.99),
    "unanswered at the end": run.unanswered,
  };
  const sample = sampleOf({ ...run, generatorMicros }, lag, { rate: "done/s", call: "a command" });
  return { ...sample, figures: { ...run.latencies.percentiles(50, 90, 99, 99.9, 99.99, 100), ...sample.figures } };
}

/** Measures a phase while each peer takes one snapshot after the other. */
async function whileSnapshotting(peers: readonly Peer[], phase: () => Promise<Sample>): Promise<Sample> {
  let isOver = false;
  let taken = 0;
  const takers = peers.map(async (peer) => {
    while (!isOver) {
      await peer.snapshot();
      taken++;
      // A peer takes another snapshot only after it has applied something.
      await delay(10);
    }
  });
  const settled = Promise.allSettled(takers);
  const sample = await phase().finally(() => {
    isOver = true;
    return settled;
  });
  // Rejects if a snapshot failed, since the run would not have measured what it claims.
  await Promise.all(takers);
  return { ...sample, figures: { ...sample.figures, snapshots: taken / peers.length } };
}
