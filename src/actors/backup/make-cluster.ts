import { randomUUID } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { addAbortSignal, Readable } from "node:stream";
import { RaftError } from "../../base/errors.ts";
import type { FormerCluster } from "../../machine/command-clock.ts";
import type { PeerId } from "../../raft/message.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";
import { copyStore } from "../../storage/backup/copy-store.ts";
import { type OpenBackup, openBackup } from "../../storage/backup/read-backup.ts";
import { restoreStore } from "../../storage/backup/restore-store.ts";
import { storageError } from "../../storage/tables/codec.ts";
import { writeCluster } from "../directory/directory.ts";
import { type DirectoryLock, lockDirectory } from "../directory/directory-lock.ts";
import { makeDirectorySynced } from "../directory/durable-files.ts";
import { refuseEtcdDirectory } from "../directory/etcd-directory.ts";
import { beginRestore, discardRestore, endRestore } from "../directory/unfinished-restore.ts";

/** The cluster that `restore` has created. */
export interface RestoreResult {
  /** The new cluster's id. */
  readonly cluster: string;
  /** The names of its peers. Pass them to `Supervisor.start` if they are not the default ones. */
  readonly peers: readonly PeerId[];
  /** The index of the last log entry. */
  readonly lastIndex: number;
  /** The header of the backup. */
  readonly backup: BackupHeader;
}

/**
 * Implements `restore`.
 * @param peers the names of the new cluster's peers. Default: those in the backup.
 */
export async function makeCluster(
  source: string | AsyncIterable<Uint8Array>,
  directory: string,
  peers: readonly PeerId[] | undefined,
  signal: AbortSignal | undefined,
): Promise<RestoreResult> {
  const path = resolve(directory);
  try {
    const stream = streamOf(source);
    if (signal !== undefined) addAbortSignal(signal, stream);
    try {
      return await restoreInto(path, await openBackup(stream), peers, signal);
    } finally {
      stream.destroy();
    }
  } catch (error) {
    if (signal?.aborted) throw new RaftError("ERR_ABORTED", `the restore into ${path} was aborted`);
    throw storageError(`${path} cannot be restored`, error);
  }
}

/** Like {@link makeCluster}, for an open backup and an absolute path. File system errors are not wrapped. */
export function restoreInto(
  path: string,
  backup: OpenBackup,
  peers: readonly PeerId[] | undefined,
  signal: AbortSignal | undefined,
): Promise<RestoreResult> {
  return inDirectory(path, (lock) => fillDirectory(path, lock, peers ?? backup.header.peers, backup, signal));
}

function streamOf(source: string | AsyncIterable<Uint8Array>): Readable {
  if (typeof source === "string") return createReadStream(source, { highWaterMark: 1 << 20 });
  // A wrapper around a stream would wait for that stream's next bytes before it could end.
  return source instanceof Readable ? source : Readable.from(source);
}

/** Creates and locks a directory, and fills it. If that fails, a directory that was created is removed. */
async function inDirectory<Result>(path: string, fill: (lock: DirectoryLock) => Promise<Result>): Promise<Result> {
  refuseEtcdDirectory(path);
  const isNew = !existsSync(path);
  makeDirectorySynced(path);
  try {
    const lock = await lockDirectory(path);
    try {
      return await fill(lock);
    } finally {
      await lock.release();
    }
  } catch (error) {
    if (isNew) await rmdir(path).catch(() => {});
    throw error;
  }
}

/** Creates the cluster in a locked, empty directory. If this fails or the process dies, no cluster exists. */
export async function fillDirectory(
  path: string,
  lock: DirectoryLock,
  peers: readonly PeerId[],
  backup: OpenBackup,
  signal: AbortSignal | undefined,
): Promise<RestoreResult> {
  const { currentTerm, lastIndex } = backup.header;
  const cluster = randomUUID();
  const stores = new Map(peers.map((peer) => [peer, randomUUID()]));
  beginRestore(path, peers);
  try {
    let firstStore: string | undefined;
    for (const [peer, store] of stores) {
      signal?.throwIfAborted();
      const to = join(path, peer);
      const identity = { cluster, peer, store };
      // No peer of the old cluster has seen this term, so it has no votes and no entries.
      const hardState = { currentTerm: currentTerm + 1, votedFor: undefined };
      if (firstStore === undefined)
        await restoreStore(backup, { path: to, identity, hardState, configuration: { voters: peers } });
      else await copyStore(firstStore, to, { identity, hardState, incarnation: 1 });
      firstStore ??= to;
    }
    await checkOurs(path, lock);
    writeCluster(path, { cluster, former: formerOf(backup.header) }, stores);
  } catch (error) {
    if (await lock.takeBack()) discardRestore(path, peers);
    throw error;
  }
  endRestore(path);
  return { cluster, peers, lastIndex, backup: backup.header };
}

/** The clusters whose entries are in a backup. */
export function formerOf({ cluster, former = [], lastIndex }: BackupHeader): readonly FormerCluster[] {
  return [...former, { cluster, lastIndex }];
}

/** @throws RaftError `ERR_DIRECTORY_IN_USE` if another process took the directory while this one was stalled. */
async function checkOurs(path: string, lock: DirectoryLock): Promise<void> {
  if (!(await lock.takeBack())) throw new RaftError("ERR_DIRECTORY_IN_USE", `another process has taken ${path}`);
}
