import { closeSync, existsSync, fdatasyncSync, openSync, readdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import type { RaftError } from "../../../base/errors.ts";
import { renewLockFile } from "../../../storage/lmdb/lmdb-file.ts";
import type { Durability } from "../../../storage/store.ts";
import { type ControlApi, serve } from "../../shared/control.ts";
import type { Moment } from "../../shared/moment.ts";
import { type ErrorData, errorData } from "../../shared/protocol.ts";
import { absent, directoryIdOf, peersIn } from "../copies.ts";
import { closeDirectory, explainErrors, prepareStores, refuseOtherBoot } from "../directory.ts";
import { type DirectoryLock, lockDirectory } from "../directory-lock.ts";
import { keepSynced, makeDirectorySynced, syncNames } from "../durable-files.ts";
import { findIdentity, IDENTITY_FILE, type Identity, textOf, writeIdentity } from "../identity.ts";
import { lockFile } from "../lock-chain.ts";
import { clearFolder, findKept, refuseTakenFolder, setAsideRetired } from "../peer-folders.ts";
import { countsAsEmpty } from "../unfinished-restore.ts";

// Each of a cluster's `directories` has a thread that holds its lock and does all I/O on it, except that of the peers. A
// disk that hangs therefore blocks only this thread and its own peers.

/** The `workerData` of the thread. */
export interface KeeperData {
  readonly path: string;
  readonly durability: Durability;
  readonly control: MessagePort;
}

/** What the thread posts to its parent, about once a second while it has the lock. */
export type KeeperEvent = { readonly confirmedAt: Moment } | { readonly lost: ErrorData };

/** What `take` accepts. */
export interface Wanted {
  /** Default: any cluster. */
  readonly cluster?: string | undefined;
  /** Whether an empty directory is locked too. */
  readonly orEmpty?: boolean;
}

class Keeper {
  readonly #path: string;
  readonly #durability: Durability;
  #lock: DirectoryLock | undefined;
  #confirmedAt: Moment | undefined;
  /** The text of the copy that is known to be durable. Undefined until the first `write` under this lock. */
  #written: string | undefined;
  /** Whether no `write` has followed the last `take`. Peers may have been retired while the directory was absent. */
  #hasReturned = false;

  constructor({ path, durability }: KeeperData) {
    this.#path = path;
    this.#durability = durability;
  }

  /**
   * Locks the directory, which it never creates.
   * @returns its copy of `cluster.json`. Undefined if it is empty.
   */
  async take({ cluster, orEmpty = false }: Wanted): Promise<Identity | undefined> {
    this.#hasReturned = true;
    if (!this.#isIntact()) await this.drop();
    if (this.#read(cluster) === undefined && !orEmpty) return undefined;
    this.#lock ??= await lockDirectory(this.#path, {
      onConfirmed: (at) => this.#onConfirmed(at),
      onLost: (error) => this.#post({ lost: errorData(error, "ERR_DIRECTORY_IN_USE") }),
    });
    const copy = this.#read(cluster);
    // The disk was unmounted meanwhile, and the lock may be in its mount point.
    if (copy === undefined && !orEmpty) await this.drop();
    return copy;
  }

  /**
   * Checks that the directory is still there and locked, brings its copy up to date, and creates the folders of new peers.
   * @returns when the lock was last confirmed.
   */
  async write(copy: Identity): Promise<Moment | undefined> {
    this.#checkIntact();
    if (textOf(copy) !== this.#written || this.#hasReturned) await this.#update(copy);
    for (const id of copy.isUnfinished ? [] : peersIn(copy, directoryIdOf(copy))) {
      if (copy.peers[id]?.born) continue;
      this.#checkIntact();
      makeDirectorySynced(join(this.#path, id));
    }
    return this.#confirmedAt;
  }

  async #update(copy: Identity): Promise<void> {
    const path = this.#path;
    const before = findIdentity(path);
    const peers = peersIn(copy, directoryIdOf(copy));
    if (this.#written === undefined) {
      await prepareStores(path, before, peers, this.#durability);
      if (this.#lock?.isFormerSilent) for (const id of peers) renewLockFile(join(path, id));
    }
    // A new store has flushed its files, but not their directory entries.
    for (const id of peers) {
      if (copy.peers[id]?.born && !before?.peers[id]?.born && existsSync(join(path, id))) syncNames(join(path, id));
    }
    // An unchanged file is not rewritten, since file watchers would restart the app.
    if (before !== undefined && textOf(before) === textOf(copy)) keepSynced(join(path, IDENTITY_FILE));
    // A copy in the mount point would make that pass for the directory.
    else writeIdentity(path, copy, () => this.#checkIntact());
    if (this.#hasReturned) setAsideRetired(path, copy.retired);
    this.#hasReturned = false;
    this.#written = textOf(copy);
  }

  /** Waits for the disk: rewrites the first byte of the lock, which is JSON, and flushes it. */
  probe(): void {
    const descriptor = openSync(lockFile(this.#path), "r+");
    try {
      writeSync(descriptor, "{", 0);
      fdatasyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  }

  /** See `clearFolder`. @throws RaftError `ERR_DIRECTORY_ABSENT` without the lock. */
  clearFolder(id: string, keepFolder: boolean): Promise<string | undefined> {
    if (this.#isIntact()) return clearFolder(this.#path, id, keepFolder);
    // The hold must end, so that the folder is set aside when the directory returns.
    this.#post({ lost: errorData(this.#gone(), "ERR_DIRECTORY_ABSENT") });
    throw this.#gone();
  }

  /** Gives up the lock without changing anything else. */
  async drop(): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    this.#written = undefined;
    // The disk may be gone, and the lock file with it.
    await lock?.release().catch(() => {});
  }

  /** Releases the directory, after flushing its stores if necessary. */
  async close(): Promise<void> {
    const lock = this.#lock;
    if (lock === undefined || this.#written === undefined || !this.#isIntact()) await this.drop();
    else await closeDirectory(this.#path, lock);
  }

  #read(cluster: string | undefined): Identity | undefined {
    const path = this.#path;
    if (!existsSync(path)) throw absent(path, "it does not exist, and flotilla does not create it");
    const copy = findIdentity(path);
    if (copy === undefined) {
      const other = readdirSync(path).find((name) => !countsAsEmpty(name));
      if (other !== undefined) throw absent(path, `it contains ${other}, but no ${IDENTITY_FILE}`);
    } else if (cluster !== undefined && copy.cluster !== cluster) throw absent(path, "it belongs to another cluster");
    else refuseOtherBoot(path, copy);
    return copy;
  }

  /** Whether the path still leads to the directory that was locked. The lock's keeper does not notice an unmount. */
  #isIntact(): boolean {
    return (
      this.#lock?.isInPlace() === true && (this.#written === undefined || existsSync(join(this.#path, IDENTITY_FILE)))
    );
  }

  #checkIntact(): void {
    if (!this.#isIntact()) throw this.#gone();
  }

  #onConfirmed(at: Moment): void {
    if (this.#lock === undefined || this.#isIntact()) {
      this.#confirmedAt = at;
      this.#post({ confirmedAt: at });
    } else this.#post({ lost: errorData(this.#gone(), "ERR_DIRECTORY_ABSENT") });
  }

  #gone(): RaftError {
    return absent(this.#path, `its lock or its ${IDENTITY_FILE} has disappeared`);
  }

  #post(event: KeeperEvent): void {
    parentPort?.postMessage(event);
  }
}

function api(data: KeeperData) {
  const { path } = data;
  const keeper = new Keeper(data);
  let last: Promise<unknown> = Promise.resolve();
  const inTurn = <Result>(work: () => Promise<Result>): Promise<Result> => {
    const result = last.then(() => explainErrors(`cannot use ${path}`, work));
    last = result.catch(() => {});
    return result;
  };
  return {
    take: (wanted: Wanted) => inTurn(() => keeper.take(wanted)),
    write: (copy: Identity) => inTurn(() => keeper.write(copy)),
    probe: () => inTurn(async () => keeper.probe()),
    drop: () => inTurn(() => keeper.drop()),
    close: () => inTurn(() => keeper.close()),
    refuseTakenFolder: (id: string) => inTurn(async () => refuseTakenFolder(join(path, id))),
    findKept: (id: string) => findKept(path, id),
    // Deleting a large store takes long, and need not delay the others.
    clearFolder: (id: string, keepFolder: boolean) =>
      explainErrors(`cannot remove ${join(path, id)}`, () => keeper.clearFolder(id, keepFolder)),
  } satisfies ControlApi;
}
export type KeeperApi = ReturnType<typeof api>;

const data = workerData as KeeperData;
serve(api(data), data.control);
