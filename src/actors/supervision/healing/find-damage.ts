import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { absent, localPeers } from "../../../cluster/directory/copies.ts";
import { IDENTITY_FILE } from "../../../cluster/directory/identity-file.ts";
import { withStallLimit } from "../../../cluster/directory/stall-limit.ts";
import type { PeerId } from "../../../raft/message.ts";
import { readStore } from "../../../storage/inspection/read-store.ts";
import { damageOf } from "./verification.ts";

/** A read whose disk is silent for this long is aborted, so that a hung disk does not end all scrubbing. */
const STALL_MS = 60_000;

/**
 * Reads a whole store, which may be in use, in a separate process that is throttled to run half of the time.
 * @returns `ERR_STORAGE_CORRUPT` if the store is damaged.
 * @throws RaftError `ERR_DIRECTORY_ABSENT` if its whole directory has gone; `ERR_STORAGE_FAILED` if it cannot be read
 * for another reason; `ERR_ABORTED` if the signal is aborted.
 */
export function findDamage(peer: PeerId, path: string, signal: AbortSignal): Promise<RaftError | undefined> {
  return withStallLimit(`reading the store at ${path}`, STALL_MS, signal, async ({ signal, onProgress }) => {
    const { problems } = await readStore({ path, depth: "all", isPaced: true }, { signal, onAlive: onProgress });
    if (problems.length > 0) await refuseAbsent(peer, dirname(path));
    return damageOf(peer, path, problems);
  });
}

/** A store whose disk is not mounted only seems damaged. Its mount point may hold another directory of the cluster. */
async function refuseAbsent(peer: PeerId, directory: string): Promise<void> {
  const text = await readFile(join(directory, IDENTITY_FILE), "utf8").catch(() => {
    throw absent(directory, `its ${IDENTITY_FILE} has disappeared`);
  });
  const peers = unlessThrown(() => localPeers(JSON.parse(text)));
  if (peers?.includes(peer) === false) throw absent(directory, `its path leads to a directory without ${peer}`);
}
