import { randomUUID } from "node:crypto";
import { join, resolve } from "node:path";
import { inspect } from "node:util";
import { type ErrorData, errorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { isSamePath } from "../../base/system/real-path.ts";
import { Fence } from "../../storage/lock/fence.ts";
import type { HeldLock } from "../../storage/lock/lock-renewer.ts";
import type { Durability } from "../../storage/store.ts";
import type { Claim, ClusterDirectories } from "./cluster-directories.ts";
import { explainErrors } from "./explain-errors.ts";
import { findPeer, type Identity, peerOf, withoutPeer, withPeer, withRecord } from "./identity.ts";
import { type Intent, type Predecessor, withIntent } from "./intents.ts";
import { type LockEvent, LockedDirectory } from "./locked-directory.ts";
import { OpenedStores } from "./opened-stores.ts";
import { refuseTakenFolder, type Space } from "./peer-folders.ts";
import { folderOf, type PeerDirectory, type StoredCluster } from "./stored-cluster.ts";
import type { Watermarks } from "./watermark-file.ts";

/**
 * The {@link ClusterDirectories} of a cluster with the option `directory`. Without that directory no peer can run.
 * So its I/O needs no thread, there is a single hold, and the cluster ends with it.
 */
export class OnlyDirectory implements ClusterDirectories {
  readonly #path: string;
  readonly #hold: string;
  readonly #directory: LockedDirectory;
  readonly #renew: () => Promise<void>;
  readonly #opened = new OpenedStores();
  #onEvent = (_event: LockEvent): void => {};

  constructor(lock: HeldLock, identity: Identity, durability: Durability) {
    this.#path = lock.directory;
    this.#hold = lock.names.owner;
    this.#directory = new LockedDirectory(lock.directory, durability, (event) => this.#onEvent(event));
    this.#renew = this.#directory.adopt(lock, identity);
  }

  guard(words: SharedArrayBuffer): Promise<ErrorData> {
    const fence = new Fence(words);
    return new Promise((resolve) => {
      this.#onEvent = (event) => {
        if ("confirmedAt" in event) fence.open(event.confirmedAt);
        // While the directory merely cannot be read, the fence closes by itself, and the peers wait.
        else if ("lost" in event) {
          this.#onEvent = () => {};
          fence.close();
          resolve(event.lost.code === "ERR_DIRECTORY_ABSENT" ? gone(this.#path) : event.lost);
        }
      };
      void this.#renew();
    });
  }

  handBack(): void {
    this.#onEvent = () => {};
    this.#directory.handBack();
  }

  async stored(): Promise<StoredCluster> {
    const identity = this.#directory.written;
    return { identity, present: { [identity.cluster]: this.#path } };
  }

  async claim(id: string): Promise<Claim> {
    this.#directory.checkIntact();
    return { ...folderOf(this.#directory.written, id, this.#path), hold: this.#hold };
  }

  holdEnd(): Promise<ErrorData> {
    return new Promise(() => {});
  }

  async probe(): Promise<void> {}

  async markInitialized(id: string, voters: readonly string[] = [id]): Promise<void> {
    this.#opened.add(id, voters);
    if (!this.#opened.canElect && peerOf(this.#directory.written, id).born) return;
    return this.#change(`cannot record that the store of ${id} exists`, (known) =>
      withRecord(known, id, { born: true }),
    );
  }

  async record(id: string, directory?: string, replaces?: Predecessor): Promise<PeerDirectory> {
    if (directory !== undefined && !isSamePath(resolve(directory), this.#path)) {
      throw new RaftError(
        "ERR_INVALID_OPTION",
        `directory: expected ${this.#path}, got ${inspect(directory)}; start the cluster with the option directories`,
      );
    }
    await this.#change(`cannot record the peer ${id}`, (identity) => {
      if (findPeer(identity, id) !== undefined) return identity;
      const next = withPeer(identity, id, { store: randomUUID(), born: false });
      refuseTakenFolder(join(this.#path, id));
      return replaces ? withIntent(next, { type: "succeed", ...replaces, successor: id }) : next;
    });
    return folderOf(this.#directory.written, id, this.#path);
  }

  recordIntent(intent: Intent): Promise<void> {
    return this.#change("cannot record a change of the members", (identity) => withIntent(identity, intent));
  }

  async deleteFolder(id: string): Promise<void> {
    await explainErrors(`cannot delete the folder of ${id}`, () => this.#directory.clearFolder(id, false));
  }

  async retire(id: string, keepFolder: boolean): Promise<string | undefined> {
    const what = `cannot retire the peer ${id}`;
    // The record goes first: after a crash, a recorded peer without a folder would be reported as having lost its store.
    await this.#change(what, (identity) => {
      if (identity.retired?.includes(id)) return identity;
      peerOf(identity, id);
      return withoutPeer(identity, id, keepFolder);
    });
    return explainErrors(what, () => this.#directory.clearFolder(id, keepFolder));
  }

  deleteLeftovers(): Promise<void> {
    return explainErrors(`cannot delete old folders in ${this.#path}`, () => this.#directory.deleteLeftovers());
  }

  space(id: string): Promise<Space> {
    return explainErrors(`cannot measure the folder of ${id}`, async () => this.#directory.space(id));
  }

  async mayDeferVerification(id: string): Promise<boolean> {
    return this.#directory.mayDeferVerification(id);
  }

  async setSuspect(id: string, isSuspect: boolean): Promise<void> {
    this.#directory.setSuspect(id, isSuspect);
  }

  async readWatermarks(): Promise<Watermarks> {
    return this.#directory.readWatermarks();
  }

  async writeWatermarks(watermarks: Watermarks): Promise<void> {
    this.#directory.writeWatermarks(watermarks);
  }

  /** An adopted directory is written synchronously, so changes cannot interleave. */
  #change(what: string, change: (identity: Identity) => Identity): Promise<void> {
    return explainErrors(what, async () => void (await this.#directory.write(change(this.#directory.written))));
  }
}

function gone(path: string): ErrorData {
  const message =
    `the directory ${path} was deleted, moved, unmounted or replaced while the cluster ran. Bring it back, or restore ` +
    "a backup or the archive, and start the cluster again";
  return errorData(new RaftError("ERR_DIRECTORY_ABSENT", message), "ERR_DIRECTORY_ABSENT");
}
