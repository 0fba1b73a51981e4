// Figure 8 of the Raft paper, message by message. An entry of an earlier term reaches a majority, and is overwritten all
// the same. That is why a leader commits by counting replicas only for entries of its own term (§5.4.2).

import type { Peer } from "flotilla";
import { simulateCluster } from "flotilla/testing";

await using cluster = await simulateCluster({ peers: 5, maxCommandBytes: 2 << 20 });
const { faults } = cluster;

const S1 = await cluster.checkOneLeader();
const [S2, S3, S4, S5] = cluster.peers.filter(({ id }) => id !== S1.id) as [Peer, Peer, Peer, Peer];
const index = (await cluster.one({ op: "put", key: "k", value: "old" }, 5, { retry: true })) + 1;

async function until(isTrue: () => Promise<boolean>): Promise<void> {
  while (!(await isTrue())) await cluster.clock.advance(10);
}
const hasEntry = async (peer: Peer) => (await peer.status()).lastIndex >= index;
const leads = async (peer: Peer) => (await peer.status()).role === "leader";

// A peer whose PreVotes do not arrive never campaigns. So only S1 and S5 can be elected.
await faults.hold({ from: [S2.id, S3.id, S4.id], type: "PreVote" });

// (a) S1 replicates an entry to S2 alone, and crashes. The entry is too large to share a message with a later one.
await faults.partition([S1.id, S2.id]);
S1.propose({ op: "put", key: "k", value: "new".repeat(400_000) }).catch(() => {});
await until(() => hasEntry(S2));
await S1.crash();
console.log(`(a) S1 and S2 have an entry at index ${index}`);

// (b) S3 and S4 elect S5. It appends another entry at that index, its no-op, and crashes before any peer gets it.
const fromS5 = await faults.hold({ from: S5.id, type: "AppendEntries" });
await until(() => hasEntry(S5));
await S5.crash();
await fromS5.discard();
console.log("(b) S5 has another entry there, of a later term");

// (c) S2 and S3 elect S1, which sends its old entry to S3. Every message with the no-op of its new term is lost, once
// S3 has rejected the first: that rejection tells S1 where their logs match.
await faults.partition([S1.id, S2.id, S3.id]);
const fromS1 = await faults.hold({ from: S1.id, type: "AppendEntries" });
await S1.start();
for await (const message of fromS1) {
  if (await hasEntry(S3)) break;
  const hasNoop = message.entries.some(({ lastIndex }) => lastIndex > index);
  const isRejected = message.to === S3.id && message.prevLogIndex === index;
  await (hasNoop && !isRejected ? message.drop() : message.deliver());
}
await cluster.clock.advance(10); // S1 gets the acknowledgement of S3
const isCommitted = (await S1.status()).commitIndex >= index;
console.log(`(c) S1 leads, and its old entry is on 3 of 5 peers; committed: ${isCommitted}`);

// (d) S1 crashes. The last entry of S5 has a later term than those of S2, S3 and S4, so they elect it, and it overwrites
// the entry. Had S1 replicated its no-op to a majority, as in (e), both would be committed, and S5 could not win.
await S1.crash();
await faults.partition();
await S5.start();
await until(() => leads(S5));
console.log(`(d) S5 leads, and has overwritten the entry; k = ${await cluster.query({ op: "get", key: "k" })}`);
