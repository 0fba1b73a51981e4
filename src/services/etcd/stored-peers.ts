import { initialOf } from "../../cluster/directory/identity.ts";
import { findIdentity } from "../../cluster/directory/identity-file.ts";

/**
 * The names of the peers of the cluster in a directory. `startEtcd`, `flotilla etcd` and `flotilla restore` name new peers differently, and
 * each must be able to open the directories of the others.
 * @param count how many peers the cluster has, or began with; undefined for any number.
 * @returns undefined if there is no such cluster, or if it cannot be read. Opening the directory then reports why.
 */
export function storedPeers(directory: string, count: number | undefined): string[] | undefined {
  try {
    const identity = findIdentity(directory);
    const lists = identity === undefined ? [] : [Object.keys(identity.peers), initialOf(identity)];
    return lists.find(({ length }) => length > 0 && length === (count ?? length));
  } catch {
    return undefined;
  }
}
