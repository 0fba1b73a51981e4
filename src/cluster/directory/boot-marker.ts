import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { readBoot } from "../../base/system/platform.ts";
import { removeSynced, replaceSynced, syncNames } from "../../storage/files/durable-files.ts";
import { readIfExists } from "../../storage/files/system-calls.ts";
import { flushDataFile } from "../../storage/lmdb/flush.ts";
import { hasDataFile } from "../../storage/lmdb/lmdb-file.ts";
import type { Durability } from "../../storage/store.ts";
import { dependsOnClock, isSameBoot, stampOf } from "./boot-stamp.ts";
import type { Identity } from "./identity.ts";

/*
 * The marker holds the stamp of the boot during which the stores are written without flushes. It is written before the
 * first such write, and removed after the stores have been flushed. If the machine has rebooted in between, the stores
 * may be damaged, because LMDB relies on the order of its flushes.
 *
 * It changes at every start and stop, so it is kept out of `cluster.json`: nodemon restarts an app when a JSON file
 * changes.
 */
const MARKER_FILE = ".boot-id";

/** The boot in which the stores of a cluster were written without flushes. Undefined if they are on disk. */
export function readBootMarker(directory: string): string | undefined {
  return readIfExists(join(directory, MARKER_FILE))?.toString().trim();
}

/** Writes the marker, or removes it if `stamp` is undefined. When it returns, the change is on disk. */
export function writeBootMarker(directory: string, stamp: string | undefined, confirm?: () => void): void {
  const file = join(directory, MARKER_FILE);
  if (stamp === undefined) removeSynced(file);
  else replaceSynced(file, `${stamp}\n`, confirm);
}

/** Prepares the stores of a locked directory for a run with this durability. Call it before `cluster.json` is written. */
export async function prepareStores(
  path: string,
  found: Identity | undefined,
  peers: readonly string[],
  durability: Durability,
  confirm?: () => void,
): Promise<void> {
  const unsynced = durability === "process" ? stampOf(readBoot()) : undefined;
  if (found !== undefined && unflushedBootOf(path, found) !== undefined && unsynced === undefined) {
    for (const peer of peers) await syncStore(join(path, peer));
  }
  // The marker comes first: it replaces the boot id in `cluster.json`, and a new cluster must not inherit a stale one.
  writeBootMarker(path, unsynced, confirm);
}

/** The boot in which the stores were written without flushes. Undefined if they are on disk. */
function unflushedBootOf(path: string, identity: Identity): string | undefined {
  return identity.bootId ?? readBootMarker(path);
}

/** @throws RaftError `ERR_STORAGE_LOST` if the machine went down during a run with durability "process". */
export function refuseOtherBoot(path: string, identity: Identity): void {
  const unflushed = unflushedBootOf(path, identity);
  if (unflushed === undefined || isSameBoot(unflushed, readBoot())) return;
  const doubt = dependsOnClock(unflushed)
    ? `. A change of the clock looks the same: if you are sure that the machine has not restarted since, delete ${join(path, MARKER_FILE)}`
    : "";
  throw new RaftError(
    "ERR_STORAGE_LOST",
    `${path} was written with durability "process", and the machine went down before it was stopped: writes that ` +
      `were not on the disk are lost, and its stores may be damaged. Start in another directory, or restore a backup or the archive${doubt}`,
  );
}

export async function syncStore(folder: string): Promise<void> {
  if (!hasDataFile(folder)) return;
  await flushDataFile(folder);
  syncNames(folder);
}
