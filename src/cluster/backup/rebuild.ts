import { randomUUID } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { removeTree, renamePath } from "../../base/system/busy-files.ts";
import { isSamePath } from "../../base/system/real-path.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import { copyStore } from "../../storage/backup/copy-store.ts";
import { renameSynced } from "../../storage/files/durable-files.ts";
import { isSilence } from "../../storage/inspection/hung-disk.ts";
import { renewLockFile } from "../../storage/lmdb/lmdb-file.ts";
import { type DirectoryLock, lockAsOwner } from "../../storage/lock/directory-lock.ts";
import { storageError } from "../../storage/tables/codec.ts";
import { MOVED_ADVICE, SILENT_ADVICE, salvageAdvice, withAdvice } from "../directory/advice.ts";
import { prepareStores } from "../directory/boot-marker.ts";
import { copyFor, homeOf, peersIn } from "../directory/copies.ts";
import { shellWord } from "../directory/etcd-directory.ts";
import { explainErrors } from "../directory/explain-errors.ts";
import { type Identity, peerOf, withRecord } from "../directory/identity.ts";
import { readIdentity, writeIdentity } from "../directory/identity-file.ts";
import type { StoredCluster } from "../directory/stored-cluster.ts";
import { type Directories, findCluster, pathsOf, type StoredPeer, storedPeersOf } from "../directory/stored-cluster.ts";
import { countsAsEmpty } from "../directory/unfinished-restore.ts";
import { mostUpToDate, readStoredLog, type StoredLog, withWatermarks } from "./stored-logs.ts";

/** A peer whose store was rebuilt. */
export interface Rebuilt {
  readonly peer: PeerId;
  /** The peer whose log and snapshot were copied. */
  readonly from: PeerId;
  readonly lastIndex: number;
  /** The peer's new term, in which it has not voted. */
  readonly currentTerm: number;
  /** The new path of its old folder. Undefined if it had none. */
  readonly aside: string | undefined;
}

/**
 * Rebuilds the stores of peers that have lost theirs. A new store is a copy of the survivors' most up-to-date log, with
 * a term above all of theirs and no vote. The cluster must be stopped, so that no earlier message is still in flight.
 *
 * This is safe even though the lost store held two kinds of promise:
 * - Votes (§5.2). A candidate persists its term before it requests votes, so the lost peer has not voted for any
 *   survivor in a term above all of theirs. A vote for itself either had no effect, or a survivor has that term.
 * - Entries (§5.4). A committed entry is on a majority. Fewer than a majority are lost, so a survivor has it, and the
 *   survivor with the most up-to-date log has all of them, for the same reason that a leader does (§5.4.3).
 *
 * The majorities are those of the voters in the latest configuration of that log. The next configuration may be known to
 * lost peers only, so they must not be a majority of that one either.
 * @param directories may include an empty folder at the path of a lost peer's directory, which then replaces that.
 * @param lost fewer than a majority of the voters, and any learners. The stores of all other voters must be intact.
 * @throws RaftError `ERR_INVALID_OPTION` if they are too many or are not peers of the cluster; `ERR_STORAGE_CORRUPT` if
 * another voter's store is damaged, or no other peer has ever run; `ERR_DIRECTORY_ABSENT`; and the errors of
 * `openCluster`. In these cases the stores are unchanged.
 */
export async function rebuildPeers(directories: Directories, lost: readonly PeerId[]): Promise<Rebuilt[]> {
  const found = findCluster(directories);
  checkNames(found.identity, lost);
  const locks: DirectoryLock[] = [];
  return explainErrors(`cannot rebuild peers of ${pathsOf(directories).join(", ")}`, async () => {
    try {
      for (const [id, path] of Object.entries(found.present)) {
        const lock = await lockAsOwner(path);
        locks.push(lock);
        const copy = readIdentity(path);
        await prepareStores(path, copy, peersIn(copy, id), "disk");
        if (lock.isFormerSilent) for (const peer of peersIn(copy, id)) renewLockFile(join(path, peer));
      }
      const blank = blankDirectories(found, pathsOf(directories), lost);
      for (const path of Object.values(blank)) locks.push(await lockAsOwner(path));
      // The cluster may have run until a moment ago.
      const { identity } = findCluster(Object.values(found.present));
      return await rebuildLocked({ ...found, identity }, blank, lost);
    } finally {
      for (const lock of locks) await lock.release();
    }
  });
}

/** Those of `paths` at which an empty folder has taken the place of a lost peer's directory, by that directory's id. */
function blankDirectories(
  { identity, present }: StoredCluster,
  paths: readonly string[],
  lost: readonly PeerId[],
): StoredCluster["present"] {
  const isBlank = (path: string) =>
    paths.some((named) => isSamePath(named, path)) && existsSync(path) && readdirSync(path).every(countsAsEmpty);
  const blank = Object.entries(identity.directories ?? {}).filter(
    ([id, path]) => !(id in present) && peersIn(identity, id).some((peer) => lost.includes(peer)) && isBlank(path),
  );
  return Object.fromEntries(blank);
}

async function rebuildLocked(
  cluster: StoredCluster,
  blank: StoredCluster["present"],
  lost: readonly PeerId[],
): Promise<Rebuilt[]> {
  let { identity } = cluster;
  const peers = storedPeersOf(cluster);
  const { survivors, failures } = await readSurvivors(
    identity.cluster,
    peers.filter(({ id }) => !lost.includes(id)),
  );
  const best = mostUpToDate(survivors);
  const voters = best?.configuration.voters ?? Object.keys(identity.peers);
  const salvage = salvageAdvice(Object.values(cluster.present));
  const refusal = refusalOf(identity, voters, lost, failures.size > 0);
  // Before any advice to give up a store, unless the named peers alone are too many.
  const mayMatter = (id: string) => refusal !== undefined || voters.includes(id);
  const silence = [...failures].find(([id, error]) => isSilence(error) && mayMatter(id))?.[1];
  if (silence && !refusalOf(identity, voters, lost, false)) throw withAdvice(silence, SILENT_ADVICE);
  if (refusal !== undefined) throw withAdvice(refusal, `Name only peers whose stores are lost. ${salvage}`);
  const failed = [...failures.keys()].filter((id) => voters.includes(id));
  for (const id of failed) {
    const all = [...lost, ...failed];
    const isMinority = refusalOf(identity, voters, all, failures.size > failed.length) === undefined;
    const advice = isMinority ? `If that store is lost too, name all of these peers: ${all.join(" ")}` : salvage;
    const failure = failures.get(id) as RaftError;
    throw withAdvice(failure, failure.code === "ERR_DIRECTORY_ABSENT" ? `${MOVED_ADVICE}. ${advice}` : advice);
  }
  if (best === undefined) throw new RaftError("ERR_STORAGE_CORRUPT", "no other peer of the cluster has ever run");
  const targets = peers.filter(({ id }) => lost.includes(id));
  const inBlank = Object.keys(blank).flatMap((id) => peersIn(identity, id));
  for (const { id, absence } of targets) {
    if (absence !== undefined && !inBlank.includes(id)) throw absentTarget(cluster, id, lost);
  }
  // Only the lost copy may have recorded that these peers had run. They must not start with empty stores.
  for (const id of inBlank) identity = withRecord(identity, id, { born: true });
  // The copy comes first, so that an interrupted rebuild can be repeated.
  for (const [id, path] of Object.entries(blank)) writeIdentity(path, copyFor(identity, id));
  const rebuilt: Rebuilt[] = [];
  for (const peer of targets) {
    const store = randomUUID();
    rebuilt.push(await rebuild({ ...peer, store }, identity.cluster, best, survivors));
    // `cluster.json` names the store that belongs to the peer. Before this write the new one is refused, and after it the
    // old one.
    identity = withStore(identity, peer.id, store);
    for (const [id, path] of Object.entries({ ...cluster.present, ...blank }))
      writeIdentity(path, copyFor(identity, id));
  }
  return rebuilt;
}

async function readSurvivors(cluster: string, peers: readonly StoredPeer[]) {
  const survivors: StoredLog[] = [];
  const failures = new Map<PeerId, RaftError>();
  for (const peer of await withWatermarks(peers)) {
    try {
      if (peer.absence !== undefined) throw peer.absence;
      // A peer that has never run has cast no vote and holds no entry.
      if (!peer.born) continue;
      const log = await readStoredLog(cluster, peer);
      if (log.doubt !== undefined) throw new RaftError("ERR_STORAGE_LOST", log.doubt);
      survivors.push(log);
    } catch (error) {
      failures.set(peer.id, storageError(`the store of ${peer.id} cannot be read`, error) as RaftError);
    }
  }
  return { survivors, failures };
}

function checkNames({ peers }: Identity, lost: readonly PeerId[]): void {
  const names = Object.keys(peers);
  const unknown = lost.find((id) => !names.includes(id));
  if (unknown !== undefined) {
    throw new RaftError("ERR_INVALID_OPTION", `"${unknown}" is not one of the peers: ${names.join(", ")}`);
  }
  if (lost.length === 0) throw tooMany(0, names.length);
}

/**
 * The error if too many peers are lost to be rebuilt.
 * @param hasFailures whether further stores are unreadable.
 */
export function refusalOf(
  { peers, leaving = [] }: Identity,
  voters: readonly PeerId[],
  lost: readonly PeerId[],
  hasFailures: boolean,
): RaftError | undefined {
  // A voter that was retired is gone too: the survivors' logs are older than its removal.
  const count = voters.filter((id) => lost.includes(id) || !Object.hasOwn(peers, id)).length;
  // If exactly half are lost, a change by one voter matters: they become a majority if a lost learner was promoted, or
  // if a survivor was removed.
  const mayHaveChanged =
    leaving.some((id) => voters.includes(id) && !lost.includes(id)) ||
    lost.some((id) => !voters.includes(id)) ||
    hasFailures;
  const isMinority = mayHaveChanged ? count * 2 < voters.length : count < majority(voters.length);
  return isMinority ? undefined : tooMany(count, voters.length);
}

function tooMany(lost: number, voters: number): RaftError {
  return new RaftError(
    "ERR_INVALID_OPTION",
    `${lost} of ${voters} peers cannot be rebuilt: only their stores may have had some of the acknowledged commands`,
  );
}

/** The error for a lost peer whose directory was neither found nor replaced. */
function absentTarget({ identity, present }: StoredCluster, peer: PeerId, lost: readonly PeerId[]): RaftError {
  const path = identity.directories?.[homeOf(identity, peerOf(identity, peer))];
  const command = ["flotilla rebuild", ...[...Object.values(present), ...(path ? [path] : [])].map(shellWord), ...lost];
  const advice =
    path === undefined
      ? `${MOVED_ADVICE}. If that one is lost, start the cluster and call replacePeer`
      : "If its disk is not mounted, mount it. If it is lost, put an empty folder that this user can write at that path " +
        `(lost+found may stay), and run \`${command.join(" ")}\``;
  return new RaftError("ERR_DIRECTORY_ABSENT", `the directory ${path ?? `of ${peer}`} is absent. ${advice}`);
}

function withStore(identity: Identity, id: PeerId, store: string): Identity {
  const known = peerOf(identity, id);
  const rebuilds = identity.format === 1 ? undefined : (known.rebuilds ?? 0) + 1;
  return withRecord(identity, id, { store, rebuilds });
}

async function rebuild(
  { id, path, store }: StoredPeer,
  cluster: string,
  best: StoredLog,
  survivors: readonly StoredLog[],
): Promise<Rebuilt> {
  const directory = dirname(path);
  const temporary = join(directory, `.${id}.new`);
  await removeTree(temporary);
  const currentTerm = Math.max(...survivors.map((survivor) => survivor.currentTerm)) + 1;
  const incarnation = Math.max(...survivors.map((survivor) => survivor.incarnation)) + 1;
  const identity = { cluster, peer: id, store };
  try {
    await copyStore(best.path, temporary, { identity, hardState: { currentTerm, votedFor: undefined }, incarnation });
  } catch (error) {
    // On a full disk, a partial copy would take the space that the other peers need.
    await removeTree(temporary);
    throw error;
  }
  const aside = hasRemains(path) ? `${path}.lost-${store}` : undefined;
  if (aside === undefined) await removeTree(path);
  else renamePath(path, aside);
  renameSynced(temporary, path);
  return { peer: id, from: best.id, lastIndex: best.lastIndex, currentTerm, aside };
}

/** Whether anything is left of a peer's folder. That includes a file in its place, and a folder that cannot be listed. */
function hasRemains(path: string): boolean {
  return unlessThrown(() => readdirSync(path).length > 0) ?? existsSync(path);
}
