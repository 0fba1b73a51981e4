import { randomUUID } from "node:crypto";
import { RaftError } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { findPeer, type Identity, newIdentity, type PeerRecord } from "./identity.ts";
import { mergeIntents } from "./intents.ts";

/*
 * Each of a cluster's `directories` has its own copy of `cluster.json`, and a copy misses the changes that are made
 * while its directory is absent. No copy is the master. Facts are only ever added (a peer is recorded, born, given a
 * later store, retired), so copies are merged, in any order.
 *
 * A peer runs only while the copy beside it is up to date. So a log never names a peer that the copy beside it lacks,
 * and directories that suffice for a majority know all members.
 */

/** The id of the directory that holds this copy. A cluster's only directory has the id of the cluster. */
export function directoryIdOf({ self, cluster }: Identity): string {
  return self ?? cluster;
}

/** The id of the directory that holds a peer's folder. */
export function homeOf({ cluster }: Identity, { directory }: PeerRecord): string {
  return directory ?? cluster;
}

/** The peers whose folders are in a directory. */
export function peersIn(identity: Identity, directory: string): string[] {
  return Object.entries(identity.peers).flatMap(([id, peer]) => (homeOf(identity, peer) === directory ? [id] : []));
}

/** The peers whose folders are beside this copy. */
export function localPeers(copy: Identity): string[] {
  return peersIn(copy, directoryIdOf(copy));
}

/** The last known paths of the directories that hold peers. */
export function pathsOfPeers(identity: Identity): string[] {
  return Object.values(identity.peers).flatMap((peer) => identity.directories?.[homeOf(identity, peer)] ?? []);
}

/**
 * The identity of a new cluster with one peer in each directory.
 * @throws RaftError `ERR_INVALID_OPTION` if their numbers differ.
 */
export function newSpreadIdentity(peers: readonly string[], paths: readonly string[]): Identity {
  if (peers.length !== paths.length) {
    throw invalidOption("peers", `one for each of the ${paths.length} directories`, peers);
  }
  const identity = newIdentity(peers);
  const directories: Record<string, string> = {};
  peers.forEach((id, at) => {
    const directory = randomUUID();
    directories[directory] = paths[at] as string;
    identity.peers[id] = { ...(identity.peers[id] as PeerRecord), directory };
  });
  return { ...identity, format: 2, initial: [...peers], directories };
}

/** What to write into a directory. A cluster that is all in its first directory can still be opened as `directory`. */
export function copyFor(identity: Identity, directory: string): Identity {
  const homes = [directory, ...Object.values(identity.peers).map((peer) => homeOf(identity, peer))];
  if (homes.every((home) => home === identity.cluster)) return { ...identity, directories: undefined };
  const paths = Object.entries(identity.directories ?? {}).filter(([id]) => homes.includes(id));
  return { ...identity, directories: Object.fromEntries(paths), self: directory };
}

/** Merges the copy that was found at `path` into the known identity of the same cluster. */
export function mergeCopy(known: Identity | undefined, copy: Identity, path: string): Identity {
  const id = directoryIdOf(copy);
  // A directory that has moved may be a duplicate, whose paths lead to the directories of the original.
  const paths = copy.directories?.[id] === path ? copy.directories : {};
  const base = known ?? copy;
  const retired = union(base.retired, copy.retired);
  const peers = Object.entries({ ...base.peers, ...copy.peers })
    .filter(([peer]) => !retired?.includes(peer))
    .map(([peer, record]) => [peer, laterOf(findPeer(base, peer) ?? record, record)] as const);
  return {
    ...base,
    format: base.format === 1 ? copy.format : base.format,
    initial: base.initial ?? copy.initial,
    peers: Object.fromEntries(peers),
    retired,
    ...mergeIntents([base, copy], retired),
    directories: { ...paths, ...known?.directories, [id]: path },
    self: undefined,
    isUnfinished: undefined,
    bootId: undefined,
  };
}

/**
 * Merges the copies that were found, by their paths. Undefined if there are none.
 * @throws RaftError `ERR_INVALID_OPTION` if they belong to several clusters, or if two are of the same directory.
 */
export function mergeCopies(copies: ReadonlyMap<string, Identity>): Identity | undefined {
  let known: Identity | undefined;
  const seen = new Map<string, string>();
  for (const [path, copy] of copies) {
    const [first] = seen.values();
    if (known !== undefined && known.cluster !== copy.cluster) {
      throw new RaftError("ERR_INVALID_OPTION", `directories: ${first} and ${path} belong to different clusters`);
    }
    const twin = seen.get(directoryIdOf(copy));
    if (twin !== undefined) {
      throw new RaftError("ERR_INVALID_OPTION", `directories: ${twin} and ${path} are copies of one directory`);
    }
    seen.set(directoryIdOf(copy), path);
    known = mergeCopy(known, copy, path);
  }
  return known;
}

const ABSENT_ADVICE =
  ". If its disk is not mounted, mount it. If it is lost, call replacePeer with an empty directory. If the other peers " +
  "are no majority, create the directory again, and pass it to flotilla rebuild after the others";

/** The error for a directory that cannot be used now. Nothing is known about the stores in it. */
export function absent(path: string, why: string, cause?: unknown): RaftError {
  const message = `the directory ${path} is absent: ${why}${ABSENT_ADVICE}`;
  return new RaftError("ERR_DIRECTORY_ABSENT", message, cause === undefined ? {} : { cause });
}

/**
 * The message of a start that these errors have prevented, of which at least one is from {@link absent}. Its advice is
 * left out, since it needs a running cluster.
 */
export function describeAbsences(errors: readonly { readonly message: string }[]): string {
  const reasons = new Set(errors.map(({ message }) => message.replaceAll(ABSENT_ADVICE, "")));
  return `${[...reasons].sort().join("; ")}. If a disk is not mounted, mount it`;
}

/** A name for a directory in messages, also if its path is unknown. */
export function describeDirectory(identity: Identity, directory: string): string {
  return identity.directories?.[directory] ?? `of ${peersIn(identity, directory).join(", ")}`;
}

function union(one: string[] | undefined, other: string[] | undefined): string[] | undefined {
  return one === undefined || other === undefined ? (one ?? other) : [...new Set([...one, ...other])];
}

function laterOf(one: PeerRecord, other: PeerRecord): PeerRecord {
  const order =
    (one.rebuilds ?? 0) - (other.rebuilds ?? 0) ||
    Number(one.born) - Number(other.born) ||
    (one.store < other.store ? -1 : 1);
  return order > 0 ? one : other;
}
