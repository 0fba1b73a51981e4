import { type OpenedCluster, openCluster } from "../../../src/cluster/directory/open-cluster.ts";
import type { PeerDirectory } from "../../../src/cluster/directory/stored-cluster.ts";
import DurableKeyValueMap from "../../../src/cluster/kv/map/durable-key-value.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import { DurableState } from "../../../src/cluster/replica/durable-state.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { EntryReader } from "../../../src/raft/entry.ts";
import { majority } from "../../../src/raft/quorum.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { directoriesIn } from "../../actors/fixtures/cluster-directories.ts";
import { auditKey, type History } from "../load.ts";

const NO_CALLS = { enter: () => {}, leave: () => {} };
const READ_BYTES = 4 << 20;

/** The state that a peer would start with, and the state after its whole log. */
interface Left {
  readonly id: string;
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The value of each history's key. */
  readonly values: readonly string[];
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
  durable: boolean,
): Promise<void> {
  const opened = await openCluster({ directory, peers, durability: "disk" });
  const all: Left[] = [];
  const keys = histories.map(({ key }) => key);
  try {
    for (const peer of opened.peers) all.push(await replay(opened, opened.cluster, peers, peer, { keys, durable }));
  } finally {
    await opened.release({ remove: false });
  }
  all.sort((one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex);
  // Peers that are further behind cannot get a majority.
  for (const { id, values } of all.slice(0, majority(peers.length))) {
    for (const [at, history] of histories.entries()) auditKey(id, history, values[at] ?? "");
  }
}

async function replay(
  directory: OpenedCluster,
  cluster: string,
  voters: readonly string[],
  { id, path, store, born }: PeerDirectory,
  { keys, durable }: { readonly keys: readonly string[]; readonly durable: boolean },
): Promise<Left> {
  const identity = { cluster, peer: id, store };
  const options = { path, identity, configuration: { voters }, born, durability: "disk", gate: noGate } as const;
  const opened = await LmdbStore.open(options);
  try {
    await directoriesIn(directory).markInitialized(id);
    const { lastIndex, terms } = opened.state;
    const map = durable ? new DurableState(new DurableKeyValueMap(), opened.machine) : new KeyValueMap();
    const replica = new Replica(id, map, NO_CALLS);
    replica.start(opened.state, () => opened.readSnapshot());
    while (replica.lastApplied < lastIndex) {
      for (const batch of opened.read(replica.lastApplied + 1, READ_BYTES)) {
        replica.apply(new EntryReader(batch, replica.lastApplied + 1), batch.lastIndex, () => {});
      }
    }
    const values = keys.map((key) => String(map.query({ op: "get", key }) ?? ""));
    return { id, lastTerm: terms.at(-1)?.term ?? 0, lastIndex, values };
  } finally {
    await opened.close();
  }
}
