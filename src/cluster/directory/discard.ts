import { existsSync, readdirSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { removeTreeSync } from "../../base/system/busy-files.ts";
import { isQuorum } from "../../raft/quorum.ts";
import { removeSynced } from "../../storage/files/durable-files.ts";
import { dataFile } from "../../storage/lmdb/lmdb-file.ts";
import { writeBootMarker } from "./boot-marker.ts";
import { localPeers } from "./copies.ts";
import { hasChanged, type Identity } from "./identity.ts";
import { IDENTITY_FILE, writeIdentity } from "./identity-file.ts";
import { WATERMARK_FILE } from "./watermark-file.ts";

// How a refused start removes the cluster that it has created. Each step ends in all directories before the next
// begins, so a kill leaves a cluster without stores, which starts, or an unfinished one, which is created again.
export const DISCARD_STEPS = ["forget stores", "delete stores", "delete identity"] as const;
export type DiscardStep = (typeof DISCARD_STEPS)[number];

/** Whether no peer can have voted: a peer is born before it sends, and a vote follows the pre-votes of a majority. */
export function isUnused(identity: Identity): boolean {
  return !hasChanged(identity) && !isQuorum(Object.keys(identity.peers), (id) => identity.peers[id]?.born === true);
}

/** @param copy as it was created. @param made the peers whose folders were created. The others were empty, and stay. */
export function discardStep(step: DiscardStep, path: string, copy: Identity, made: ReadonlySet<string>): void {
  const peers = localPeers(copy).filter((id) => existsSync(join(path, id)));
  if (step === "forget stores") {
    for (const id of peers) removeSynced(join(path, id, WATERMARK_FILE));
    writeIdentity(path, copy);
  } else if (step === "delete stores") {
    for (const id of peers) {
      // A folder without its data file is a new store, whatever else is left in it.
      removeSynced(dataFile(join(path, id)));
      for (const name of readdirSync(join(path, id))) removeTreeSync(join(path, id, name));
      // With `directories`, a first start needs empty ones, so a peer's folder is never the user's.
      if (made.has(id) || copy.self !== undefined) rmdirSync(join(path, id));
    }
    writeBootMarker(path, undefined);
    if (copy.self !== undefined) writeIdentity(path, { ...copy, isUnfinished: true });
  } else removeSynced(join(path, IDENTITY_FILE));
}
