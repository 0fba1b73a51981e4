import { benchmark, openLoop } from "flotilla/bench";
import { KvClient } from "flotilla/kv";
import { spawnCluster } from "flotilla/testing";

await benchmark({
  name: "latency under loss",
  over: { peers: [3, 5], drop: [0, 0.05] },
  runs: 3,
  async run({ peers, drop }) {
    await using cluster = await spawnCluster({ peers });
    await cluster.faults.all({ drop });
    const kv = new KvClient(cluster);
    return await openLoop(cluster, (count) => kv.put(`key ${count % 1000}`, "x"), { rate: 200, seconds: 2, warmUp: 1 });
  },
});
