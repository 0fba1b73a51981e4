import type { FormerCluster } from "../../machine/clock/command-clock.ts";
import { checkFlushes } from "../../storage/files/sync.ts";
import { openDiskSet } from "./disks/disk-set-client.ts";
import { hasChanged, initialOf } from "./identity.ts";
import { type Succession, successionsOf } from "./intents.ts";
import type { DirectoryOptions, LockedCluster } from "./locked-cluster.ts";
import { openOnlyDirectory } from "./open-only-directory.ts";
import { type PeerDirectory, type StoredCluster, storedPeersOf } from "./stored-cluster.ts";

/** A cluster whose directories this process has locked. */
export interface OpenedCluster extends Omit<LockedCluster, "found" | "peers"> {
  /** The absolute path of its directory. With `directories`: one of those that are present. */
  readonly path: string;
  /** The cluster's id. It never changes. */
  readonly cluster: string;
  /** The clusters that this one descends from through backup and restore. */
  readonly former: readonly FormerCluster[];
  /**
   * The peers, in the order of the options. Once the membership has changed they are the recorded ones, which may
   * include some that the log has not added yet or has removed already.
   */
  readonly peers: readonly PeerDirectory[];
  /** The voters of the cluster's first configuration. */
  readonly initial: readonly string[];
  /** The ids of former peers. */
  readonly retired: readonly string[];
  /** The replacements that have begun, and whose successors are recorded. */
  readonly successions: readonly Succession[];
  /** Whether a change of the members has ever begun, even if `peers` are the first ones. */
  readonly hasChanged: boolean;
  /** Set when the start has failed. It is the default of that option of `release`. */
  isRefused?: boolean;
}

/** What `cluster.json` tells a start about the members. */
export type RecordedMembers = Pick<OpenedCluster, "peers" | "initial" | "retired" | "successions" | "hasChanged">;

/** @param ids the peers, in the order in which they start. */
export function recordedMembers(stored: StoredCluster, ids: readonly string[]): RecordedMembers {
  const { identity } = stored;
  const folders = storedPeersOf(stored).map(({ absence: _, ...folder }) => folder);
  return {
    peers: ids.flatMap((id) => folders.filter((folder) => folder.id === id)),
    initial: initialOf(identity),
    retired: identity.retired ?? [],
    successions: successionsOf(identity),
    hasChanged: hasChanged(identity),
  };
}

/**
 * Locks a cluster's directories and reads `cluster.json`, or creates a cluster if there is none. An existing
 * `cluster.json` is not modified without need, since file watchers would restart the app.
 *
 * A `LockedDirectory` does the I/O on each directory: in this thread with the option `directory`, and in a thread per
 * disk with `directories`, where one disk may hang while the others go on.
 *
 * The durability may differ from that of the last run. After a run with "process", a clean stop has flushed the stores.
 * After an unclean one, the writes remain in the page cache until the machine goes down, and opening with "disk"
 * flushes them first. If the machine has rebooted, unflushed writes are lost, which goes undetected on systems without
 * a boot id.
 * @throws RaftError
 * - `ERR_DIRECTORY_IN_USE` if another supervisor has it open,
 * - `ERR_INVALID_OPTION` if the cluster has different peers, if the directories do not belong together, or if the
 *   directory belongs to etcd itself,
 * - `ERR_DIRECTORY_ABSENT` if one of `directories` is unusable and none of the others has a cluster,
 * - `ERR_STORAGE_LOST` if a later version of flotilla wrote it, if there are stores but no `cluster.json`, or if the
 *   machine went down during a run with durability "process",
 * - `ERR_STORAGE_CORRUPT` if `cluster.json` is invalid,
 * - `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED` on an I/O error, which is the `cause`.
 */
export async function openCluster(options: DirectoryOptions): Promise<OpenedCluster> {
  checkFlushes(options.durability);
  const { directories } = options;
  const { found, peers, ...locked } = await (directories
    ? openDiskSet(directories, options)
    : openOnlyDirectory(options));
  const { identity, present } = found;
  let released: Promise<void> | undefined;
  return {
    ...locked,
    path: Object.values(present)[0] as string,
    cluster: identity.cluster,
    former: identity.former ?? [],
    ...recordedMembers(found, peers),
    release(this: OpenedCluster, how) {
      released ??= locked.release({ isRefused: this.isRefused === true, ...how });
      return released;
    },
  };
}
