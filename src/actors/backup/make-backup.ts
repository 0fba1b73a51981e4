import { randomBytes } from "node:crypto";
import { realpathSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { resolve } from "node:path";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import type { BackupOrigin } from "../../storage/backup/write-backup.ts";
import { inspectStore } from "../../storage/inspection/inspect-store.ts";
import type { StoreReport } from "../../storage/inspection/store-report.ts";
import { findHolder, isElsewhere } from "../../storage/lock/holder.ts";
import { storageError } from "../../storage/tables/codec.ts";
import { delay, wallNow } from "../../timers.ts";
import { VERSION } from "../../version.ts";
import type { StoredCluster } from "../directory/directory.ts";
import { type DirectoryLock, lockDirectory } from "../directory/directory-lock.ts";
import { renameSynced } from "../directory/durable-files.ts";
import type { Identity } from "../directory/identity.ts";
import { type Directories, findCluster, pathsOf, type StoredPeer, storedPeersOf } from "../directory/stored-cluster.ts";
import { mostUpToDate, readEnds, type StoredLog } from "./stored-logs.ts";

/** The options of `backup`. All are optional. */
export interface BackupOptions {
  /**
   * Whether to replace an existing file, which happens only once the backup is complete. Default false: an existing
   * file is an error.
   */
  readonly overwrite?: boolean | undefined;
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
}

/**
 * How many times to try while too few stores are readable. Reading fails while a peer is opening its store or writing
 * to it very fast.
 */
const MAX_ATTEMPTS = 5;
const PAUSE_MS = 200;

/**
 * Implements `backup`. It reads the stores directly, without involving the cluster.
 *
 * An acknowledged command is in the logs of a majority (§5.4), and any two majorities intersect. The most up-to-date
 * log of any majority therefore has all acknowledged commands, for the same reason that a leader does (§5.4.3). It does
 * not matter when each store is read, because no log ever loses a committed entry.
 *
 * The majority is one of the voters in the latest configuration of that log, committed or not, as in an election
 * (dissertation 4.1). A learner's log may be the one that is copied, but counts for no majority.
 * @param running what the supervisor knows, if it is the caller: the URL of the state machine's module, and which
 * directories are present.
 */
export async function makeBackup(
  directories: Directories,
  target: string | Writable,
  { overwrite = false, signal }: BackupOptions,
  {
    machine,
    stored,
  }: { readonly machine?: string | undefined; readonly stored?: (() => Promise<StoredCluster>) | undefined } = {},
): Promise<BackupResult> {
  try {
    const output = typeof target === "string" ? new FileOutput(target, overwrite) : new StreamOutput(target);
    const locks: DirectoryLock[] = [];
    try {
      const find = stored ?? (async () => findCluster(directories));
      for (const directory of Object.values((await find()).present)) {
        const lock = await lockAgainstOtherMachine(directory);
        if (lock !== undefined) locks.push(lock);
      }
      return await write(new ClusterStores(find, signal), output, machine, signal);
    } catch (error) {
      output.discard(error);
      throw error;
    } finally {
      for (const lock of locks) await lock.release();
    }
  } catch (error) {
    throw storageError(`${pathsOf(directories).join(", ")} cannot be backed up`, error);
  }
}

/**
 * Locks the directory if its last owner ran on another machine. LMDB coordinates readers and writers on one machine
 * only, so a cluster of another machine must not run or start while its stores are read.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`
 */
async function lockAgainstOtherMachine(directory: string): Promise<DirectoryLock | undefined> {
  const holder = findHolder(directory);
  return holder !== undefined && isElsewhere(directory, holder) ? lockDirectory(directory) : undefined;
}

async function write(
  stores: ClusterStores,
  output: Output,
  machine: string | undefined,
  signal: AbortSignal | undefined,
): Promise<BackupResult> {
  const time = new Date(wallNow()).toISOString();
  for (let attempt = 1; ; attempt++) {
    const { best, currentTerm, identity } = await stores.choose();
    const { cluster, former, began = identity.initial } = identity;
    const peers = best.configuration.voters;
    const origin = { flotilla: VERSION, time, cluster, former, peers, began, machine, currentTerm };
    const { report, bytes } = await output.take(origin, best, signal);
    const [problem] = report.problems;
    if (problem === undefined) {
      await output.finish();
      return { cluster, peer: best.id, lastIndex: report.log?.lastIndex ?? best.lastIndex, bytes };
    }
    // If nothing was output, the problem may be transient: the store may have changed too fast. Otherwise the store is
    // damaged.
    if (bytes > 0) stores.exclude(best, problem);
    if (attempt === MAX_ATTEMPTS || (bytes > 0 && !output.canRetry)) {
      throw new RaftError("ERR_STORAGE_CORRUPT", `the store of ${best.id} cannot be read: ${problem}`);
    }
  }
}

/** The stores of a cluster that may be running. */
class ClusterStores {
  readonly #find: () => Promise<StoredCluster>;
  readonly #signal: AbortSignal | undefined;
  /** The damaged stores, with what is wrong with each. */
  readonly #broken = new Map<PeerId, string>();

  constructor(find: () => Promise<StoredCluster>, signal: AbortSignal | undefined) {
    this.#find = find;
    this.#signal = signal;
  }

  exclude({ id }: StoredLog, why: string): void {
    this.#broken.set(id, `the store of ${id}: ${why}`);
  }

  /**
   * Finds the store that has every acknowledged command.
   * @returns also the latest term found in any of the stores.
   */
  async choose(): Promise<{ best: StoredLog; currentTerm: number; identity: Identity }> {
    for (let attempt = 1; ; attempt++) {
      // The members may have changed since the last attempt.
      const cluster = await this.#find();
      const { identity } = cluster;
      const peers = storedPeersOf(cluster);
      const problems = [...this.#broken.values()];
      const logs = await this.#read(identity.cluster, peers, problems);
      // A peer that has never run has acknowledged nothing, so its store is not needed.
      const accountedFor = [...logs, ...peers.filter(({ born, absence }) => !born && absence === undefined)];
      const best = mostUpToDate(logs);
      const voters = best?.configuration.voters ?? peers.map(({ id }) => id);
      if (
        best !== undefined &&
        accountedFor.filter(({ id }) => voters.includes(id)).length >= majority(voters.length)
      ) {
        return { best, currentTerm: Math.max(...logs.map(({ currentTerm }) => currentTerm)), identity };
      }
      if (best === undefined && problems.length === 0) {
        throw new RaftError("ERR_STORAGE_CORRUPT", "none of its peers has ever run");
      }
      if (attempt === MAX_ATTEMPTS) {
        const text = `${problems.length} of ${peers.length} stores cannot be read: ${problems.join("; ")}`;
        throw new RaftError("ERR_STORAGE_CORRUPT", `${text}. A majority of ${voters.join(", ")} is needed`);
      }
      await delay(PAUSE_MS);
    }
  }

  async #read(cluster: string, peers: readonly StoredPeer[], problems: string[]): Promise<StoredLog[]> {
    const logs: StoredLog[] = [];
    for (const peer of peers) {
      try {
        if (peer.absence !== undefined) throw peer.absence;
        if (!peer.born || this.#broken.has(peer.id)) continue;
        logs.push(await readEnds(cluster, peer, this.#signal));
      } catch (error) {
        if (this.#signal?.aborted) throw error;
        problems.push((error as Error).message);
      }
    }
    return logs;
  }
}

/** Where the backup is written to. */
interface Output {
  /** Whether `take` may be called again after an incomplete backup. */
  readonly canRetry: boolean;
  take(origin: BackupOrigin, from: StoredLog, signal: AbortSignal | undefined): Promise<BackupAttempt>;
  /** Completes the output after a successful `take`. */
  finish(): Promise<void>;
  /** Removes an incomplete backup. */
  discard(error: unknown): void;
}

/** The result of one attempt to back up a store. */
interface BackupAttempt {
  /** If it has a problem, the backup is incomplete. */
  readonly report: StoreReport;
  readonly bytes: number;
}

/** A file that gets its name when it is complete and on disk. */
class FileOutput implements Output {
  readonly canRetry = true;
  readonly #file: string;
  readonly #part: string;
  readonly #overwrite: boolean;

  /** @throws RaftError `ERR_INVALID_OPTION` */
  constructor(target: string, overwrite: boolean) {
    this.#overwrite = overwrite;
    this.#file = this.#checkTarget(resolve(target));
    this.#part = `${this.#file}.${randomBytes(4).toString("hex")}.part`;
  }

  async take(backup: BackupOrigin, { path }: StoredLog, signal: AbortSignal | undefined): Promise<BackupAttempt> {
    const handle = await open(this.#part, "w");
    try {
      const report = await inspectStore(path, { depth: "ends", backup, output: handle.fd, signal });
      await handle.sync();
      return { report, bytes: (await handle.stat()).size };
    } finally {
      await handle.close();
    }
  }

  async finish(): Promise<void> {
    // Another process may have created the file meanwhile.
    this.#checkTarget(this.#file);
    renameSynced(this.#part, this.#file);
  }

  discard(): void {
    rmSync(this.#part, { force: true });
  }

  /** Checks that the file may be written. @returns its real path, so that a symbolic link is preserved. */
  #checkTarget(file: string): string {
    const found = statSync(file, { throwIfNoEntry: false });
    if (found === undefined) return file;
    if (!found.isFile()) throw new RaftError("ERR_INVALID_OPTION", `${file} exists and is not a regular file`);
    if (!this.#overwrite) throw new RaftError("ERR_INVALID_OPTION", `${file} already exists`);
    return realpathSync(file);
  }
}

class StreamOutput implements Output {
  readonly canRetry = false;
  readonly #target: Writable;

  constructor(target: Writable) {
    this.#target = target;
  }

  async take(backup: BackupOrigin, { path }: StoredLog, signal: AbortSignal | undefined): Promise<BackupAttempt> {
    let bytes = 0;
    let written: Promise<void> | undefined;
    const output = (stream: Readable) => {
      stream.on("data", (chunk: Uint8Array) => {
        bytes += chunk.byteLength;
      });
      written = pipeline(stream, this.#target, { end: false, ...(signal && { signal }) });
      // The promise is awaited below.
      written.catch(() => {});
    };
    const reading = inspectStore(path, { depth: "ends", backup, output, signal });
    const [read] = await Promise.allSettled([reading]);
    // An error of the target explains more than the interrupted reader does, so it is thrown first.
    if (!signal?.aborted) await written;
    if (read.status === "rejected") throw read.reason;
    return { report: read.value, bytes };
  }

  async finish(): Promise<void> {
    await pipeline([], this.#target);
  }

  discard(error: unknown): void {
    // The caller gets the error from `backup`. Without a listener it would also be an uncaught exception.
    this.#target.on("error", () => {});
    this.#target.destroy(error as Error);
  }
}
