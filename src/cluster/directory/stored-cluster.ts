import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { type ErrorData, errorData, fromErrorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { localPath } from "../../base/options/local-path.ts";
import { realPathOf } from "../../base/system/real-path.ts";
import { codeOf } from "../../storage/files/system-calls.ts";
import { HungDisk, reach } from "../../storage/inspection/hung-disk.ts";
import { findHolder, isElsewhere } from "../../storage/lock/holder.ts";
import { refuseOtherBoot } from "./boot-marker.ts";
import { absent, describeDirectory, directoryIdOf, homeOf, mergeCopies, pathsOfPeers } from "./copies.ts";
import { type Identity, peerOf } from "./identity.ts";
import { findIdentity } from "./identity-file.ts";

/** One or more of a cluster's directories. The others are looked for where they were last. */
export type Directories = string | URL | readonly (string | URL)[];

/** A recorded peer. Its `path` means nothing if its directory is absent. */
export interface StoredPeer extends PeerDirectory {
  /** Why its directory is not present: usually `ERR_DIRECTORY_ABSENT`. */
  readonly absence: RaftError | undefined;
}

/** @throws RaftError `ERR_INVALID_OPTION` if there is no directory. */
export function pathsOf(directories: Directories): [string, ...string[]] {
  const [first, ...others] = new Set([directories].flat().map((path) => resolve(localPath("directory", path))));
  if (first === undefined) throw new RaftError("ERR_INVALID_OPTION", "expected at least one directory, got []");
  return [first, ...others];
}

/**
 * Finds the directories of a cluster, which may be running, and merges their copies of `cluster.json`.
 * @param read reads one copy.
 * @throws RaftError the error of `read` if none of the given directories can be read; and as `mergeCopies` does.
 */
export function findCluster(directories: Directories, read = readCluster): StoredCluster {
  const named = pathsOf(directories);
  const copies = new Map<string, Identity>();
  const errors: unknown[] = [];
  const absences: Record<string, ErrorData> = {};
  const paths = new Set(named);
  const realOf = (path: string) => (reach(path) ? realPathOf(path) : path);
  let identity: Identity | undefined;
  for (const path of paths) {
    try {
      if (!reach(path)) throw new HungDisk(path);
      const copy = read(path);
      const isKnown = [...copies.values()].some((other) => directoryIdOf(other) === directoryIdOf(copy));
      if (!named.includes(path) && (isKnown || copy.cluster !== identity?.cluster)) continue;
      // Through a symbolic link, a directory has neither moved nor become a second one.
      const spellings = [copy.directories?.[directoryIdOf(copy)] ?? [], ...copies.keys()].flat();
      copies.set(spellings.find((other) => other === path || realOf(other) === realOf(path)) ?? path, copy);
    } catch (error) {
      if (error instanceof HungDisk) absences[path] = errorData(error, error.code);
      errors.push(error);
      continue;
    }
    identity = mergeCopies(copies) as Identity;
    for (const other of pathsOfPeers(identity)) paths.add(other);
  }
  if (identity === undefined) throw errors[0];
  const present = Object.fromEntries(Array.from(copies, ([path, copy]) => [directoryIdOf(copy), path]));
  return { identity, present, absences };
}

/**
 * Whether the last owner of a directory ran on another machine. False if its disk hangs, since its stores are then left
 * out.
 */
export function isHeldElsewhere(directory: string): boolean {
  const holder = reach(directory) ? findHolder(directory) : undefined;
  return holder !== undefined && isElsewhere(directory, holder);
}

/** The folder of a recorded peer, if its directory is at this path. @throws RaftError `ERR_UNKNOWN_PEER` */
export function folderOf(identity: Identity, id: string, directory: string): PeerDirectory {
  const { store, born } = peerOf(identity, id);
  return { id, path: join(directory, id), store, born };
}

/** The recorded peers and their folders. */
export function storedPeersOf({ identity, present, absences }: StoredCluster): StoredPeer[] {
  const absenceAt = (path: string) =>
    absences?.[path] ? fromErrorData(absences[path]) : absent(path, "it was not found");
  return Object.entries(identity.peers).map(([id, record]) => {
    const home = homeOf(identity, record);
    const directory = present[home];
    const absence = directory === undefined ? absenceAt(describeDirectory(identity, home)) : undefined;
    return { ...folderOf(identity, id, directory ?? identity.directories?.[home] ?? ""), absence };
  });
}

/** A peer's folder, as it was when the cluster's directory was opened. */
export interface PeerDirectory {
  readonly id: string;
  /** The path of the folder. */
  readonly path: string;
  /** The id that the peer's store must have. It is also recorded in the store. */
  readonly store: string;
  /**
   * Whether the peer's store has been initialized. If it is missing now, it was lost, and the peer must not start with
   * an empty one.
   */
  readonly born: boolean;
}

/** What is known of a cluster and its folders, as plain data. */
export interface StoredCluster {
  readonly identity: Identity;
  /** The paths of the directories that are present, by their ids. */
  readonly present: Readonly<Record<string, string>>;
  /** Why the others cannot be used, by their paths, as far as that is known. */
  readonly absences?: Readonly<Record<string, ErrorData>>;
}

/**
 * Reads `cluster.json` without locking, for readers of a cluster's stores. Another process may have the directory open.
 * @throws RaftError `ERR_STORAGE_LOST` if there is no cluster, or if the machine went down during a run with durability
 * "process"; and the errors of `findIdentity`.
 */
export function readCluster(directory: string): Identity {
  const refusal = (why = "") => new RaftError("ERR_STORAGE_LOST", `${directory} is not a cluster's directory${why}`);
  let identity: Identity | undefined;
  try {
    identity = findIdentity(directory);
  } catch (error) {
    if (codeOf(error) !== "ENOTDIR") throw error;
  }
  if (identity === undefined) {
    if (!existsSync(directory) || statSync(directory).isDirectory()) throw refusal();
    throw refusal(", but a file. If it is a backup, `flotilla restore` creates a directory from it");
  }
  refuseOtherBoot(directory, identity);
  return identity;
}
