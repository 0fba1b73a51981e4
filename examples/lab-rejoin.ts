import { spawnCluster } from "flotilla/testing";

const put = (value: number) => ({ op: "put", key: "k", value });

const cluster = await spawnCluster({ peers: 3 });
try {
  // Proposes a command and waits until all three peers have applied it.
  await cluster.one(put(1), 3);

  // The first leader is cut off. It appends a command to its log, but cannot send it to anyone.
  const first = await cluster.checkOneLeader();
  await cluster.disconnect(first);
  await cluster.begin(first.id, put(2));

  // The other two elect a new leader and commit another command at the same index.
  await cluster.one(put(3), 2, { retry: true });

  // The new leader is cut off and the first one comes back. Its extra entry must be overwritten.
  const second = await cluster.checkOneLeader();
  await cluster.disconnect(second);
  await cluster.connect(first);
  await cluster.one(put(4), 2, { retry: true });

  await cluster.connect(second);
  await cluster.one(put(5), 3, { retry: true });
  console.log(`applied the lost command: ${(await cluster.appliedBy(put(2))).length} peers`);
} finally {
  // Rejects if two peers ever applied different entries at one index.
  await cluster.stop();
}
