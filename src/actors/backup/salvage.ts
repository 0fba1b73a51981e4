import type { StoreReport } from "../../storage/inspection/store-report.ts";
import { readCluster } from "../directory/directory.ts";
import { findIdentity } from "../directory/identity-file.ts";
import { type Directories, findCluster } from "../directory/stored-cluster.ts";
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

/** Like `findCluster`, but also accepts directories whose machine went down during a run with durability "process". */
export function findRemains(directories: Directories): FoundCluster {
  const doubts = new Map<string, string>();
  const cluster = findCluster(directories, (path) => {
    try {
      return readCluster(path);
    } catch (error) {
      const identity = findIdentity(path);
      if (identity === undefined) throw error;
      doubts.set(path, `${path} may have lost writes: its machine went down during a run with durability "process"`);
      return identity;
    }
  });
  return { ...cluster, doubts };
}
