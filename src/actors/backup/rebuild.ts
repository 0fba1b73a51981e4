import { randomUUID } from "node:crypto";
import { readdirSync, renameSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import { copyStore } from "../../storage/backup/copy-store.ts";
import {
  assignStore,
  type ClusterDirectory,
  openDirectory,
  type PeerDirectory,
  readCluster,
} from "../directory/directory.ts";
import { syncNames } from "../directory/durable-files.ts";
import { mostUpToDate, readStoredLog, type StoredLog } from "./stored-logs.ts";

/** A peer whose store was rebuilt. */
export interface Rebuilt {
  readonly peer: PeerId;
  /** The peer whose log and snapshot were copied. */
  readonly from: PeerId;
  readonly lastIndex: number;
  /** The peer's new term, in which it has not voted. */
  readonly currentTerm: number;
  /** The new path of its old folder. Undefined if it had none. */
  readonly aside: string | undefined;
}

/**
 * Rebuilds the stores of peers that have lost theirs. A new store is a copy of the survivors' most up-to-date log, with
 * a term above all of theirs and no vote. The cluster must be stopped, so that no earlier message is still in flight.
 *
 * This is safe even though the lost store held two kinds of promise:
 * - Votes (§5.2). A candidate persists its term before it requests votes, so the lost peer has not voted for any
 *   survivor in a term above all of theirs. A vote for itself either had no effect, or a survivor has that term.
 * - Entries (§5.4). A committed entry is on a majority. Fewer than a majority are lost, so a survivor has it, and the
 *   survivor with the most up-to-date log has all of them, for the same reason that a leader does (§5.4.3).
 * @param lost fewer than a majority of the peers. The stores of all others must be intact.
 * @throws RaftError `ERR_INVALID_OPTION` if they are too many or are not peers of the cluster; `ERR_STORAGE_CORRUPT` if
 * another store is damaged, or no other peer has ever run; and the errors of `openDirectory`. In these cases the
 * directory is unchanged.
 */
export async function rebuildPeers(directory: string, lost: readonly PeerId[]): Promise<Rebuilt[]> {
  const peers = Object.keys(readCluster(directory).peers);
  checkLost(peers, lost);
  const opened = await openDirectory({ directory, peers, durability: "disk" });
  try {
    const survivors: StoredLog[] = [];
    for (const peer of opened.peers) {
      // A peer that has never run has cast no vote and holds no entry.
      if (!lost.includes(peer.id) && peer.born) survivors.push(await readStoredLog(opened.cluster, peer));
    }
    const rebuilt: Rebuilt[] = [];
    for (const peer of opened.peers) if (lost.includes(peer.id)) rebuilt.push(await rebuild(opened, peer, survivors));
    return rebuilt;
  } finally {
    await opened.release({ remove: false });
  }
}

function checkLost(peers: readonly PeerId[], lost: readonly PeerId[]): void {
  const unknown = lost.find((id) => !peers.includes(id));
  if (unknown !== undefined) {
    throw new RaftError("ERR_INVALID_OPTION", `"${unknown}" is not one of the peers: ${peers.join(", ")}`);
  }
  const { size } = new Set(lost);
  if (size > 0 && size < majority(peers.length) && size < peers.length) return;
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `${size} of ${peers.length} peers cannot be rebuilt: only their stores may have had some of the acknowledged commands`,
  );
}

async function rebuild(
  { cluster, path: directory }: ClusterDirectory,
  { id, path }: PeerDirectory,
  survivors: readonly StoredLog[],
): Promise<Rebuilt> {
  const best = mostUpToDate(survivors);
  if (best === undefined) throw new RaftError("ERR_STORAGE_CORRUPT", `no peer of ${directory} has ever run`);
  const store = randomUUID();
  const temporary = join(directory, `.${id}.new`);
  await rm(temporary, { recursive: true, force: true });
  const currentTerm = Math.max(...survivors.map((survivor) => survivor.currentTerm)) + 1;
  const incarnation = Math.max(...survivors.map((survivor) => survivor.incarnation)) + 1;
  const identity = { cluster, peer: id, store };
  await copyStore(best.path, temporary, { identity, hardState: { currentTerm, votedFor: undefined }, incarnation });
  // `openDirectory` has created an empty folder if there was none.
  const aside = readdirSync(path).length === 0 ? undefined : `${path}.lost-${store}`;
  if (aside === undefined) await rm(path, { recursive: true });
  else renameSync(path, aside);
  renameSync(temporary, path);
  syncNames(directory);
  // `cluster.json` names the store that belongs to the peer. Before this write the new one is refused, and after it the
  // old one.
  assignStore(directory, id, store);
  return { peer: id, from: best.id, lastIndex: best.lastIndex, currentTerm, aside };
}
