import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, rmdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { inspect } from "node:util";
import { RaftError } from "../../base/errors.ts";
import { explainErrors, keptName, type PeerDirectory, type Place } from "./directory.ts";
import { makeDirectorySynced, renameSynced } from "./durable-files.ts";
import { findPeer, peerOf, readIdentity, withoutPeer, withPeer, writeIdentity } from "./identity.ts";

// Only the thread that calls `markInitialized` may call these functions. Both may be repeated, also after a crash.

/**
 * Durably records a new peer and creates its folder. Call this before the peer is added to the configuration. For a
 * peer that is recorded already, it returns that record.
 * @param directory where the peer's folder is created. Default: the cluster's directory.
 * @throws RaftError `ERR_INVALID_OPTION` if the id or the directory is not valid; `ERR_MEMBERSHIP` if the id was used
 * before or its folder is taken; `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED`.
 */
export function recordPeer(place: Place, id: string, directory?: string): Promise<PeerDirectory> {
  return explainErrors(`cannot record the peer ${id}`, async () => {
    if (directory !== undefined && resolve(directory) !== place.directory) {
      throw new RaftError(
        "ERR_INVALID_OPTION",
        `directory: expected ${place.directory}, got ${inspect(directory)}; start the cluster with the option directories`,
      );
    }
    const identity = readIdentity(place.directory);
    let record = findPeer(identity, id);
    if (record === undefined) {
      record = { store: randomUUID(), born: false };
      const next = withPeer(identity, id, record);
      refuseTakenFolder(join(place.directory, id));
      writeIdentity(place.directory, next);
    }
    const path = join(place.directory, id);
    makeDirectorySynced(path);
    return { id, path, ...record };
  });
}

/**
 * Deletes or sets aside the folder of a peer, and durably records that its id is never used again. Call this once its
 * removal is committed, or if it was never added, and after its thread has ended.
 * @returns the path of the kept folder. Undefined without `keepFolder`, or if there was nothing to keep.
 * @throws RaftError `ERR_UNKNOWN_PEER` if it was never recorded; `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED`.
 */
export function retirePeer(
  { directory }: Place,
  id: string,
  { keepFolder }: { readonly keepFolder: boolean },
): Promise<string | undefined> {
  return explainErrors(`cannot retire the peer ${id}`, async () => {
    const identity = readIdentity(directory);
    if (identity.retired?.includes(id)) return keepFolder ? findKept(directory, id) : undefined;
    peerOf(directory, identity, id);
    // The folder goes first: after a crash the peer is still recorded, so it is retired again and nothing is left over.
    const kept = await clearFolder(directory, id, keepFolder);
    writeIdentity(directory, withoutPeer(readIdentity(directory), id));
    return kept;
  });
}

function refuseTakenFolder(path: string): void {
  if (!existsSync(path) || readdirSync(path).length === 0) return;
  throw new RaftError("ERR_MEMBERSHIP", `${path} exists and is not empty; move it away, or choose another id`);
}

/** Sets a peer's folder aside in one step, so that no partial store remains, and deletes it unless it is kept. */
async function clearFolder(directory: string, id: string, keepFolder: boolean): Promise<string | undefined> {
  const path = join(directory, id);
  const kept = join(directory, keptName(id));
  if (existsSync(path)) {
    if (readdirSync(path).length === 0) rmdirSync(path);
    else renameSynced(path, kept);
  }
  if (!keepFolder) await rm(kept, { recursive: true, force: true });
  return findKept(directory, id);
}

function findKept(directory: string, id: string): string | undefined {
  const kept = join(directory, keptName(id));
  return existsSync(kept) ? kept : undefined;
}
