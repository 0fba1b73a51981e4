import type { MessagePort } from "node:worker_threads";
import type { DirectoryLock } from "../../storage/lock/directory-lock.ts";
import type { HeldLock } from "../../storage/lock/lock-renewer.ts";
import type { Durability } from "../../storage/store.ts";
import type { Identity } from "./identity.ts";
import type { StoredCluster } from "./stored-cluster.ts";

/** What `openCluster` accepts. */
export interface DirectoryOptions {
  /** Without this and `directories`, a new folder is created in the system's temporary directory. */
  readonly directory: string | undefined;
  /** Absolute paths, each on a disk that may fail by itself. They are never created or removed. */
  readonly directories?: readonly string[] | undefined;
  /**
   * The names of all peers, in any order; see `peersToOpen` for an existing cluster. Default: p1 to p3, or with
   * `directories` the recorded peers, or one for each directory.
   */
  readonly peers: readonly string[] | undefined;
  readonly durability: Durability;
  /** Runs when `directory` is locked, before its cluster is read or created. It may restore one there. */
  readonly prepare?: ((path: string, lock: DirectoryLock, peers: readonly string[]) => Promise<void>) | undefined;
}

/** A locked `directory`, or the port of the thread that holds the `directories`, on the way to another thread. */
export type Handover = { readonly lock: HeldLock; readonly identity: Identity } | { readonly disks: MessagePort };

/** What `openCluster` needs of the locked `directory` or `directories`. */
export interface LockedCluster {
  /** What was recorded and present when they were locked. */
  readonly found: StoredCluster;
  /** The ids of the recorded peers, in the order in which they start. */
  readonly peers: readonly string[];
  /** Whether the directory was created for this run only. */
  readonly temporary: boolean;
  /** What is recorded now, and which directories are present. It also works after `release`. */
  stored(): Promise<StoredCluster>;
  /** Returns what `adoptDirectories` needs in another thread, which must start at once; see `DirectoryLock.handOver`. */
  handOver(): Handover;
  /**
   * Releases the directories. Call this once nothing writes to the stores any more. With durability "process" it first
   * flushes the stores to disk.
   *
   * With `remove`, the default for a temporary folder, it deletes everything that belongs to the cluster from its
   * `directory`. If another process has taken a directory, it changes nothing there. It may be called repeatedly on an
   * `OpenedCluster`. With `isRefused`, it removes a cluster that it has created, unless a peer can have voted.
   * @throws RaftError `ERR_STORAGE_FAILED` and others. The lock is released regardless.
   */
  release(options?: { readonly remove?: boolean; readonly isRefused?: boolean }): Promise<void>;
}
