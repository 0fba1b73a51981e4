import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join } from "node:path";
import { addAbortSignal } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import type { FormerCluster } from "../../machine/clock/command-clock.ts";
import { restoredClusterId } from "../../machine/restores.ts";
import type { PeerId } from "../../raft/message.ts";
import { type BackupHeader, headerToShow } from "../../storage/backup/backup-format.ts";
import { copyStore } from "../../storage/backup/copy-store.ts";
import { type OpenBackup, openBackup } from "../../storage/backup/read-backup.ts";
import { hardStateAfter, restoreStore } from "../../storage/backup/restore-store.ts";
import { makeDirectorySynced } from "../../storage/files/durable-files.ts";
import { checkDescriptors } from "../../storage/files/lazy-import.ts";
import { adviseIfDenied } from "../../storage/files/permanent-errors.ts";
import { type DirectoryLock, lockAsOwner } from "../../storage/lock/directory-lock.ts";
import { storageError } from "../../storage/tables/codec.ts";
import { copyFor, homeOf, newSpreadIdentity, peersIn } from "../directory/copies.ts";
import { refuseEtcdDirectory } from "../directory/etcd-directory.ts";
import { type Identity, initialOf, newIdentity } from "../directory/identity.ts";
import { findIdentity, writeIdentity } from "../directory/identity-file.ts";
import { numberedPeers } from "../directory/peer-names.ts";
import { type Directories, pathsOf } from "../directory/stored-cluster.ts";
import { beginRestore, discardRestore, endRestore, findRestoreMarker } from "../directory/unfinished-restore.ts";
import { type BackupSource, bytesOf, streamOf } from "./backup-source.ts";
import { refusingLaterFormats } from "./object-backups.ts";

/** The cluster that `restore` has created. */
export interface RestoreResult {
  /** The new cluster's id. */
  readonly cluster: string;
  /** The names of its peers. Pass them to `Supervisor.start` if they are not the default ones. */
  readonly peers: readonly PeerId[];
  /** The index of the last log entry. */
  readonly lastIndex: number;
  /** The header of the backup, without its secret. */
  readonly backup: BackupHeader;
  /**
   * True if an interrupted restore of this backup had already created the cluster, and was only finished. If the cluster
   * has run in between, it keeps what it did.
   */
  readonly isResumed?: boolean;
  /**
   * From an archive: the time whose state the cluster has. That is `at`, or the time at which the archive ends if that is
   * earlier or `at` is not given. It is absent if the restore was resumed, and the archive has grown in between.
   */
  readonly time?: Date;
}

/** The voters of a cluster, and the peers that it began with if those were others. */
export type Members = Pick<BackupHeader, "peers" | "began">;

/** What a restore from an archive brings, since the header of its backup is final only after the parts have been read. */
interface ArchiveOrigin {
  /** The new cluster's id. */
  readonly cluster: string;
  /** Identifies the restore when it is repeated; see `RestoreMarker.source`. */
  readonly name: string;
  /** Those that the final header is expected to have. */
  readonly members: Members;
  /** Creates the first store, of which the others are copies. Default: `restoreStore`. */
  readonly createStore?: typeof restoreStore | undefined;
}

/** A restore abandons what the old cluster did after the backup; a move continues its whole history. */
type Purpose = "restore" | "move" | ArchiveOrigin;

/** The members of a new cluster. @param peers those that were asked for. Default: those of the old cluster. */
export function membersAfter(old: Members, directories: Directories, peers: readonly PeerId[] | undefined): Members {
  if (peers !== undefined) return { peers, began: undefined };
  const isFitting = !Array.isArray(directories) || old.peers.length === directories.length;
  return { peers: isFitting ? old.peers : numberedPeers(directories.length), began: old.began };
}

/**
 * Implements `restore`.
 * @param peers the names of the new cluster's peers. Default: those in the backup.
 */
export async function makeCluster(
  source: BackupSource,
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
      return await restoreInto(directories, await openBackup(bytesOf(stream)), peers, signal, purpose);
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
  // The first restore of a thread loads lmdb, and the check of objects.
  checkDescriptors();
  const result = await lockAndFill(directories, await refusingLaterFormats(backup), peers, signal, purpose);
  // After the locks are released, so that a kill at any earlier step leaves a restore that can be repeated.
  for (const path of pathsOf(directories)) endRestore(path);
  return result;
}

async function lockAndFill(
  directories: Directories,
  backup: OpenBackup,
  peers: readonly PeerId[] | undefined,
  signal: AbortSignal | undefined,
  purpose: Purpose,
): Promise<RestoreResult> {
  const paths = pathsOf(directories);
  const origin = typeof purpose === "object" ? purpose : undefined;
  const cluster = origin?.cluster ?? (purpose === "restore" ? restoredClusterId() : randomUUID());
  const members = membersAfter(origin?.members ?? backup.header, directories, peers);
  const [names, began] = [members.peers, members.began?.slice()];
  const archive = origin && { ...origin, takesAnyPeers: peers === undefined };
  if (!Array.isArray(directories)) {
    const identity = { ...newIdentity(names), cluster, began };
    return inDirectory(paths[0], (lock) =>
      fill(new Map([[identity.cluster, { path: paths[0], lock }]]), identity, names, backup, signal, archive),
    );
  }
  const identity = { ...newSpreadIdentity(names, paths), cluster, began };
  const targets = new Map<string, Target>();
  try {
    for (const [id, path] of Object.entries(identity.directories ?? {})) {
      if (!existsSync(path)) throw new RaftError("ERR_INVALID_OPTION", `${path} does not exist; mount or create it`);
      targets.set(id, { path, lock: await lockAsOwner(path) });
    }
    return await fill(targets, identity, names, backup, signal, archive);
  } finally {
    for (const { lock } of targets.values()) await lock.release();
  }
}

/** A locked directory of the new cluster. */
interface Target {
  readonly path: string;
  readonly lock: DirectoryLock;
}

/** Creates and locks a directory, and fills it. If that fails, a directory that was created is removed. */
async function inDirectory<Result>(path: string, use: (lock: DirectoryLock) => Promise<Result>): Promise<Result> {
  refuseEtcdDirectory(path);
  const isNew = !existsSync(path);
  try {
    makeDirectorySynced(path);
  } catch (error) {
    throw adviseIfDenied(error, `Have ${path} created with this user as its owner, or choose another directory`);
  }
  try {
    const lock = await lockAsOwner(path);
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

/** Creates the cluster in a locked, empty directory. If this fails, no cluster exists. */
export async function fillDirectory(
  path: string,
  lock: DirectoryLock,
  peers: readonly PeerId[],
  backup: OpenBackup,
  signal: AbortSignal | undefined,
): Promise<RestoreResult> {
  const identity = newIdentity(peers);
  const result = await fill(new Map([[identity.cluster, { path, lock }]]), identity, peers, backup, signal);
  endRestore(path);
  return result;
}

/**
 * Creates the cluster, and leaves the markers for the caller to remove.
 * @param targets the directories, by their ids.
 * @param archive with `takesAnyPeers`, an interrupted restore is finished with the peers that it has found in the archive.
 */
async function fill(
  targets: ReadonlyMap<string, Target>,
  blank: Identity,
  peers: readonly PeerId[],
  backup: OpenBackup,
  signal: AbortSignal | undefined,
  archive?: ArchiveOrigin & { readonly takesAnyPeers: boolean },
): Promise<RestoreResult> {
  const { name: source, createStore = restoreStore, takesAnyPeers = false } = archive ?? {};
  const paths = Array.from(targets.values(), ({ path }) => path);
  const resumed = finishCommitted(paths);
  const isSameSource = paths.some((path) => findRestoreMarker(path)?.source === source);
  if (
    resumed !== undefined &&
    (takesAnyPeers || hasPeers(resumed, peers)) &&
    (source ? isSameSource : isRestoreOf(resumed, backup.header))
  ) {
    const { lastIndex } = resumed.former?.at(-1) ?? backup.header;
    const found = hasPeers(resumed, peers) ? peers : initialOf(resumed);
    return { cluster: resumed.cluster, peers: found, lastIndex, backup: headerToShow(backup.header), isResumed: true };
  }
  if (source === undefined) refuseRepetition(paths, backup.header);
  const { cluster } = blank;
  const records = Object.entries(blank.peers).map(([peer, record]) => [peer, { ...record, born: true }] as const);
  const created = { ...blank, peers: Object.fromEntries(records) };
  const begun: Target[] = [];
  try {
    for (const [id, target] of targets) {
      beginRestore(target.path, { peers: peersIn(created, id), cluster, directory: id, source });
      begun.push(target);
    }
    let firstStore: string | undefined;
    for (const [peer, record] of records) {
      signal?.throwIfAborted();
      const to = join((targets.get(homeOf(created, record)) as Target).path, peer);
      const identity = { cluster, peer, store: record.store };
      if (firstStore === undefined) await createStore(backup, { path: to, identity, configuration: { voters: peers } });
      else await copyStore(firstStore, to, { identity, hardState: hardStateAfter(backup.header), incarnation: 1 });
      firstStore ??= to;
    }
    for (const { path, lock } of targets.values()) await checkOurs(path, lock);
    const former = [...formerOf(backup.header)];
    for (const [id, { path }] of targets) writeIdentity(path, copyFor({ ...created, former }, id));
  } catch (error) {
    const ours: string[] = [];
    for (const { path, lock } of begun) if (await lock.takeBack()) ours.push(path);
    discardRestore(ours);
    throw error;
  }
  return { cluster, peers, lastIndex: backup.header.lastIndex, backup: headerToShow(backup.header) };
}

/**
 * Writes the missing copies of `cluster.json` if a restore into these locked directories was interrupted after its
 * commit point; see unfinished-restore.ts.
 * @returns the identity of its cluster. Undefined if there was no such restore.
 */
function finishCommitted(paths: readonly string[]): Identity | undefined {
  const markers = paths.map(findRestoreMarker);
  if (markers.every((marker) => marker === undefined)) return undefined;
  const copies = paths.map((path) => findIdentity(path));
  const identity = copies.find((copy) => copy !== undefined);
  if (identity === undefined || paths.some((_, at) => (copies[at] ?? markers[at])?.cluster !== identity.cluster)) {
    return undefined;
  }
  for (const [at, path] of paths.entries()) {
    const directory = markers[at]?.directory;
    if (copies[at] === undefined && directory !== undefined) writeIdentity(path, copyFor(identity, directory));
  }
  return identity;
}

function isRestoreOf(identity: Identity | undefined, header: BackupHeader): boolean {
  return isDeepStrictEqual(identity?.former, formerOf(header));
}

function hasPeers(identity: Identity, peers: readonly PeerId[]): boolean {
  return isDeepStrictEqual(initialOf(identity).toSorted(), peers.toSorted());
}

/** A process that is killed just before it exits leaves a complete restore, which its caller cannot know. */
function refuseRepetition(paths: readonly string[], header: BackupHeader): void {
  const isRestored = (path: string) => unlessThrown(() => isRestoreOf(findIdentity(path), header)) ?? false;
  if (!paths.every(isRestored)) return;
  throw new RaftError(
    "ERR_INVALID_OPTION",
    `${paths.join(", ")} is not empty: it contains cluster.json, of a cluster that was completely restored from the same ` +
      "data. Start that cluster, or use an empty directory for another one",
  );
}

/** The clusters whose entries are in a backup. */
export function formerOf({ cluster, former = [], lastIndex }: BackupHeader): readonly FormerCluster[] {
  return [...former, { cluster, lastIndex }];
}

/** @throws RaftError `ERR_DIRECTORY_IN_USE` if another process took the directory while this one was stalled. */
async function checkOurs(path: string, lock: DirectoryLock): Promise<void> {
  if (!(await lock.takeBack())) throw new RaftError("ERR_DIRECTORY_IN_USE", `another process has taken ${path}`);
}
