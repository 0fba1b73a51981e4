import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { removeTreeSync } from "../../base/system/busy-files.ts";
import { isSystemFile } from "../../base/system/platform.ts";
import type { PeerId } from "../../raft/message.ts";
import { removeSynced, replaceSynced } from "../../storage/files/durable-files.ts";
import { writeBootMarker } from "./boot-marker.ts";
import { findIdentity, IDENTITY_FILE, SPARE_FILE } from "./identity-file.ts";

/*
 * `restore` marks each directory with the file `.restoring`, creates all stores, writes each `cluster.json`, and removes
 * the markers last. The first `cluster.json` is the commit point. If the process dies before it, `Supervisor.start`
 * rejects the directories, and the next restore removes the remains. If it dies after it, the cluster may run and
 * acknowledge commands, so the next restore keeps the stores and only does the remaining steps.
 */
const MARKER_FILE = ".restoring";

/** What a restore is creating in a directory. Earlier versions wrote only `peers`. */
export interface RestoreMarker {
  /** The peers whose folders are in this directory. */
  readonly peers: readonly PeerId[];
  /** The id of the new cluster. */
  readonly cluster?: string;
  /** The id of this directory. */
  readonly directory?: string;
  /** Names a restore from an archive. */
  readonly source?: string | undefined;
}

/** Whether a restore into the directory has begun, and has not written its `cluster.json`. A spare shows that it has. */
function isRestoreUnfinished(directory: string): boolean {
  const has = (name: string) => existsSync(join(directory, name));
  return has(MARKER_FILE) && !has(IDENTITY_FILE) && findIdentity(directory) === undefined;
}

/** @throws RaftError `ERR_STORAGE_LOST` if a restore into the directory is unfinished. Its stores may be incomplete. */
export function refuseUnfinishedRestore(directory: string): void {
  if (!isRestoreUnfinished(directory)) return;
  throw new RaftError(
    "ERR_STORAGE_LOST",
    `a restore into ${directory} was interrupted; restore into it again, by repeating the same restore, move or import`,
  );
}

/** The marker of a restore that has not ended. Undefined if there is none. */
export function findRestoreMarker(directory: string): RestoreMarker | undefined {
  const file = join(directory, MARKER_FILE);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as RestoreMarker) : undefined;
}

/**
 * Durably records that a restore is creating stores, after removing the remains of any earlier restore. The caller must
 * have locked the directory.
 * @throws RaftError `ERR_INVALID_OPTION` if the directory contains anything else.
 */
export function beginRestore(directory: string, marker: RestoreMarker): void {
  // The old marker stays until it is replaced, or a start in between would create an empty cluster.
  const remains = isRestoreUnfinished(directory) ? findRestoreMarker(directory)?.peers : undefined;
  const isRemnant = (name: string) => remains !== undefined && [MARKER_FILE, ...remains].includes(name);
  const names = readdirSync(directory).filter((name) => !countsAsEmpty(name) && !isRemnant(name));
  if (names.length > 0) {
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `${directory} is not empty: it contains ${names.includes(IDENTITY_FILE) ? IDENTITY_FILE : names[0]}; use an empty ` +
        `directory, or first move these out of it: ${names.join(", ")}`,
    );
  }
  for (const peer of remains ?? []) removeTreeSync(join(directory, peer));
  writeBootMarker(directory, undefined);
  replaceSynced(join(directory, MARKER_FILE), JSON.stringify(marker));
}

/** Removes the remains of an interrupted restore, if there are any. The caller must have locked the directory. */
export function discardUnfinished(directory: string): void {
  if (!isRestoreUnfinished(directory)) return;
  for (const name of [...(findRestoreMarker(directory)?.peers ?? []), MARKER_FILE])
    removeTreeSync(join(directory, name));
}

/** Removes everything that a failed restore has created in these directories, which the caller has locked. */
export function discardRestore(directories: readonly string[]): void {
  // While any `cluster.json` or spare exists, all stores must be complete.
  for (const directory of directories) {
    const spares = (findRestoreMarker(directory)?.peers ?? []).map((peer) => join(directory, peer, SPARE_FILE));
    for (const file of [...spares, join(directory, IDENTITY_FILE)]) if (existsSync(file)) removeSynced(file);
  }
  for (const directory of directories) discardUnfinished(directory);
}

/** Removes the marker. Call this once `cluster.json` is durable in all directories. It needs no lock. */
export function endRestore(directory: string): void {
  removeSynced(join(directory, MARKER_FILE));
}

/**
 * Whether a directory with this file still counts as empty: a lock, a temporary file of flotilla, or one of the
 * system, such as the `lost+found` of a new disk.
 */
export function countsAsEmpty(name: string): boolean {
  return /^(lock|\.lock-.*|\.boot-id|\..*\.new)$/.test(name) || isSystemFile(name);
}
