import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Supervisor } from "../../actors/app/supervisor.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { removeTreeSync } from "../../base/system/busy-files.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";

/**
 * Stops a peer, empties its folder and restarts it, so that it detects a lost store. Calls must not overlap.
 * @param onDestroyed called when the folder is empty, before the restart.
 * @throws RaftError `ERR_MEMBERSHIP` unless a majority of the voters is up without it, and the errors of a membership
 * change if these have no leader. Nothing is deleted then, and the peer runs if it did before.
 */
export async function destroyDisk(supervisor: Supervisor, id: PeerId, onDestroyed: () => void): Promise<void> {
  const peer = supervisor.peer(id);
  const folder = await Supervisor.folderOf(supervisor, id);
  const { state } = await peer.status();
  const survivor = await survivorOf(supervisor, id);
  await peer.stop();
  try {
    // Promoting a voter is a no-op, but it waits for the changes in progress and for a leader among the other peers.
    await supervisor.promotePeer(survivor);
    await survivorOf(supervisor, id);
    if (["up", "paused"].includes((await peer.status()).state)) throw refusal(id, "it was started meanwhile");
  } catch (error) {
    if (state === "up" || state === "paused") await peer.start().catch(() => {});
    throw error;
  }
  for (const name of readdirSync(folder)) removeTreeSync(join(folder, name));
  onDestroyed();
  // The failure is reported as an event.
  await peer.start().catch(() => {});
}

/** One of the other voters that are up. @throws RaftError `ERR_MEMBERSHIP` unless they are a majority. */
async function survivorOf(supervisor: Supervisor, id: PeerId): Promise<PeerId> {
  const { voters } = supervisor.configuration;
  const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
  const up = statuses.filter((peer) => peer.id !== id && peer.state === "up" && voters.includes(peer.id));
  const needed = majority(voters.length);
  if (up[0] !== undefined && up.length >= needed) return up[0].id;
  throw refusal(id, `the cluster needs ${needed} other voters that are up, and has ${up.length}. Start or add some`);
}

function refusal(id: PeerId, why: string): RaftError {
  return new RaftError("ERR_MEMBERSHIP", `the disk of ${id} was not destroyed: ${why}`);
}
