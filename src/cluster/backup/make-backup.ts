import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { WritableStream } from "node:stream/web";
import { RaftError } from "../../base/errors/errors.ts";
import { localPath } from "../../base/options/local-path.ts";
import type { PeerId } from "../../raft/message.ts";
import type { BackupOrigin } from "../../storage/backup/write-backup.ts";
import { HungDisk } from "../../storage/inspection/hung-disk.ts";
import { hasGone, inspectStore, type StoreInspection } from "../../storage/inspection/inspect-store.ts";
import { StoreReader } from "../../storage/inspection/read-store.ts";
import { ReaderFailure } from "../../storage/inspection/reading-child.ts";
import type { StoreReport } from "../../storage/inspection/store-report.ts";
import { type DirectoryLock, lockDirectory } from "../../storage/lock/directory-lock.ts";
import { storageError } from "../../storage/tables/codec.ts";
import { wallNow } from "../../timers.ts";
import { VERSION } from "../../version.ts";
import {
  type Directories,
  findCluster,
  isHeldElsewhere,
  pathsOf,
  type StoredCluster,
} from "../directory/stored-cluster.ts";
import { AtomicFile } from "./atomic-file.ts";
import { ClusterStores, MAX_ATTEMPTS, type UnusableStore } from "./cluster-stores.ts";
import { findRemains, type Salvage, salvageOf } from "./salvage.ts";
import type { StoredLog } from "./stored-logs.ts";
import { asNodeStream } from "./web-stream.ts";

/** The options of `backup`. All are optional. */
export interface BackupOptions {
  /**
   * Whether to replace an existing file, which happens only once the backup is complete. Default false: an existing
   * file is an error.
   */
  readonly overwrite?: boolean | undefined;
  /**
   * A last resort: if no majority of the stores can be read, the best surviving store is copied. Such a backup may lack
   * acknowledged commands, and the result's `salvage` says what is known. Default false: no majority is an error.
   */
  readonly salvage?: boolean | undefined;
  /** Cancels the backup with `ERR_ABORTED`. No partial file is left behind. */
  readonly signal?: AbortSignal | undefined;
}

/** What `backup` has written. */
export interface BackupResult {
  /** The cluster's id. */
  readonly cluster: string;
  /** The peer whose store was read. */
  readonly peer: PeerId;
  /** The index of the last log entry in the backup. */
  readonly lastIndex: number;
  /** The size of the backup in bytes. */
  readonly bytes: number;
  /**
   * The stores that could not be used, or whose disks did not answer for 10 seconds. Present only if there are any. Of
   * a store that is not copied, only the ends are read; `flotilla inspect` checks all of it.
   */
  readonly skipped?: readonly UnusableStore[];
  /** What the backup may lack. Present only with the option `salvage`. */
  readonly salvage?: Salvage;
}

/** What the caller knows: the URL of the state machine's module, which directories are present, and which have hung. */
interface Known extends Pick<StoreInspection, "hung"> {
  readonly machine?: string | undefined;
  readonly stored?: (() => Promise<StoredCluster>) | undefined;
}

/**
 * Implements `backup`. It reads the stores directly, without involving the cluster.
 *
 * An acknowledged command is in the logs of a majority (§5.4), and any two majorities intersect. The most up-to-date
 * log of any majority therefore has all acknowledged commands, for the same reason that a leader does (§5.4.3). It does
 * not matter when each store is read, because no log ever loses a committed entry.
 *
 * The majority is one of the voters in the latest configuration of that log, committed or not, as in an election
 * (dissertation 4.1). A learner's log may be the one that is copied, but counts for no majority.
 */
export async function makeBackup(
  directories: Directories,
  target: string | URL | Writable | WritableStream,
  options: BackupOptions,
  { machine, stored, hung }: Known = {},
): Promise<BackupResult> {
  const { signal, overwrite = false, salvage = false } = options;
  try {
    const output = isStream(target) ? new StreamOutput(target) : new FileOutput(localPath("target", target), overwrite);
    const locks: DirectoryLock[] = [];
    const reader = new StoreReader(signal, hung);
    try {
      const find = stored ?? (() => findWith(reader, directories, salvage));
      for (const directory of Object.values((await find()).present)) {
        const lock = await lockAgainstOtherMachine(directory, reader).catch((error: RaftError) => {
          // A failed disk is often read-only, and its lock may be damaged.
          if (!salvage || error.code === "ERR_DIRECTORY_IN_USE") throw error;
          return undefined;
        });
        if (lock !== undefined) locks.push(lock);
      }
      return await write(new ClusterStores(find, signal, reader), output, machine, { salvage, signal });
    } catch (error) {
      output.discard(error);
      throw error;
    } finally {
      await reader.close();
      for (const lock of locks) await lock.release();
    }
  } catch (error) {
    throw storageError(`${pathsOf(directories).join(", ")} cannot be backed up`, error);
  }
}

/** `findCluster` or `findRemains`, in the reader's process. */
export function findWith(reader: StoreReader, directories: Directories, salvage = false): Promise<StoredCluster> {
  if (salvage) return reader.call("cluster/backup/salvage", { findRemains }, pathsOf(directories));
  return reader.call("cluster/directory/stored-cluster", { findCluster }, pathsOf(directories));
}

/** A stream of Node.js or of the web. */
function isStream(target: unknown): target is Writable | WritableStream {
  return typeof target === "function" || ["write", "writable", "getWriter"].some((name) => name in Object(target));
}

/**
 * Locks the directory if its last owner ran on another machine. LMDB coordinates readers and writers on one machine
 * only, so a cluster of another machine must not run or start while its stores are read.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`
 */
export async function lockAgainstOtherMachine(path: string, reader?: StoreReader): Promise<DirectoryLock | undefined> {
  const isNeeded = await (reader?.call("cluster/directory/stored-cluster", { isHeldElsewhere }, path) ??
    isHeldElsewhere(path));
  return isNeeded ? lockDirectory(path) : undefined;
}

async function write(
  stores: ClusterStores,
  output: Output,
  machine: string | undefined,
  { salvage = false, signal }: BackupOptions,
): Promise<BackupResult> {
  const time = new Date(wallNow()).toISOString();
  const reading = { signal, hung: stores.reader.hung };
  let lastFailure: string | undefined;
  for (let attempt = 1; ;) {
    const choice = await stores.choose(salvage);
    const { best, currentTerm, identity, peers } = choice;
    const { cluster, former, began = identity.initial } = identity;
    const origin = { flotilla: VERSION, time, cluster, former, peers, began, machine, currentTerm };
    // A salvage must be able to fall back to the next store, so it reads each one in full before it outputs any of it.
    const damage = salvage ? await findDamage(origin, best, reading) : undefined;
    if (damage !== undefined) {
      // A silent store is not damaged. The next choice leaves it out, and says why.
      if (!(damage instanceof HungDisk)) stores.exclude(best, damage);
      continue;
    }
    const isReplaced = () => output.canRetry && hasGone(best.path, stores.reader);
    const taken = await output.take(origin, best, reading).catch(async (error: unknown) => {
      if (signal?.aborted || !(error instanceof HungDisk ? output.canRetry : await isReplaced())) throw error;
    });
    if (taken === undefined) continue;
    const { report, bytes } = taken;
    const [problem] = report.problems;
    if (problem === undefined) {
      await output.finish(signal);
      const lastIndex = report.log?.lastIndex ?? best.lastIndex;
      const skipped = choice.unusable.filter(({ peer }) => peer !== best.id);
      const result = { cluster, peer: best.id, lastIndex, bytes, ...(skipped.length > 0 && { skipped }) };
      return { ...result, ...(salvage && { salvage: salvageOf(choice, report) }) };
    }
    if (await isReplaced()) continue;
    // If nothing was output, the problem may be transient: the store may have changed too fast. Otherwise, or if the
    // problem recurs, the store is damaged.
    const failure = `${best.id}: ${problem}`;
    if (bytes > 0 || failure === lastFailure) stores.exclude(best, problem);
    lastFailure = failure;
    if (attempt++ === MAX_ATTEMPTS || !output.canRetry) {
      const advice = "`flotilla backup --salvage` tries the other stores, and says whether its backup is complete";
      throw new RaftError("ERR_STORAGE_CORRUPT", `the store of ${best.id} cannot be read: ${problem}. ${advice}`);
    }
  }
}

type Reading = Pick<StoreInspection, "signal" | "hung">;

/** Reads a backup from a store, and discards it. @returns why that failed, if it did. */
async function findDamage(
  backup: BackupOrigin,
  { path }: StoredLog,
  reading: Reading,
): Promise<string | HungDisk | undefined> {
  try {
    return (await inspectStore(path, { depth: "ends", backup, ...reading })).problems[0];
  } catch (error) {
    if (reading.signal?.aborted || error instanceof ReaderFailure) throw error;
    return error instanceof HungDisk ? error : (error as Error).message;
  }
}

/** Where the backup is written to. */
interface Output {
  /** Whether `take` may be called again after an incomplete backup. */
  readonly canRetry: boolean;
  take(origin: BackupOrigin, from: StoredLog, reading: Reading): Promise<BackupAttempt>;
  /** Completes the output after a successful `take`. */
  finish(signal: AbortSignal | undefined): Promise<void>;
  /** Removes an incomplete backup. */
  discard(error: unknown): void;
}

/** The result of one attempt to back up a store. */
interface BackupAttempt {
  /** If it has a problem, the backup is incomplete. */
  readonly report: StoreReport;
  readonly bytes: number;
}

class FileOutput extends AtomicFile implements Output {
  readonly canRetry = true;

  async take(backup: BackupOrigin, { path }: StoredLog, reading: Reading): Promise<BackupAttempt> {
    const [report, bytes] = await this.write(({ fd }) =>
      inspectStore(path, { depth: "ends", backup, output: fd, ...reading }),
    );
    return { report, bytes };
  }
}

class StreamOutput implements Output {
  canRetry = true;
  readonly #target: Writable;

  constructor(target: Writable | WritableStream) {
    this.#target = asNodeStream(target);
  }

  async take(backup: BackupOrigin, { path }: StoredLog, { signal, hung }: Reading): Promise<BackupAttempt> {
    let bytes = 0;
    let written: Promise<void> | undefined;
    const output = (stream: Readable) => {
      stream.on("data", (chunk: Uint8Array) => {
        bytes += chunk.byteLength;
        this.canRetry = false;
      });
      written = pipeline(stream, this.#target, { end: false, ...(signal && { signal }) });
      // The promise is awaited below.
      written.catch(() => {});
    };
    const reading = inspectStore(path, { depth: "ends", backup, output, signal, hung });
    const [read] = await Promise.allSettled([reading]);
    // An error of the target explains more than the interrupted reader does, so it is thrown first.
    if (!signal?.aborted && !(read.status === "rejected" && read.reason instanceof HungDisk)) await written;
    if (read.status === "rejected") throw read.reason;
    return { report: read.value, bytes };
  }

  async finish(signal: AbortSignal | undefined): Promise<void> {
    await pipeline([], this.#target, { ...(signal && { signal }) }).catch((error: unknown) => {
      throw signal?.aborted
        ? new RaftError("ERR_ABORTED", "the backup was aborted before its stream had ended")
        : error;
    });
  }

  discard(error: unknown): void {
    // The caller gets the error from `backup`. Without a listener it would also be an uncaught exception.
    this.#target.on("error", () => {});
    this.#target.destroy(error as Error);
  }
}
