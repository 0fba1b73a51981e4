import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { reach } from "../../storage/inspection/hung-disk.ts";
import { inspectStore } from "../../storage/inspection/inspect-store.ts";
import type { StoreReport } from "../../storage/inspection/store-report.ts";
import { dataFile } from "../../storage/lmdb/lmdb-file.ts";
import type { StoreIdentity } from "../../storage/store.ts";
import { refuseOtherBoot } from "../directory/boot-marker.ts";
import type { Identity } from "../directory/identity.ts";
import { findIdentity } from "../directory/identity-file.ts";
import { type Directories, findCluster, pathsOf, readCluster } from "../directory/stored-cluster.ts";
import { refuseUnfinishedRestore } from "../directory/unfinished-restore.ts";
import type { Choice, FoundCluster, UnusableStore } from "./cluster-stores.ts";

/** What a backup with the option `salvage` guarantees. */
export interface Salvage {
  /**
   * Whether a majority of the voters' stores was read. If so, this is an ordinary backup, with every acknowledged
   * command. If not, any number of acknowledged commands after `committedIndex` may be missing.
   */
  readonly hasMajority: boolean;
  /** The stores that were found to be unusable. One that may have lost entries is copied only if no other is left. */
  readonly unusable: readonly UnusableStore[];
  /**
   * The index up to which the backup is known to be committed: that of the store's snapshot or applied state, or 0.
   * Stores do not record the commit index. Later entries may never have been committed, but a restored cluster applies
   * them all.
   */
  readonly committedIndex: number;
}

/** What is known about the backup of the chosen store, given the report of its reading. */
export function salvageOf({ hasMajority, unusable }: Choice, { snapshot, applied, log }: StoreReport): Salvage {
  const committedIndex = Math.min(Math.max(snapshot?.index ?? 0, applied?.index ?? 0), log?.lastIndex ?? 0);
  return { hasMajority, unusable, committedIndex };
}

/**
 * Like `findCluster`, but also accepts directories whose machine went down during a run with durability "process". If
 * none has a readable `cluster.json`, the stores of the first one stand for the cluster.
 */
export async function findRemains(directories: Directories): Promise<FoundCluster> {
  const doubts = new Map<string, string>();
  const find = (read: (path: string) => Identity) =>
    findCluster(directories, (path) => {
      const identity = read(path);
      try {
        refuseOtherBoot(path, identity);
      } catch {
        doubts.set(path, `${path} may have lost writes: its machine went down during a run with durability "process"`);
      }
      return identity;
    });
  try {
    return { ...find((path) => findIdentity(path) ?? readCluster(path)), doubts };
  } catch (error) {
    const [first] = pathsOf(directories);
    const identity = await identityOfStores(first);
    if (identity === undefined) throw error;
    return { ...find((path) => (path === first ? identity : readCluster(path))), doubts };
  }
}

/** What the stores in a directory say about their cluster. Undefined unless all that can be read belong to one. */
async function identityOfStores(directory: string): Promise<Identity | undefined> {
  if (!reach(directory)) return undefined;
  refuseUnfinishedRestore(directory);
  const stores: StoreIdentity[] = [];
  for (const name of existsSync(directory) ? readdirSync(directory) : []) {
    const path = join(directory, name);
    if (!existsSync(dataFile(path))) continue;
    const { identity } = await inspectStore(path, { depth: "ends" });
    if (identity?.peer === name) stores.push(identity);
  }
  const [cluster, ...others] = new Set(stores.map((store) => store.cluster));
  if (cluster === undefined || others.length > 0) return undefined;
  const peers = Object.fromEntries(stores.map(({ peer, store }) => [peer, { store, born: true }]));
  return { format: 1, cluster, peers };
}
