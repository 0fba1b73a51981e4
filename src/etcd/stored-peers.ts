import { findIdentity } from "../actors/directory/identity.ts";

/**
 * The names of the peers of the cluster in a directory. `startEtcd`, `flotilla etcd` and `flotilla restore` name new peers differently, and
 * each must be able to open the directories of the others.
 * @param count how many peers are wanted; undefined for any number.
 * @returns undefined if there is no such cluster, or if it cannot be read. Opening the directory then reports why.
 */
export function storedPeers(directory: string, count: number | undefined): string[] | undefined {
  try {
    const names = Object.keys(findIdentity(directory)?.peers ?? {});
    return names.length > 0 && names.length === (count ?? names.length) ? names : undefined;
  } catch {
    return undefined;
  }
}
