import { existsSync, fdatasyncSync, readdirSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import { type ErrorData, errorData } from "../../base/errors/error-data.ts";
import { invariant, type RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import type { Moment } from "../../base/time/moment.ts";
import { syncNames } from "../../storage/files/durable-files.ts";
import { withOpen } from "../../storage/files/system-calls.ts";
import { renewLockFile } from "../../storage/lmdb/lmdb-file.ts";
import { adoptLock, type DirectoryLock, lockDirectory } from "../../storage/lock/directory-lock.ts";
import { findHolder, isElsewhere } from "../../storage/lock/holder.ts";
import { lockFile } from "../../storage/lock/lock-chain.ts";
import type { HeldLock, RenewalOptions } from "../../storage/lock/lock-renewer.ts";
import type { Durability } from "../../storage/store.ts";
import { mayDeferVerification, setSuspect } from "../../storage/suspect-store.ts";
import { prepareStores, refuseOtherBoot } from "./boot-marker.ts";
import { absent, directoryIdOf, localPeers } from "./copies.ts";
import { type DiscardStep, discardStep } from "./discard.ts";
import { refuseForeignFiles } from "./foreign-files.ts";
import { type Identity, textOf } from "./identity.ts";
import { describeSpareUse, findIdentity, IDENTITY_FILE, writeIdentity } from "./identity-file.ts";
import {
  clearFolder,
  deleteLeftovers,
  finishDeletions,
  makeFolder,
  type Space,
  setAsideRetired,
  spaceOf,
} from "./peer-folders.ts";
import { closeDirectory } from "./release-directory.ts";
import { countsAsEmpty, refuseUnfinishedRestore } from "./unfinished-restore.ts";
import { readWatermarks, type Watermarks, writeWatermarks } from "./watermark-file.ts";

/** What a `LockedDirectory` reports, about once a second while it has the lock. */
export type LockEvent =
  | { readonly confirmedAt: Moment }
  /** Another process has taken the directory, or the path no longer leads to it. */
  | { readonly lost: ErrorData }
  /** An I/O error prevented the check that the directory is present. */
  | { readonly unreadable: ErrorData };

/** What `take` accepts. */
export interface TakeOptions {
  /** Default: any cluster. */
  readonly cluster?: string | undefined;
  /** Whether an empty directory is locked too. */
  readonly orEmpty?: boolean;
}

/**
 * Holds the lock of one directory of a running cluster, and does all I/O on it, except that of the peers.
 *
 * The path leads to the directory that was locked as long as the lock or `cluster.json` is the very file that it was.
 * If only one of them is missing or damaged, it is written again. Otherwise nothing more is written, since the
 * path may now be a mount point.
 */
export class LockedDirectory {
  readonly #path: string;
  readonly #durability: Durability;
  readonly #post: (event: LockEvent) => void;
  readonly #lockOptions: RenewalOptions = {
    onConfirmed: (at) => this.#onConfirmed(at),
    onLost: (error) => {
      // A mount or an unmount may reveal another directory with its old lock. Nobody has taken this one then.
      const own = this.#written;
      const found = unlessThrown(() => findIdentity(this.#path));
      const isTaken = own !== undefined && found !== undefined && directoryIdOf(own) === directoryIdOf(found);
      this.#post({ lost: errorData(isTaken ? error : this.#gone(), "ERR_DIRECTORY_IN_USE") });
    },
    mayRestore: () => this.#stamp !== undefined && this.#stamp === stampOf(join(this.#path, IDENTITY_FILE)),
    onMissing: (cause) => {
      const error = errorData(this.#gone(cause), "ERR_DIRECTORY_ABSENT");
      this.#post(cause === undefined ? { lost: error } : { unreadable: error });
    },
  };
  #lock: DirectoryLock | undefined;
  #confirmedAt: Moment | undefined;
  /** The copy on disk. Undefined until the first `prepare` or `write` under this lock. */
  #written: Identity | undefined;
  /** The stamp of `cluster.json` when it was last seen beside the lock. */
  #stamp: string | undefined;
  /** Whether no `write` has followed the last `take`. Peers may have been retired while the directory was absent. */
  #isNewlyTaken = false;
  /** The peers whose folders did not exist. */
  readonly #made = new Set<string>();

  constructor(path: string, durability: Durability, post = (_event: LockEvent): void => {}) {
    this.#path = path;
    this.#durability = durability;
    this.#post = post;
  }

  /** The copy of `cluster.json` that was last written or adopted. */
  get written(): Identity {
    invariant(this.#written !== undefined, () => "no cluster.json was written under this lock");
    return this.#written;
  }

  /**
   * Takes over a directory that another thread has opened, and will release.
   * @returns the function that begins to renew the lock.
   */
  adopt(held: HeldLock, identity: Identity): () => Promise<void> {
    const lock = adoptLock(held, this.#lockOptions);
    this.#lock = lock;
    this.#accept(identity);
    return async () => void (await lock.takeBack());
  }

  /** Undoes `adopt`: this thread no longer renews the lock, or writes to the directory. */
  handBack(): void {
    this.#lock?.handOver();
    this.#lock = undefined;
  }

  /**
   * Calls `prepare` under a lock that the caller has taken, renews and will release.
   * @param found the copy that the caller has read under that lock.
   */
  async prepareUnder(lock: DirectoryLock, copy: Identity, found: Identity | undefined): Promise<void> {
    this.#lock = lock;
    this.#isNewlyTaken = true;
    await this.prepare(copy, () => found);
  }

  /**
   * Locks the directory, which it never creates.
   * @returns its copy of `cluster.json`. Undefined if it is empty.
   */
  async take({ cluster, orEmpty = false }: TakeOptions): Promise<Identity | undefined> {
    this.#isNewlyTaken = true;
    if (!this.isIntact()) await this.drop();
    if (this.#read(cluster) === undefined && !orEmpty) return undefined;
    this.#lock ??= await lockDirectory(this.#path, this.#lockOptions);
    const copy = this.#read(cluster);
    if (copy !== undefined) refuseForeignFiles(this.#path, localPeers(copy));
    // The disk was unmounted meanwhile, and the lock may be in its mount point.
    if (copy === undefined && !orEmpty) await this.drop();
    return copy;
  }

  /**
   * Like `write`, for a start that may yet be refused. Peers can open their stores afterwards, but in a cluster that
   * has run, the copy, the watermarks and the folders stay as they are until the next `write`.
   */
  async prepare(copy: Identity, onDisk = () => this.#findSound()): Promise<Moment | undefined> {
    this.checkIntact();
    const found = this.#written ?? onDisk();
    if (found === undefined || !Object.values(found.peers).some(({ born }) => born)) return this.write(copy, onDisk);
    if (this.#written === undefined) {
      await this.#prepareStores(found, localPeers(found));
      // The stores may need this space to open.
      finishDeletions(this.#path, found);
      this.#accept(found);
    }
    this.#makeFolders(copy);
    return this.#confirmedAt;
  }

  /**
   * Checks that the directory is still there and locked, brings its copy up to date, and creates the folders of new peers.
   * @param onDisk returns the copy that is replaced.
   * @returns when the lock was last confirmed.
   */
  async write(copy: Identity, onDisk = () => this.#findSound()): Promise<Moment | undefined> {
    this.checkIntact();
    if (this.#written === undefined) await this.#prepareStores(onDisk(), localPeers(copy));
    if (this.#written === undefined || textOf(copy) !== textOf(this.#written) || this.#isNewlyTaken)
      this.#update(copy, onDisk());
    if (!copy.isUnfinished) this.#makeFolders(copy);
    return this.#confirmedAt;
  }

  /** Works with the copy that is on disk until the next `write`. */
  #accept(found: Identity): void {
    this.#written = found;
    this.#stamp = stampOf(join(this.#path, IDENTITY_FILE));
    this.#isNewlyTaken = true;
  }

  async #prepareStores(found: Identity | undefined, peers: readonly string[]): Promise<void> {
    await prepareStores(this.#path, found, peers, this.#durability, () => this.checkIntact());
    if (this.#lock?.isFormerSilent) for (const id of peers) renewLockFile(join(this.#path, id));
  }

  #makeFolders(copy: Identity): void {
    for (const id of localPeers(copy)) {
      if (copy.peers[id]?.born) continue;
      const isMade = makeFolder(this.#path, id, () => this.checkIntact());
      if (isMade) this.#made.add(id);
    }
  }

  #update(copy: Identity, before: Identity | undefined): void {
    const path = this.#path;
    // A new store has flushed its files, but not their directory entries.
    for (const id of localPeers(copy)) {
      if (copy.peers[id]?.born && !before?.peers[id]?.born && existsSync(join(path, id))) syncNames(join(path, id));
    }
    // A copy in the mount point would make it look like the directory.
    writeIdentity(path, copy, () => this.checkIntact());
    if (this.#isNewlyTaken) setAsideRetired(path, copy);
    this.#isNewlyTaken = false;
    this.#written = copy;
    const stamp = stampOf(join(path, IDENTITY_FILE));
    // The file may have been damaged while its spares were written. With that stamp it would never be restored.
    this.#stamp = unlessThrown(() => describeSpareUse(path)) === undefined ? stamp : undefined;
  }

  /** The copy on disk. Undefined if it is missing or damaged. */
  #findSound(): Identity | undefined {
    try {
      return findIdentity(this.#path);
    } catch (error) {
      if (["ERR_STORAGE_CORRUPT", "ERR_STORAGE_LOST"].includes((error as RaftError).code)) return undefined;
      throw error;
    }
  }

  /** Writes `cluster.json` again if it has been deleted or changed. */
  #restoreCopy(): void {
    const stamp = stampOf(join(this.#path, IDENTITY_FILE));
    if (this.#written === undefined || this.#isNewlyTaken || (stamp !== undefined && stamp === this.#stamp)) return;
    try {
      this.#update(this.#written, this.#findSound());
    } catch {
      // The stores are not affected, and the next check tries again.
    }
  }

  /** See `spaceOf`. @throws RaftError `ERR_DIRECTORY_ABSENT` without the lock. */
  space(id: string): Space {
    this.checkIntact();
    return spaceOf(this.#path, id);
  }

  mayDeferVerification(id: string): boolean {
    return mayDeferVerification(join(this.#path, id));
  }

  /** Does nothing without the lock. */
  setSuspect(id: string, isSuspect: boolean): void {
    if (this.isIntact()) setSuspect(join(this.#path, id), isSuspect);
  }

  /** The watermarks recorded beside this directory's stores. */
  readWatermarks(): Watermarks {
    return readWatermarks(this.#folders());
  }

  /** Those of former peers are left out, so that the files do not grow with each replacement. */
  writeWatermarks(watermarks: Watermarks): void {
    if (this.#isNewlyTaken) return;
    const stores = Object.values(this.#written?.peers ?? {}).map(({ store }) => store);
    const current = Object.entries(watermarks).filter(([store]) => stores.includes(store));
    writeWatermarks(this.#folders(), Object.fromEntries(current));
  }

  /** The folders of this directory's peers. None without the lock. */
  #folders(): string[] {
    const copy = this.#written;
    if (copy === undefined || !this.isIntact()) return [];
    return localPeers(copy).map((id) => join(this.#path, id));
  }

  /** Waits for the disk: rewrites the first byte of the lock, which is JSON, and flushes it. */
  probe(): void {
    withOpen(lockFile(this.#path), "r+", (descriptor) => {
      writeSync(descriptor, "{", 0);
      fdatasyncSync(descriptor);
    });
  }

  /** See `clearFolder`. @throws RaftError `ERR_DIRECTORY_ABSENT` without the lock. */
  clearFolder(id: string, keepFolder: boolean): Promise<string | undefined> {
    if (this.isIntact()) return clearFolder(this.#path, id, keepFolder);
    // The hold must end, so that the folder is set aside when the directory returns.
    this.#post({ lost: errorData(this.#gone(), "ERR_DIRECTORY_ABSENT") });
    throw this.#gone();
  }

  /**
   * Like `clearFolder`, on a disk that may have no room for a lock. `take` has then found no live holder on this
   * machine. One on another machine cannot be ruled out without writing, so its directory is left alone.
   */
  async clearFolderOnFullDisk(cluster: string, id: string, keepFolder: boolean): Promise<string | undefined> {
    const holder = findHolder(this.#path);
    if (this.#read(cluster) === undefined || (holder && isElsewhere(this.#path, holder))) return undefined;
    return clearFolder(this.#path, id, keepFolder);
  }

  /** See `deleteLeftovers`. @throws RaftError `ERR_DIRECTORY_ABSENT` without the lock. */
  async deleteLeftovers(): Promise<void> {
    this.checkIntact();
    await deleteLeftovers(this.#path, this.written);
    this.checkIntact();
  }

  /** See `discardStep`. @throws RaftError `ERR_DIRECTORY_ABSENT` without the lock. */
  discard(step: DiscardStep, copy: Identity): void {
    this.checkIntact();
    // Otherwise the next check of the lock would restore the copy.
    this.#isNewlyTaken = true;
    discardStep(step, this.#path, copy, this.#made);
  }

  /** Releases the lock without changing anything else. */
  async drop(): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    this.#written = undefined;
    this.#stamp = undefined;
    // The disk may be gone, and the lock file with it.
    await lock?.release().catch(() => {});
  }

  /** Releases the directory, after flushing its stores if necessary. */
  async close(): Promise<void> {
    const lock = this.#lock;
    if (lock === undefined || this.#written === undefined || !this.isIntact()) await this.drop();
    else await closeDirectory(this.#path, lock);
  }

  #read(cluster: string | undefined): Identity | undefined {
    const path = this.#path;
    if (!existsSync(path)) throw absent(path, "it does not exist, and flotilla does not create it");
    refuseUnfinishedRestore(path);
    // The names come first, since another process may be creating a cluster here.
    const names = readdirSync(path);
    const copy = findIdentity(path);
    if (copy === undefined) {
      const other = names.find((name) => !countsAsEmpty(name));
      if (other !== undefined) throw absent(path, `it contains ${other}, but no ${IDENTITY_FILE}`);
    } else if (cluster !== undefined && copy.cluster !== cluster) throw absent(path, "it belongs to another cluster");
    else refuseOtherBoot(path, copy);
    return copy;
  }

  /** Whether the path still leads to the directory that was locked. */
  isIntact(): boolean {
    return this.#lock?.isInPlace() === true;
  }

  /** @throws RaftError `ERR_DIRECTORY_ABSENT` unless {@link LockedDirectory.isIntact}. */
  checkIntact(): void {
    if (!this.isIntact()) throw this.#gone();
  }

  #onConfirmed(at: Moment): void {
    this.#confirmedAt = at;
    this.#post({ confirmedAt: at });
    this.#restoreCopy();
  }

  #gone(cause?: unknown): RaftError {
    return absent(this.#path, cause instanceof Error ? cause.message : "its lock has disappeared", cause);
  }
}

/** A text that changes when a file is written or replaced. Undefined if the file cannot be found. */
function stampOf(file: string): string | undefined {
  const stats = unlessThrown(() => statSync(file, { bigint: true }));
  return stats && `${stats.dev} ${stats.ino} ${stats.ctimeNs}`;
}
