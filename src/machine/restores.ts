import { randomUUID } from "node:crypto";
import type { FormerCluster } from "./clock/command-clock.ts";

// A cluster that `restore` creates abandons whatever its original did after the backup. Its id marks it as restored: it
// is a UUID of version 8, which is left to applications, and all other ids have version 4. Directories, backups and
// prefixes in etcd keep the ids of the clusters that they descend from, so the fact survives backups and moves.

const VERSION_AT = 14;
const RESTORED = "8";

/**
 * The key of a method of a built-in state machine, which receives the id of the last restored cluster in its lineage,
 * or "" if there is none. A restore changes that id for entries that are in the log already, so only queries may depend
 * on it. The symbol is registered, since a peer and its state machine may be bundled separately.
 */
export const SET_RESTORE: unique symbol = Symbol.for("flotilla.setRestore");

/** A new id for a cluster that is restored from a backup. */
export function restoredClusterId(): string {
  const id = randomUUID();
  return id.slice(0, VERSION_AT) + RESTORED + id.slice(VERSION_AT + 1);
}

/** Calls the machine's {@link SET_RESTORE} method, if it has one. @param former oldest first. */
export function announceRestore(machine: object, cluster: string, former: readonly FormerCluster[] = []): void {
  const lineage = [...former.map((ancestor) => ancestor.cluster), cluster];
  const restore = lineage.findLast((id) => id[VERSION_AT] === RESTORED) ?? "";
  (machine as { [SET_RESTORE]?(restore: string): void })[SET_RESTORE]?.(restore);
}
