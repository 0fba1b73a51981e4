import { randomInt } from "node:crypto";
import fs, { closeSync, existsSync, fstatSync, openSync, statSync } from "node:fs";
import type { RootDatabase, RootDatabaseOptions } from "lmdb";
import { RaftError } from "../../base/errors/errors.ts";
import { platform } from "../../base/system/platform.ts";
import { locksLost } from "../files/lost-locks.ts";
import { pause } from "./commit-lock.ts";
import { hasDestroyedMutexes, lockFile } from "./lmdb-file.ts";
import { MAX_TABLES } from "./lmdb-tables.ts";
import type { Lmdb } from "./load-lmdb.ts";
import { LockRefused, withReaderLock } from "./lock-limit.ts";

/*
 * LMDB recognizes the users of a store by their `fcntl` locks on lock.mdb. The first to open it resets the table of
 * readers, and the last to close it destroys the mutexes. Both can happen to a store that is in use:
 *
 * - A process loses its locks when it closes any descriptor of the file, as an app does that reads its own directory.
 * - A process that opens the store while the last user closes it waits for that user, and then initializes nothing.
 */

/** lmdb's options, with the store's folder. */
export type LmdbOptions = RootDatabaseOptions & { readonly path: string };
/** An environment's root database, which holds its tables. */
export type Root = RootDatabase<Uint8Array, string | number>;
type RootClass = new (name: null, options: object) => Root;

const MAX_OPEN_ATTEMPTS = 20;
const MAX_BACKOFF_MS = 50;
/** An open transaction in LMDB's list of readers: the process, the thread, and the version that it reads. */
const OPEN_READER = /^ *(\d+) +[\da-f]+ +(\d+)$/gm;

/** An open LMDB environment. Every reader and writer of a store opens it through this class. */
export class Environment {
  readonly #options: LmdbOptions;
  readonly #Root: RootClass;
  #root: Root | undefined;
  /** On Linux, a descriptor of the lock file. Closing it before the environment would release LMDB's locks. */
  #lockFile: number | undefined;

  /**
   * Opens the environment in an existing folder, with mutexes that work.
   * @throws RaftError `ERR_STORAGE_FAILED` if another user keeps destroyed mutexes; LMDB and file system errors.
   */
  static open(lmdb: Lmdb, options: LmdbOptions): Environment {
    for (let attempt = 0; attempt < MAX_OPEN_ATTEMPTS; attempt++) {
      const environment = new Environment(lmdb, options);
      if (!environment.isDestroyed()) return environment;
      // Only an opener that is alone initializes the mutexes, so two must not retry in step.
      environment.close();
      pause(randomInt(MAX_BACKOFF_MS));
    }
    const message = `the locks in ${lockFile(options.path)} are unusable until all users of the store have closed it`;
    throw new RaftError("ERR_STORAGE_FAILED", message);
  }

  private constructor(lmdb: Lmdb, options: LmdbOptions) {
    // Without `noSubdir`, lmdb mistakes a folder with a dot in its name for a file.
    this.#options = { ...options, noSubdir: false, encoding: "binary", maxDbs: MAX_TABLES };
    // lmdb ignores a write transaction that fails to begin, and runs its callback without one.
    this.#Root = class extends openAsClass(lmdb, this.#options) {
      override transactionSync<T>(action: () => T, flags?: number): T {
        return super.transactionSync(() => {
          if (this.getWriteTxnId() === 0) throw new LockRefused();
          return action();
        }, flags);
      }
    };
    try {
      const file = lockFile(options.path);
      if (platform.isLinux && existsSync(file)) this.#lockFile = openSync(file, "r");
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** The root database. Its first use takes a lock, so it needs `waitForLocks`. */
  get root(): Root {
    this.#root ??= withReaderLock(() => new this.#Root(null, { ...this.#options, isRoot: true }));
    return this.#root;
  }

  /** Whether another process is known to have destroyed the mutexes. Only glibc marks them. */
  isDestroyed(): boolean {
    return this.#lockFile !== undefined && hasDestroyedMutexes(this.#lockFile);
  }

  /** The open read transactions of all processes. */
  readers(): { readonly isOwn: boolean; readonly version: number }[] {
    return Array.from(this.root.readerList().matchAll(OPEN_READER), ([, pid, version]) => ({
      isOwn: Number(pid) === process.pid,
      version: Number(version),
    }));
  }

  /**
   * Checks that a read transaction of this process still keeps the pages of `version` from being reused. One that has
   * left the table of readers never returns to it, so this vouches for everything that was read before the call.
   * @throws RaftError `ERR_STORAGE_FAILED`
   */
  checkPinned(version: number): void {
    const isListed = this.readers().some((reader) => reader.isOwn && reader.version <= version);
    if (isListed && !this.#isLockFileReplaced()) return;
    // A reader that may not write the lock file has no table.
    if (this.root.readerList().includes("no reader locks")) return;
    throw locksLost(this.#options.path, "a read");
  }

  /** Closes the environment, and ends its read transactions. Idempotent. */
  close(): void {
    // lmdb closes an environment only through its root database, which cannot be constructed without the mutexes.
    const root: Root = this.#root ?? Object.assign(Object.create(this.#Root.prototype), { isRoot: true });
    // All reads and writes are synchronous, so it is closed when this call returns.
    void root.close();
    if (this.#lockFile !== undefined) closeSync(this.#lockFile);
    this.#lockFile = undefined;
  }

  #isLockFileReplaced(): boolean {
    if (this.#lockFile === undefined) return false;
    const current = statSync(lockFile(this.#options.path), { throwIfNoEntry: false });
    return current !== undefined && current.ino !== fstatSync(this.#lockFile).ino;
  }
}

/**
 * lmdb's `openAsClass`, except that a missing folder is an error. lmdb would create it with its parents, even below an
 * empty mount point, and has no option against that. The call is synchronous, so no other code sees the substitute.
 */
function openAsClass({ open }: Lmdb, options: LmdbOptions): RootClass {
  const { mkdirSync } = fs;
  fs.mkdirSync = (path) => void fs.accessSync(path);
  try {
    return open({ ...options, asClass: true } as LmdbOptions) as unknown as RootClass;
  } finally {
    fs.mkdirSync = mkdirSync;
  }
}
