import { simulateCluster } from "flotilla/testing";

await using cluster = await simulateCluster({ peers: 3 });
const leader = await cluster.checkOneLeader();
const index = await cluster.one({ op: "put", key: "paid", value: 0 }, 3);

await using acks = await cluster.faults.hold({ to: leader.id, type: "AppendEntriesReply" });
const outcome = cluster.propose({ op: "put", key: "paid", value: 1 }).catch((error) => error.outcome);
for await (const ack of acks) if (ack.matchIndex > index) break; // a majority has it
await leader.crash();

console.log(await outcome); // unknown
console.log(await cluster.query({ op: "get", key: "paid" })); // 1
