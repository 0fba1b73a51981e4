import { type ClusterDirectory, openDirectory, type PeerDirectory } from "../../../src/actors/directory/directory.ts";
import { Replica } from "../../../src/actors/peer/replica.ts";
import { KeyValueMap } from "../../../src/kv/map/key-value.ts";
import { EntryReader } from "../../../src/raft/entry.ts";
import { majority } from "../../../src/raft/quorum.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { placesIn } from "../../actors/fixtures/places.ts";
import { auditKey, type History } from "../load.ts";

const NO_CALLS = { enter: () => {}, leave: () => {} };
const READ_BYTES = 4 << 20;

/** The state that a peer would start with, and the state after its whole log. */
interface Left {
  readonly id: string;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly map: KeyValueMap;
}

/**
 * Opens the stores of a cluster as its peers would, but without threads, and checks every peer that could be elected:
 * one whose log is the most up to date of a majority (§5.4.1). It must have all acknowledged commands.
 * @throws RaftError when a store cannot be opened; Error when something is lost.
 */
export async function expectStores(
  directory: string,
  peers: readonly string[],
  histories: readonly History[],
): Promise<void> {
  const opened = await openDirectory({ directory, peers, durability: "disk" });
  const all: Left[] = [];
  try {
    for (const peer of opened.peers) all.push(await replay(opened, opened.cluster, peers, peer));
  } finally {
    await opened.release({ remove: false });
  }
  all.sort((one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex);
  // Peers that are further behind cannot get a majority.
  for (const { id, map } of all.slice(0, majority(peers.length))) {
    for (const history of histories) {
      auditKey(id, history, String(map.query({ op: "get", key: history.key }) ?? ""));
    }
  }
}

async function replay(
  directory: ClusterDirectory,
  cluster: string,
  voters: readonly string[],
  { id, path, store, born }: PeerDirectory,
): Promise<Left> {
  const identity = { cluster, peer: id, store };
  const options = { path, identity, configuration: { voters }, born, durability: "disk", gate: noGate } as const;
  const opened = await LmdbStore.open(options);
  try {
    await placesIn(directory).markInitialized(id);
    const { lastIndex, terms } = opened.state;
    const map = new KeyValueMap();
    const replica = new Replica(id, map, NO_CALLS);
    replica.start(opened.state, () => opened.readSnapshot());
    while (replica.lastApplied < lastIndex) {
      for (const batch of opened.read(replica.lastApplied + 1, READ_BYTES)) {
        replica.apply(new EntryReader(batch, replica.lastApplied + 1), batch.lastIndex, () => {});
      }
    }
    return { id, lastTerm: terms.at(-1)?.term ?? 0, lastIndex, map };
  } finally {
    await opened.close();
  }
}
