import { randomUUID } from "node:crypto";
import { join, resolve } from "node:path";
import { inspect } from "node:util";
import { RaftError } from "../../base/errors.ts";
import type { Place } from "../shared/held-lock.ts";
import { explainErrors, type PeerDirectory } from "./directory.ts";
import { makeDirectorySynced } from "./durable-files.ts";
import { findPeer, peerOf, readIdentity, withLeaving, withoutPeer, withPeer, writeIdentity } from "./identity.ts";
import { clearFolder, refuseTakenFolder } from "./peer-folders.ts";
import { disksOf } from "./place.ts";

// Only the thread that calls `markInitialized` may call these functions. All may be repeated, also after a crash.

/**
 * Durably records a new peer and creates its folder. Call this before the peer is added to the configuration. For a
 * peer that is recorded already, it returns that record.
 * @param directory where the peer's folder is created: one of the cluster's directories, or with the option
 * `directories` also an empty one. Default: the directory of the peer `beside`, or else the one with the fewest peers.
 * @throws RaftError `ERR_INVALID_OPTION` if the id or the directory is not valid; `ERR_MEMBERSHIP` if the id was used
 * before or its folder is taken; `ERR_DIRECTORY_ABSENT`; `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED`.
 */
export function recordPeer(place: Place, id: string, directory?: string, beside?: string): Promise<PeerDirectory> {
  const disks = disksOf(place);
  if (disks !== undefined) return disks.call("record", id, directory && resolve(directory), beside);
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
 * Durably records that a peer's removal is about to be proposed. Versions that assume fixed voters then refuse the
 * directory, and `rebuild` knows that a smaller majority may have decided.
 * @throws RaftError `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED`.
 */
export function recordLeaving(place: Place, id: string): Promise<void> {
  const write = async () => writeIdentity(place.directory, withLeaving(readIdentity(place.directory), id));
  return disksOf(place)?.call("recordLeaving", id) ?? explainErrors(`cannot record that ${id} is leaving`, write);
}

/**
 * Deletes or sets aside the folder of a peer, and durably records that its id is never used again. Call this once its
 * removal is committed, or if it was never added, and after its thread has ended.
 * @returns the path of the kept folder. Undefined without `keepFolder`, or if there was nothing to keep.
 * @throws RaftError `ERR_UNKNOWN_PEER` if it was never recorded; `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED`.
 */
export function retirePeer(
  place: Place,
  id: string,
  { keepFolder }: { readonly keepFolder: boolean },
): Promise<string | undefined> {
  const disks = disksOf(place);
  if (disks !== undefined) return disks.call("retire", id, keepFolder);
  const { directory } = place;
  return explainErrors(`cannot retire the peer ${id}`, async () => {
    const identity = readIdentity(directory);
    // The record goes first: after a crash, a recorded peer without a folder would be reported as having lost its store.
    if (!identity.retired?.includes(id)) {
      peerOf(directory, identity, id);
      writeIdentity(directory, withoutPeer(identity, id));
    }
    return clearFolder(directory, id, keepFolder);
  });
}
