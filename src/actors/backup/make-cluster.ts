import { randomUUID } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join } from "node:path";
import { addAbortSignal, Readable } from "node:stream";
import { RaftError } from "../../base/errors.ts";
import type { FormerCluster } from "../../machine/command-clock.ts";
import { restoredClusterId } from "../../machine/restores.ts";
import type { PeerId } from "../../raft/message.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";
import { copyStore } from "../../storage/backup/copy-store.ts";
import { type OpenBackup, openBackup } from "../../storage/backup/read-backup.ts";
import { restoreStore } from "../../storage/backup/restore-store.ts";
import { storageError } from "../../storage/tables/codec.ts";
import { copyFor, homeOf, newSpreadIdentity, peersIn } from "../directory/copies.ts";
import { type DirectoryLock, lockDirectory } from "../directory/directory-lock.ts";
import { makeDirectorySynced } from "../directory/durable-files.ts";
import { refuseEtcdDirectory } from "../directory/etcd-directory.ts";
import { type Identity, newIdentity, writeIdentity } from "../directory/identity.ts";
import { type Directories, pathsOf } from "../directory/stored-cluster.ts";
import { beginRestore, discardRestore, endRestore } from "../directory/unfinished-restore.ts";
import { numberedPeers } from "../shared/peer-names.ts";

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

type Purpose = "restore" | "move";

/**
 * Implements `restore`.
 * @param peers the names of the new cluster's peers. Default: those in the backup.
 * @param purpose a restore abandons what the old cluster did after the backup; a move continues its whole history.
 */
export async function makeCluster(
  source: string | AsyncIterable<Uint8Array>,
  directories: Directories,
  peers: readonly PeerId[] | undefined,
  signal: AbortSignal | undefined,
  purpose: Purpose = "restore",
): Promise<RestoreResult> {
  const path = pathsOf(directories).join(", ");
  try {
    const stream = streamOf(source);
    if (signal !== undefined) addAbortSignal(signal, stream);
    try {
      return await restoreInto(directories, await openBackup(stream), peers, signal, purpose);
    } finally {
      stream.destroy();
    }
  } catch (error) {
    if (signal?.aborted) throw new RaftError("ERR_ABORTED", `the restore into ${path} was aborted`);
    throw storageError(`${path} cannot be restored`, error);
  }
}

/** Like {@link makeCluster}, for an open backup. File system errors are not wrapped. */
export async function restoreInto(
  directories: Directories,
  backup: OpenBackup,
  peers: readonly PeerId[] | undefined,
  signal: AbortSignal | undefined,
  purpose: Purpose = "restore",
): Promise<RestoreResult> {
  const paths = pathsOf(directories);
  const cluster = purpose === "restore" ? restoredClusterId() : randomUUID();
  const { header } = backup;
  const began = peers === undefined ? header.began?.slice() : undefined;
  if (typeof directories === "string") {
    const names = peers ?? header.peers;
    const identity = { ...newIdentity(names), cluster, began };
    return inDirectory(paths[0], (lock) =>
      fill(new Map([[identity.cluster, { path: paths[0], lock }]]), identity, names, backup, signal),
    );
  }
  const names = peers ?? (header.peers.length === paths.length ? header.peers : numberedPeers(paths.length));
  const identity = { ...newSpreadIdentity(names, paths), cluster, began };
  const targets = new Map<string, Target>();
  try {
    for (const [id, path] of Object.entries(identity.directories ?? {})) {
      if (!existsSync(path)) throw new RaftError("ERR_INVALID_OPTION", `${path} does not exist; mount or create it`);
      targets.set(id, { path, lock: await lockDirectory(path) });
    }
    return await fill(targets, identity, names, backup, signal);
  } finally {
    for (const { lock } of targets.values()) await lock.release();
  }
}

/** A locked directory of the new cluster. */
interface Target {
  readonly path: string;
  readonly lock: DirectoryLock;
}

function streamOf(source: string | AsyncIterable<Uint8Array>): Readable {
  if (typeof source === "string") return createReadStream(source, { highWaterMark: 1 << 20 });
  // A wrapper around a stream would wait for that stream's next bytes before it could end.
  return source instanceof Readable ? source : Readable.from(source);
}

/** Creates and locks a directory, and fills it. If that fails, a directory that was created is removed. */
async function inDirectory<Result>(path: string, use: (lock: DirectoryLock) => Promise<Result>): Promise<Result> {
  refuseEtcdDirectory(path);
  const isNew = !existsSync(path);
  makeDirectorySynced(path);
  try {
    const lock = await lockDirectory(path);
    try {
      return await use(lock);
    } finally {
      await lock.release();
    }
  } catch (error) {
    if (isNew) await rmdir(path).catch(() => {});
    throw error;
  }
}

/** Creates the cluster in a locked, empty directory. If this fails or the process dies, no cluster exists. */
export function fillDirectory(
  path: string,
  lock: DirectoryLock,
  peers: readonly PeerId[],
  backup: OpenBackup,
  signal: AbortSignal | undefined,
): Promise<RestoreResult> {
  const identity = newIdentity(peers);
  return fill(new Map([[identity.cluster, { path, lock }]]), identity, peers, backup, signal);
}

/** @param targets the directories, by their ids. */
async function fill(
  targets: ReadonlyMap<string, Target>,
  blank: Identity,
  peers: readonly PeerId[],
  backup: OpenBackup,
  signal: AbortSignal | undefined,
): Promise<RestoreResult> {
  const { currentTerm, lastIndex } = backup.header;
  const { cluster } = blank;
  const records = Object.entries(blank.peers).map(([peer, record]) => [peer, { ...record, born: true }] as const);
  const created = { ...blank, peers: Object.fromEntries(records), former: [...formerOf(backup.header)] };
  const begun = new Map<string, Target>();
  try {
    for (const [id, target] of targets) {
      beginRestore(target.path, peersIn(created, id));
      begun.set(id, target);
    }
    let firstStore: string | undefined;
    for (const [peer, record] of records) {
      signal?.throwIfAborted();
      const to = join((targets.get(homeOf(created, record)) as Target).path, peer);
      const identity = { cluster, peer, store: record.store };
      // No peer of the old cluster has seen this term, so it has no votes and no entries.
      const hardState = { currentTerm: currentTerm + 1, votedFor: undefined };
      if (firstStore === undefined)
        await restoreStore(backup, { path: to, identity, hardState, configuration: { voters: peers } });
      else await copyStore(firstStore, to, { identity, hardState, incarnation: 1 });
      firstStore ??= to;
    }
    for (const { path, lock } of targets.values()) await checkOurs(path, lock);
    for (const [id, { path }] of targets) writeIdentity(path, copyFor(created, id));
  } catch (error) {
    for (const [id, { path, lock }] of begun) if (await lock.takeBack()) discardRestore(path, peersIn(created, id));
    throw error;
  }
  for (const { path } of targets.values()) endRestore(path);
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
