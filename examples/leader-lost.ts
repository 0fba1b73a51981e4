import { spawnCluster } from "flotilla/testing";

const cluster = await spawnCluster({ peers: 5 });
try {
  // Proposes a command and waits until all five peers have applied it.
  await cluster.one({ op: "put", key: "a", value: 1 }, 5);

  // Cuts the leader off. The other four elect a new leader and apply the next command.
  const old = await cluster.checkOneLeader();
  await cluster.disconnect(old);
  const leader = await cluster.checkOneLeader();
  await cluster.one({ op: "put", key: "a", value: 2 }, 4);

  // The old leader may accept a command before it learns of the new one, and then lose it. `retry` proposes it again.
  await cluster.connect(old);
  await cluster.one({ op: "put", key: "a", value: 3 }, 5, { retry: true });

  // Prints "true 3": there was a new leader, and the old one has caught up.
  console.log(old.id !== leader.id, await old.query({ op: "get", key: "a" }, { consistency: "local" }));
} finally {
  await cluster.stop();
}
