// Runs raft-driver.ts on LmdbStores: writes, restarts all peers, adds a fourth, and reads there.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { LmdbStore, noGate } from "flotilla/storage";
import { Peer } from "./raft-driver.ts";

const folder = await mkdtemp(join(tmpdir(), "raft-"));
const voters = ["a", "b", "c"];
const peers = new Map<string, Peer>();

// Each tick counts as a millisecond, since these peers share a thread and wait for each other's disk.
let now = 0;
const timer = setInterval(() => {
  now++;
  for (const peer of peers.values()) peer.tick();
}, 1);
const send = (to: string, packet: Uint8Array) => setImmediate(() => peers.get(to)?.receive(packet));

async function start(id: string, born: boolean): Promise<Peer> {
  const store = await LmdbStore.open({
    path: join(folder, id),
    identity: { cluster: "example", peer: id, store: id },
    configuration: { voters },
    born,
    durability: "disk",
    gate: noGate,
  });
  const peer = new Peer(id, store, { now: () => now, random: Math.random, send });
  peers.set(id, peer);
  return peer;
}

async function stopAll(): Promise<void> {
  const stopping = [...peers.values()].map((peer) => peer.stop());
  peers.clear();
  await Promise.all(stopping);
}

/** Repeats a call that was refused, and so had no effect. */
async function retry<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error as Error).message.startsWith("refused")) throw error;
      await setTimeout(5);
    }
  }
}

function leader(): Peer {
  const peer = [...peers.values()].find(({ raft }) => raft.acceptsCommands);
  if (peer === undefined) throw new Error("refused: no-leader");
  return peer;
}

for (const id of voters) await start(id, false);
for (let line = 1; line <= 30; line++) await retry(() => leader().append(`line ${line}`));
await stopAll();

for (const id of voters) await start(id, true);
const added = await start("d", false);
await retry(() => leader().changeMembership({ type: "add", peer: "d" }));
await retry(() => leader().changeMembership({ type: "promote", peer: "d" }));
const lines = await retry(() => added.read());
// Prints "d reads 30 lines, and the voters are a,b,c,d".
console.log(`d reads ${lines.length} lines, and the voters are ${added.raft.configuration.voters}`);

clearInterval(timer);
await stopAll();
await rm(folder, { recursive: true });
