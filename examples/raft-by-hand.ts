import { DEFAULT_LIMITS, EntryKind, forEachEntry, type Outgoing, packEntries, Raft } from "flotilla/raft";
import { MemoryDisk, MemoryStore } from "flotilla/storage";

const voters = ["a", "b", "c"];
const timing = { heartbeatMs: 10, electionMs: [50, 100], commitNewsMs: 1 } as const;
const options = { ...DEFAULT_LIMITS, ...timing, snapshotTail: 0, snapshotTailMax: 0, random: Math.random };

let now = 0;
const network: (Outgoing & { from: string })[] = [];
const peers = voters.map((id) => {
  const identity = { cluster: "example", peer: id, store: id };
  const store = MemoryStore.open({ disk: new MemoryDisk(), identity, configuration: { voters }, born: false });
  const reader = { read: store.read.bind(store), readChunk: store.readChunk.bind(store) };
  return { id, store, raft: new Raft({ ...options, id }, store.state, reader, now), lastApplied: 0 };
});

/** Lets a millisecond pass. Each peer gets its messages and the time, and its effects are carried out in order. */
function tick(): void {
  now++;
  const delivered = network.splice(0);
  for (const peer of peers) {
    const { id, raft, store } = peer;
    const send = (messages: readonly Outgoing[]) => network.push(...messages.map((one) => ({ ...one, from: id })));
    // No peer restarts here, so the sender's incarnation is always 0.
    for (const { from, to, message } of delivered) if (to === id) raft.step(from, 0, message, now);
    if (now >= raft.wakeAt) raft.advance(now);
    for (let effects = raft.effects(); effects !== undefined; effects = raft.effects()) {
      send(effects.before);
      if (effects.save !== undefined) {
        store.save(effects.save);
        raft.saved(now);
      }
      send(effects.after);
    }
    // Applies the committed entries. Raft's own entries, such as a new leader's no-op, are skipped.
    while (peer.lastApplied < raft.commitIndex) {
      for (const batch of raft.log.read(peer.lastApplied + 1, raft.commitIndex)) {
        forEachEntry(batch, batch.firstIndex, (index, kind, data) => {
          if (kind === EntryKind.command) console.log(`${id} applies ${Buffer.from(data)}`);
          peer.lastApplied = index;
        });
      }
    }
  }
}

while (!peers.some(({ raft }) => raft.acceptsCommands)) tick();
const leader = peers.find(({ raft }) => raft.acceptsCommands);
leader?.raft.propose(packEntries(EntryKind.command, [Buffer.from("hello")]), Date.now());
// Prints "a applies hello", and the same for b and c.
for (let ms = 0; ms < 20; ms++) tick();
