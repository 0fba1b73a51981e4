import assert from "node:assert/strict";
import { program } from "commander";
import { importBuilt } from "./helpers/measured.mjs";

const [rounds] = program
  .name("node bench/test-clusters.mjs")
  .description(
    "Compares the CPU time of the README's test on threads and in virtual time, in interleaved rounds. The first " +
      "round includes loading the code.",
  )
  .argument("[rounds]", "the number of rounds", Number, 5)
  .parse().processedArgs;

const { KvClient } = await importBuilt("kv");
const { simulateCluster, spawnCluster } = await importBuilt("tools/testing/index");

async function cpuMs(start) {
  const began = process.cpuUsage();
  const cluster = await start({ peers: 5 });
  const kv = new KvClient(cluster);
  await kv.append("log", "a");
  await (await cluster.checkOneLeader()).crash();
  await kv.append("log", "b");
  await cluster.disconnect((await cluster.checkOneLeader()).id);
  await kv.append("log", "c");
  assert.equal((await kv.get("log"))?.value, "abc");
  await cluster.stop();
  const { user, system } = process.cpuUsage(began);
  return (user + system) / 1_000;
}

for (let round = 1; round <= rounds; round++) {
  const [spawned, simulated] = [await cpuMs(spawnCluster), await cpuMs(simulateCluster)];
  const times = `${spawned.toFixed(0)} ms on threads, ${simulated.toFixed(1)} ms simulated`;
  console.log(`round ${round}: ${times}, a ratio of ${(spawned / simulated).toFixed(1)}`);
}
