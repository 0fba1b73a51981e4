import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { replaceSynced } from "./durable-files.ts";

/*
 * `restore` makes the stores of a cluster first, and `cluster.json` last. Meanwhile the file `.restoring` names the
 * folders that it makes. If the process dies, `Supervisor.start` refuses the directory, and the next restore removes the
 * remains.
 */
const NOTE_FILE = ".restoring";
const CLUSTER_FILE = "cluster.json";

/** Whether a restore into the directory has begun and was not completed. */
export function isRestoreUnfinished(directory: string): boolean {
  return existsSync(join(directory, NOTE_FILE)) && !existsSync(join(directory, CLUSTER_FILE));
}

/**
 * Notes on disk that a restore makes the stores of these peers. The caller must have locked the directory. The remains
 * of an earlier restore are removed.
 * @throws RaftError `ERR_INVALID_OPTION` if there is anything else in the directory.
 */
export function beginRestore(directory: string, peers: readonly PeerId[]): void {
  discardUnfinished(directory);
  const found = readdirSync(directory).find((name) => !mayStay(name));
  if (found !== undefined) {
    throw new RaftError(
      "ERR_INVALID_OPTION",
      `${directory} is not empty: there is ${found}; restore into a new directory`,
    );
  }
  replaceSynced(join(directory, NOTE_FILE), JSON.stringify({ peers }));
}

/** Removes the remains of an interrupted restore, if there are any. The caller must have locked the directory. */
export function discardUnfinished(directory: string): void {
  if (!isRestoreUnfinished(directory)) return;
  const { peers } = JSON.parse(readFileSync(join(directory, NOTE_FILE), "utf8")) as { peers: PeerId[] };
  discardRestore(directory, peers);
}

/** Removes the note. Call it when `cluster.json` is on disk. */
export function endRestore(directory: string): void {
  rmSync(join(directory, NOTE_FILE));
}

/** Removes everything that the restore has made. */
export function discardRestore(directory: string, peers: readonly PeerId[]): void {
  for (const name of [CLUSTER_FILE, ...peers, NOTE_FILE])
    rmSync(join(directory, name), { recursive: true, force: true });
}

/**
 * Whether a file may be in an empty directory: a lock, an incomplete file of flotilla, or the `lost+found` of a new
 * disk.
 */
function mayStay(name: string): boolean {
  return /^(lock|\.lock-.*|\..*\.new|lost\+found)$/.test(name);
}
