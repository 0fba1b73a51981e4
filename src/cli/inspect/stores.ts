import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { messageOf, unlessThrown } from "../../base/errors/thrown.ts";
import { isSamePath, realPathOf } from "../../base/system/real-path.ts";
import { refuseOtherBoot } from "../../cluster/directory/boot-marker.ts";
import { describeSpareUse, findIdentity, readIdentity } from "../../cluster/directory/identity-file.ts";
import { findCluster, type StoredCluster, storedPeersOf } from "../../cluster/directory/stored-cluster.ts";
import { refuseUnfinishedRestore } from "../../cluster/directory/unfinished-restore.ts";
import { HungDisk, isSilence, reach } from "../../storage/inspection/hung-disk.ts";
import { isStore } from "../../storage/inspection/inspect-store.ts";
import type { StoreIdentity } from "../../storage/store.ts";
import { UsageError } from "../../tools/text/usage-error.ts";

/** A store to inspect. */
export interface FoundStore {
  readonly peer: string;
  readonly path: string;
  /** The identity that cluster.json gives the store; undefined when cluster.json is missing or broken. */
  readonly expected: StoreIdentity | undefined;
  /** Whether the peer has never started, so that it needs no store yet. */
  readonly isNew: boolean;
  /** Why its directory is absent, if it is. */
  readonly absence?: string | undefined;
  /** Whether that is because its disk does not answer. */
  readonly isSilent?: boolean;
  /** Why a start refuses its directory, although that is present. */
  readonly refusal?: string | undefined;
}

/** The stores in a directory. */
export interface FoundStores {
  readonly directory: string;
  /** The cluster's id; undefined when the directory is a single store, or has no readable cluster.json. */
  readonly cluster: string | undefined;
  /** Undefined if `cluster` is. */
  readonly stored?: StoredCluster | undefined;
  readonly stores: readonly FoundStore[];
  /** What is wrong with the directory itself. */
  readonly problems: readonly string[];
  /** The code of the error with which no cluster was found. `ERR_STORAGE_CORRUPT` if only the stores are left. */
  readonly code?: string | undefined;
  /** The folders whose watermarks apply to the stores. */
  readonly folders: readonly string[];
}

/**
 * Finds the stores in the directory of a cluster, or the single store if `given` is one.
 * @param others further directories of the same cluster.
 * @throws UsageError when there are none.
 */
export function findStores(argument: string, others: readonly string[] = []): FoundStores {
  const directory = [argument, ...others].map((path) => resolve(path)).find((path) => reach(path));
  if (directory === undefined) throw new HungDisk(argument);
  if (!existsSync(directory) || !statSync(directory).isDirectory()) {
    throw new UsageError(`inspect: there is no directory ${directory}`);
  }
  if (isStore(directory)) {
    const siblings = unlessThrown(() => storesOf(findCluster(dirname(realPathOf(directory)), readIdentity))) ?? [];
    const store = siblings.find(({ path }) => reach(path) && isSamePath(path, directory)) ?? unknownStore(directory);
    return { directory, cluster: undefined, stores: [store], problems: [], folders: foldersOf([store, ...siblings]) };
  }
  let problem = "there are stores, but no cluster.json";
  let code: string | undefined = "ERR_STORAGE_CORRUPT";
  try {
    if (others.length > 0 || findIdentity(directory) !== undefined) {
      const stored = findCluster([directory, ...others], readIdentity);
      const problems = Object.values(stored.present).flatMap((path) => (reach(path) && describeSpareUse(path)) || []);
      const stores = storesOf(stored);
      return { directory, cluster: stored.identity.cluster, stored, stores, problems, folders: foldersOf(stores) };
    }
    refuseUnfinishedRestore(directory);
    if (storesWithoutIdentity(directory).length === 0)
      throw new UsageError(`inspect: ${directory} is neither a cluster's directory nor a store`);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    problem = messageOf(error);
    code = (error as { code?: string }).code;
  }
  const stores = storesWithoutIdentity(directory);
  return { directory, cluster: undefined, stores, problems: [problem], code, folders: foldersOf(stores) };
}

function storesOf(found: StoredCluster): FoundStore[] {
  const { cluster } = found.identity;
  return storedPeersOf(found).map(({ id: peer, path, store, born, absence }) => {
    const refusal = absence === undefined && reach(dirname(path)) ? refusalOf(dirname(path)) : undefined;
    const expected = { cluster, peer, store };
    return { peer, path, expected, isNew: !born, absence: absence?.message, isSilent: isSilence(absence), refusal };
  });
}

function refusalOf(directory: string): string | undefined {
  try {
    refuseOtherBoot(directory, readIdentity(directory));
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

function foldersOf(stores: readonly FoundStore[]): string[] {
  return stores.flatMap(({ path, absence }) => (absence === undefined ? path : []));
}

/** The stores in a directory whose cluster.json is missing or broken. A folder that has hung may be one. */
function storesWithoutIdentity(directory: string): FoundStore[] {
  return (reach(directory) ? readdirSync(directory) : [])
    .map((name) => join(directory, name))
    .filter((path) => !reach(path) || isStore(path))
    .map(unknownStore);
}

function unknownStore(path: string): FoundStore {
  return { peer: basename(path), path, expected: undefined, isNew: false };
}
