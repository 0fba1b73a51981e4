import type { ErrorData } from "../../base/errors/error-data.ts";
import type { Intent, Predecessor } from "./intents.ts";
import type { Space } from "./peer-folders.ts";
import type { PeerDirectory, StoredCluster } from "./stored-cluster.ts";
import type { Watermarks } from "./watermark-file.ts";

/** The right to run a peer, until the hold on its directory ends. */
export interface Claim extends PeerDirectory {
  /** The id of the hold: a period in which the directory is locked without interruption. */
  readonly hold: string;
  /** The fence of the hold. Undefined if it is that of the whole cluster. */
  readonly fence?: SharedArrayBuffer;
}

/**
 * The directories of a running cluster, for the supervisor's thread. The two implementations differ in what follows when
 * a directory fails. In an `OnlyDirectory` the change fails and is undone, and the cluster ends if the directory is
 * gone. A `DiskSet` keeps the change, goes on with the other directories, and takes the failed one back when it returns.
 *
 * Every change is durable when it resolves, and is idempotent, also after a crash. Besides the errors that they name,
 * the methods throw RaftError `ERR_DIRECTORY_ABSENT`, `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED`.
 */
export interface ClusterDirectories {
  /**
   * Keeps a fence open while no other supervisor can be running. Call it once, before anything else.
   * @returns the reason, once the cluster must end: it was taken over, or its only directory is gone.
   */
  guard(fence: SharedArrayBuffer): Promise<ErrorData>;
  /** Stops using the directories in this thread. The thread that has opened them still holds their locks. */
  handBack(): void;
  /** What is recorded now, and which directories are present. */
  stored(): Promise<StoredCluster>;
  /** Checks that a peer's directory is present right now. Call this before each start of the peer. */
  claim(id: string): Promise<Claim>;
  /** Resolves with the reason if a hold ends while the cluster keeps running. */
  holdEnd(hold: string): Promise<ErrorData>;
  /** Tests whether the disk of a peer still completes writes. If not, its hold ends. */
  probe(id: string): Promise<void>;
  /**
   * Records that a peer's store exists. Call this after the store is on disk and before the peer sends anything. Like
   * the other writes of a start, it may be held back until the call that makes an election possible; see `OpenedStores`.
   * @param voters those of the latest configuration in its log. Default: the peer alone.
   */
  markInitialized(id: string, voters?: readonly string[]): Promise<void>;
  /**
   * Records a new peer and creates its folder. Call this before the peer is added to the configuration. For a peer that
   * is recorded already, it returns that record.
   * @param directory where the peer's folder is created: one of the cluster's directories, or with the option
   * `directories` also an empty one. Default: the directory of the peer it `replaces`, or else the one with the fewest peers.
   * @param replaces is recorded in the same write, as a `Succession`.
   * @throws RaftError `ERR_INVALID_OPTION` if the id or the directory is not valid; `ERR_MEMBERSHIP` if the id was used
   * before or its folder is taken.
   */
  record(id: string, directory?: string, replaces?: Predecessor): Promise<PeerDirectory>;
  /**
   * Records a step of a change. Once a peer is leaving, versions that assume fixed voters refuse the directory,
   * and `rebuild` knows that a smaller majority may have decided.
   */
  recordIntent(intent: Intent): Promise<void>;
  /** Deletes the folder of a stopped learner that is still recorded. That needs no free space, unlike its removal. */
  deleteFolder(id: string): Promise<void>;
  /**
   * Deletes or sets aside the folder of a peer, and records that its id is never used again. Call this once its removal
   * is committed, or if it was never added, and after its thread has ended.
   * @returns the path of the kept folder. Undefined without `keepFolder`, or if there was nothing to keep.
   * @throws RaftError `ERR_UNKNOWN_PEER` if it was never recorded.
   */
  retire(id: string, keepFolder: boolean): Promise<string | undefined>;
  /** Deletes all stores but those of the recorded peers, in every directory; see `deleteLeftovers`. It needs them all. */
  deleteLeftovers(): Promise<void>;
  /** The free space beside a peer's folder, and the size of that folder. */
  space(id: string): Promise<Space>;
  /** Whether a peer's store is large and not suspect; see suspect-store.ts. */
  mayDeferVerification(id: string): Promise<boolean>;
  /** Records whether a peer's store is suspect, as far as possible. It is not flushed. It never rejects. */
  setSuspect(id: string, isSuspect: boolean): Promise<void>;
  /**
   * The watermarks recorded in the present directories; see watermark-file.ts. Those that fail or hang are left out. A
   * directory that lacks some has been absent, so its stores become suspect. It never rejects.
   */
  readWatermarks(): Promise<Watermarks>;
  /** Records watermarks in all present directories, as far as possible. They are not flushed. It never rejects. */
  writeWatermarks(watermarks: Watermarks): Promise<void>;
}
