import { KvClient } from "../../cluster/kv/client.ts";
import { defineBench } from "./harness/bench.ts";
import { startCluster } from "./harness/cluster.ts";
import { Latencies } from "./harness/latencies.ts";
import { startSpan, timed } from "./harness/meter.ts";
import { COUNT, COUNT_OR_ZERO, combinations, DURABILITIES, listOf, option, PEERS, RUNS } from "./harness/options.ts";
import { repeat } from "./harness/rounds.ts";

/** The latencies of MIT's own solution. */
const MIT_MS = { plain: 15.7, snapshots: 3.2 };
const NOTE =
  "MIT's figures are those of its own solution, on its own machine, from the lab's handout of 2022. That solution wrote nothing to a disk.";
/** How many appends run before the measurement. */
const WARM_UP = 100;

export const sequential = defineBench({
  name: "sequential",
  summary: "how long a single client of flotilla/kv waits: the Speed tests of MIT's lab, on disk",
  options: {
    appends: option(COUNT, "number of appends, one after the other", "1000", "200"),
    snapshotEvery: option(listOf(COUNT_OR_ZERO), "entries between snapshots; 0: none", "0,1000"),
    peers: PEERS,
    durability: { ...DURABILITIES, default: "disk,process" },
    runs: RUNS,
  },
  async run(context, { appends, peers, runs, durability: durabilities, snapshotEvery: intervals }) {
    for (const { durability, snapshotEvery } of combinations({ durability: durabilities, snapshotEvery: intervals })) {
      const parameters = { peers, appends, durability, "snapshots every": snapshotEvery };
      const samples = await repeat(context, { parameters, runs }, async () => {
        await using cluster = await startCluster(context, { peers, durability, snapshotEvery });
        const kv = new KvClient(cluster.supervisor);
        for (let at = 0; at < WARM_UP; at++) await kv.append("warm", `x 0 ${at} y`);
        const before = await cluster.supervisor.counters();
        const latencies = new Latencies();
        const stop = startSpan();
        for (let at = 0; at < appends; at++) {
          context.signal.throwIfAborted();
          latencies.record(await timed(() => kv.append("x", `x 0 ${at} y`)));
        }
        const span = stop();
        const figures = {
          ...latencies.percentiles(50, 99),
          "mean ms": (span.seconds * 1_000) / appends,
          "RPCs an append": ((await cluster.supervisor.counters()).rpcs - before.rpcs) / appends,
          "CPU µs an append": (span.cpuSeconds * 1e6) / appends,
          "app's thread %": (100 * span.clientCpuSeconds) / span.cpuSeconds,
        };
        return { figures, latencies, incidents: cluster.incidents.take() };
      });
      const mit = { figures: { "MIT ms": snapshotEvery > 0 ? MIT_MS.snapshots : MIT_MS.plain } };
      context.report({ parameters, notes: [NOTE] }, [...samples, mit]);
    }
  },
});
