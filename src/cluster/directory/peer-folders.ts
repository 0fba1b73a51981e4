import { existsSync, mkdirSync, readdirSync, rmdirSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { removeTree, removeTreeSync } from "../../base/system/busy-files.ts";
import { renameSynced, syncNames } from "../../storage/files/durable-files.ts";
import { folderMode, inheritOwner } from "../../storage/files/owner.ts";
import { bytesOf } from "../../storage/files/size.ts";
import { syncFolder } from "../../storage/files/sync.ts";
import type { Identity } from "./identity.ts";

/** The free and the used disk space of a peer. */
export interface Space {
  /** The bytes that are free on the file system of its directory, without those that are reserved for root. */
  readonly freeBytes: number;
  /** The size of the files in its folder. 0 if there is none. */
  readonly storeBytes: number;
  /** The number of the file system. Peers with the same one compete for `freeBytes`. */
  readonly device: number;
}

/** Measures the folder of a peer, which may be running. */
export function spaceOf(directory: string, id: string): Space {
  const { bavail, bsize } = statfsSync(directory);
  return { freeBytes: bavail * bsize, storeBytes: bytesOf(join(directory, id)), device: statSync(directory).dev };
}

/** The name under which the folder of a removed peer is kept. No peer can have it. */
export function keptName(peer: string): string {
  return `${peer}@removed`;
}

/** The name of a folder while it is being deleted, so that after a crash it is not taken for a kept one. */
export function doomedName(peer: string): string {
  return `${peer}@deleted`;
}

/** @throws RaftError `ERR_MEMBERSHIP` if the folder for a new peer holds something. */
export function refuseTakenFolder(path: string): void {
  if (!existsSync(path) || readdirSync(path).length === 0) return;
  throw new RaftError("ERR_MEMBERSHIP", `${path} exists and is not empty; move it away, or choose another id`);
}

/**
 * Creates a peer's folder durably, unless it exists, and returns whether it did. It never creates the directory.
 * @param confirm throws if the disk has been unmounted. Its mount point then stays empty.
 */
export function makeFolder(directory: string, id: string, confirm: () => void): boolean {
  const path = join(directory, id);
  if (existsSync(path)) return false;
  confirm();
  try {
    mkdirSync(path, folderMode(path));
    confirm();
  } catch (error) {
    unlessThrown(() => rmdirSync(path));
    throw error;
  }
  inheritOwner(path);
  for (const folder of [path, directory]) syncFolder(folder);
  return true;
}

/**
 * Sets a peer's folder aside in one step, so that no partial store remains, and deletes it unless it is kept.
 * @returns the path of the kept folder, if there is one.
 */
export async function clearFolder(directory: string, id: string, keepFolder: boolean): Promise<string | undefined> {
  const kept = join(directory, keptName(id));
  const doomed = join(directory, doomedName(id));
  setAside(join(directory, id), keepFolder ? kept : doomed);
  await removeTree(doomed);
  if (!keepFolder) await removeTree(kept);
  return findKept(directory, id);
}

/**
 * Sets aside the folders that retired peers still have after a crash, or because the directory was absent. They are
 * kept, unless they were `discarded`. A deletion that had begun is finished.
 */
export function setAsideRetired(directory: string, identity: Identity): void {
  finishDeletions(directory, identity);
  // Nothing uses these folders, so they must not keep the directory from being opened.
  for (const id of identity.retired ?? [])
    unlessThrown(() => setAside(join(directory, id), join(directory, keptName(id))));
}

/** Deletes the folders of `discarded` peers, and those whose deletion had begun. It ignores errors. */
export function finishDeletions(directory: string, { retired = [], discarded = [] }: Identity): void {
  for (const id of retired) {
    const doomed = join(directory, doomedName(id));
    if (discarded.includes(id)) unlessThrown(() => setAside(join(directory, id), doomed));
    unlessThrown(() => removeTreeSync(doomed));
  }
}

/**
 * Deletes the folders of retired peers, whether they were kept or their deletion has failed, and what a rebuild has set aside
 * or left unfinished. Only names that derive from the id of a peer are touched.
 */
export async function deleteLeftovers(directory: string, { peers, retired = [] }: Identity): Promise<void> {
  const [current, former] = [new Set(Object.keys(peers)), new Set(retired)];
  for (const name of readdirSync(directory)) {
    const [, id = ""] =
      /^(.+)(?:@removed|@deleted|\.lost-[\da-f-]{36})$/.exec(name) ?? /^\.(.+)\.new$/.exec(name) ?? [];
    const isLeftover = former.has(name) || former.has(id) || current.has(id);
    if (isLeftover && !current.has(name)) await removeTree(join(directory, name));
  }
  syncNames(directory);
}

function setAside(path: string, to: string): void {
  if (!existsSync(path)) return;
  if (readdirSync(path).length === 0) rmdirSync(path);
  else renameSynced(path, to);
}

/** The path of a removed peer's folder. Undefined if it was not kept in this directory. */
export function findKept(directory: string, id: string): string | undefined {
  const kept = join(directory, keptName(id));
  return existsSync(kept) ? kept : undefined;
}
