import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { writeBootMarker } from "./boot-marker.ts";
import { replaceSynced } from "./durable-files.ts";

/*
 * `restore` creates a cluster's stores first and `cluster.json` last. In between, the marker file `.restoring` lists
 * the folders being created. If the process dies, `Supervisor.start` rejects the directory, and the next restore
 * removes the remains.
 */
const MARKER_FILE = ".restoring";
const CLUSTER_FILE = "cluster.json";

/** Whether a restore into the directory has begun and was not completed. */
export function isRestoreUnfinished(directory: string): boolean {
  return existsSync(join(directory, MARKER_FILE)) && !existsSync(join(directory, CLUSTER_FILE));
}

/**
 * Durably records that a restore is creating the stores of these peers, after removing the remains of any earlier
 * restore. The caller must have locked the directory.
 * @throws RaftError `ERR_INVALID_OPTION` if the directory contains anything else.
 */
export function beginRestore(directory: string, peers: readonly PeerId[]): void {
  discardUnfinished(directory);
  const found = readdirSync(directory).find((name) => !countsAsEmpty(name));
  if (found !== undefined) {
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `${directory} is not empty: it contains ${found}; restore into a new directory`,
    );
  }
  writeBootMarker(directory, undefined);
  replaceSynced(join(directory, MARKER_FILE), JSON.stringify({ peers }));
}

/** Removes the remains of an interrupted restore, if there are any. The caller must have locked the directory. */
export function discardUnfinished(directory: string): void {
  if (!isRestoreUnfinished(directory)) return;
  const { peers } = JSON.parse(readFileSync(join(directory, MARKER_FILE), "utf8")) as { peers: PeerId[] };
  discardRestore(directory, peers);
}

/** Removes the marker. Call this once `cluster.json` is durable. */
export function endRestore(directory: string): void {
  rmSync(join(directory, MARKER_FILE));
}

/** Removes everything that the restore has created. */
export function discardRestore(directory: string, peers: readonly PeerId[]): void {
  for (const name of [CLUSTER_FILE, ...peers, MARKER_FILE])
    rmSync(join(directory, name), { recursive: true, force: true });
}

/**
 * Whether a directory with this file still counts as empty: a lock, a temporary file of flotilla, or the `lost+found`
 * of a new disk.
 */
export function countsAsEmpty(name: string): boolean {
  return /^(lock|\.lock-.*|\.boot-id|\..*\.new|lost\+found)$/.test(name);
}
