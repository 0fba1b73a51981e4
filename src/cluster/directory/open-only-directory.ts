import { existsSync, readdirSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { inspect } from "node:util";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { removeTree } from "../../base/system/busy-files.ts";
import { makeDirectorySynced } from "../../storage/files/durable-files.ts";
import { folderMode } from "../../storage/files/owner.ts";
import { type DirectoryLock, lockDirectory } from "../../storage/lock/directory-lock.ts";
import { identityAdvice } from "./advice.ts";
import { refuseOtherBoot } from "./boot-marker.ts";
import { DISCARD_STEPS, isUnused } from "./discard.ts";
import { refuseEtcdDirectory } from "./etcd-directory.ts";
import { explainErrors } from "./explain-errors.ts";
import { refuseForeignFiles } from "./foreign-files.ts";
import { type Identity, newIdentity, peersToOpen } from "./identity.ts";
import { findIdentity, IDENTITY_FILE } from "./identity-file.ts";
import type { DirectoryOptions, LockedCluster } from "./locked-cluster.ts";
import { LockedDirectory } from "./locked-directory.ts";
import { DEFAULT_PEERS } from "./peer-names.ts";
import { closeDirectory, removeAll } from "./release-directory.ts";
import { readCluster } from "./stored-cluster.ts";
import { TEMPORARY_PREFIX } from "./temporary-folders.ts";
import { refuseUnfinishedRestore } from "./unfinished-restore.ts";

/**
 * Locks a cluster's `directory` in this thread. Unlike one of `directories`, which may be an empty mount point, it is
 * created if it is missing, and may contain other files. The folders and `cluster.json` are durable when it returns.
 */
export function openOnlyDirectory(options: DirectoryOptions): Promise<LockedCluster> {
  const { durability, peers: requested = DEFAULT_PEERS } = options;
  const temporary = options.directory === undefined;
  const wanted = options.directory ?? join(tmpdir(), TEMPORARY_PREFIX);
  return explainErrors(`cannot open the directory ${wanted}`, async () => {
    const path = temporary ? await mkdtemp(wanted) : resolve(wanted);
    let acquired: DirectoryLock | undefined;
    let discard = () => {};
    let removeMade = () => {};
    try {
      if (!existsSync(join(path, IDENTITY_FILE))) refuseEtcdDirectory(path);
      removeMade = makeDirectorySynced(path);
      const lock = await lockDirectory(path, { isTemporary: temporary });
      acquired = lock;
      await options.prepare?.(path, lock, requested);
      const found = findIdentity(path);
      const peers = checkedPeers(path, found, requested);
      const identity = { ...(found ?? newIdentity(peers)), bootId: undefined };
      const directory = new LockedDirectory(path, durability);
      discard = () => {
        if (found !== undefined || !isUnused(findIdentity(path) ?? identity)) return;
        for (const step of DISCARD_STEPS) directory.discard(step, identity);
      };
      await directory.prepareUnder(lock, identity, found);
      for (const folder of peers.map((peer) => join(path, peer))) makeDirectorySynced(folder, folderMode(folder));
      const storedAs = (identity: Identity) => ({ identity, present: { [identity.cluster]: path } });
      return {
        found: storedAs(identity),
        peers,
        temporary,
        stored: async () => storedAs(readCluster(path)),
        handOver: () => ({ lock: lock.handOver(), identity }),
        release: ({ remove = temporary, isRefused } = {}) =>
          explainErrors(`cannot release ${path}`, async () => {
            // The path may now be a mount point, or lead to other data. A temporary folder belongs to this process alone.
            if (!(await lock.takeBack()) || !(temporary || lock.isInPlace())) return lock.release();
            if (remove) return removeAll(path, lock, peers);
            if (isRefused) unlessThrown(discard);
            await closeDirectory(path, lock);
            if (isRefused) removeMade();
          }),
      };
    } catch (error) {
      unlessThrown(discard);
      await acquired?.release();
      removeMade();
      if (temporary) await removeTree(path);
      throw error;
    }
  });
}

/** The peers to open in a locked directory whose `cluster.json` is `found`. @throws RaftError as `openCluster` does. */
function checkedPeers(path: string, found: Identity | undefined, requested: readonly string[]): readonly string[] {
  if (found?.self !== undefined) {
    const all = inspect(Object.values(found.directories ?? {}));
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `directory: ${path} is one of several directories of its cluster; pass them as the option directories: ${all}`,
    );
  }
  const peers = found === undefined ? requested : peersToOpen(path, found, requested);
  if (found === undefined) refuseOrphanedStores(path, peers);
  else refuseOtherBoot(path, found);
  refuseForeignFiles(path, peers);
  return peers;
}

/**
 * Rejects a directory that has stores but no `cluster.json`. With a new `cluster.json`, these stores would appear to
 * belong to another cluster.
 */
function refuseOrphanedStores(path: string, peers: readonly string[]): void {
  refuseUnfinishedRestore(path);
  for (const peer of peers) {
    const folder = join(path, peer);
    const [file] = existsSync(folder) ? readdirSync(folder) : [];
    if (file === undefined) continue;
    const problem = `${path} has a folder ${peer} with ${file} in it, but no ${IDENTITY_FILE}`;
    throw new RaftError("ERR_STORAGE_LOST", `${problem}. ${identityAdvice(path)}`);
  }
}
