import { existsSync, statfsSync } from "node:fs";
import { dirname, join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import type { PeerId } from "../../raft/message.ts";

const MIB = 1 << 20;
/** Stays free for each peer, since all may share the disk, and once more for the next start. It exceeds the chunks that one save writes. */
const RESERVE_BYTES = 4 * MIB;

/** A snapshot was given up before it filled the disk. Unlike a write that fails, this does not end the peer. */
export class NoRoom extends RaftError {}

/**
 * Keeps the snapshot of a stop from taking the space that the next start needs. The peers write theirs at the same time,
 * and each looks for itself between its chunks, since no other thread could halt it in time.
 * @param path the peer's folder.
 * @param peers all peers. Those with a folder beside it write as much.
 * @param bytes how much this peer is known to write yet.
 * @throws NoRoom with the code `ERR_STORAGE_FULL`. A disk that cannot be measured, or reports no size, has room.
 */
export function checkStopRoom(path: string, peers: readonly PeerId[], bytes: number): void {
  const directory = dirname(path);
  const disk = unlessThrown(() => statfsSync(path));
  if (!disk?.blocks) return;
  const writers = peers.filter((id) => existsSync(join(directory, id))).length;
  const [free, needed] = [disk.bavail * disk.bsize, writers * bytes + (peers.length + 1) * RESERVE_BYTES];
  if (free >= needed) return;
  throw new NoRoom(
    "ERR_STORAGE_FULL",
    `the disk of ${directory} has ${Math.floor(free / MIB)} MiB free, and the snapshot needs at least ` +
      `${Math.ceil(needed / MIB)} MiB. Delete other files, or enlarge the disk`,
  );
}
