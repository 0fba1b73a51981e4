import { randomUUID } from "node:crypto";
import { MessageChannel } from "node:worker_threads";
import { fromErrorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import type { Moment } from "../../../base/time/moment.ts";
import { isShortage } from "../../../storage/files/shortage.ts";
import { noAnswer } from "../../../storage/inspection/hung-disk.ts";
import { createFence, Fence } from "../../../storage/lock/fence.ts";
import type { Durability } from "../../../storage/store.ts";
import { Control } from "../../threads/control.ts";
import { spawnThread } from "../../threads/thread.ts";
import { absent } from "../copies.ts";
import type { Identity } from "../identity.ts";
import { IDENTITY_FILE } from "../identity-file.ts";
import type { LockEvent, TakeOptions } from "../locked-directory.ts";
import type { DiskApi, DiskData } from "./disk-thread.ts";

/** After this many calls of `tick` without a response, a directory counts as absent. A busy disk can take seconds. */
const HUNG_TICKS = 10;

/** A period in which a directory is locked, and its copy of `cluster.json` is kept up to date. */
export interface Hold {
  readonly id: string;
  readonly disk: Disk;
  /** The directory's id. */
  readonly directory: string;
  /** The fence of its peers. It stays closed once the hold has ended, since the stores may change afterwards. */
  readonly fence: SharedArrayBuffer;
  /** Resolves with {@link Disk.absence}. */
  readonly ended: Promise<RaftError>;
}

/** A path at which one of the cluster's directories may be, and the thread that uses it; see disk-thread.ts. */
export class Disk {
  readonly path: string;
  /** Whether its thread has ended. Unless it was closed, another `Disk` must take its place. */
  hasExited = false;
  readonly #control: Control<DiskApi>;
  readonly #exited: Promise<unknown>;
  readonly #onChange: () => void;
  #hold: (Hold & { readonly end: (error: RaftError) => void }) | undefined;
  #failure: RaftError;
  #confirmedAt: Moment | undefined;
  #silentTicks = 0;
  /** Rejects each call that waits for the thread. */
  readonly #waiting = new Set<(error: RaftError) => void>();
  /** The calls that the thread has not answered, including those that were abandoned. */
  #unanswered = 0;
  #probe: Promise<void> | undefined;

  /** @param onChange called when the lock was confirmed, and when a hold has ended. */
  constructor(path: string, durability: Durability, onChange: () => void) {
    this.path = path;
    this.#onChange = onChange;
    this.#failure = this.#hung();
    const { port1, port2 } = new MessageChannel();
    const worker = spawnThread("cluster/directory/disks/disk-thread", {
      name: `flotilla ${path}`,
      workerData: { path, durability, control: port2 } satisfies DiskData,
      transferList: [port2],
    });
    this.#control = new Control(port1, worker);
    this.#exited = new Promise((resolve) => worker.once("exit", resolve));
    let cause: unknown;
    worker.on("error", (error) => {
      cause = error;
    });
    worker.once("exit", () => {
      this.hasExited = true;
      this.#fail(absent(path, "its thread has ended", cause));
    });
    port1.on("message", ({ event }: { readonly event?: LockEvent }) => {
      if (event === undefined) return;
      if ("confirmedAt" in event) this.#confirm(event.confirmedAt);
      else this.#fail(fromErrorData("lost" in event ? event.lost : event.unreadable));
    });
  }

  get hold(): Hold | undefined {
    return this.#hold;
  }

  /** Why there is no hold. */
  get failure(): RaftError {
    return this.#failure;
  }

  /** Whether there is no hold because the disk is full. */
  get isFull(): boolean {
    return this.#hold === undefined && this.#failure.code === "ERR_STORAGE_FULL";
  }

  /** Why its peers cannot run: a full disk, resource exhaustion, or else `ERR_DIRECTORY_ABSENT`. */
  get absence(): RaftError {
    const failure = this.#failure;
    if (failure.code === "ERR_STORAGE_FULL") {
      return new RaftError(failure.code, `${failure.message}. Free some space on its disk`, { cause: failure });
    }
    const isClear = failure.code === "ERR_DIRECTORY_ABSENT" || isShortage(failure);
    return isClear ? failure : absent(this.path, failure.message, failure);
  }

  /** When the lock was last confirmed. */
  get confirmedAt(): Moment | undefined {
    return this.#confirmedAt;
  }

  /** Whether the thread has answered all calls. */
  get isIdle(): boolean {
    return this.#unanswered === 0;
  }

  /**
   * Call this once a second. Ticks are counted instead of time, so that a suspended process does not report its disks
   * as hung.
   */
  tick(): void {
    if (this.#hold === undefined && this.isIdle) this.#silentTicks = 0;
    else if (++this.#silentTicks >= HUNG_TICKS) this.#fail(this.#hung());
  }

  /** Locks the directory; see `LockedDirectory.take`. */
  async take(options: TakeOptions): Promise<Identity | undefined> {
    try {
      const copy = await this.call("take", options);
      if (copy === undefined) this.#failure = absent(this.path, `it is empty, without a ${IDENTITY_FILE}`);
      return copy;
    } catch (error) {
      this.#fail(error as RaftError);
      throw error;
    }
  }

  /** Begins to use the directory, which `take` has locked. */
  begin(directory: string): void {
    if (this.#hold !== undefined) return;
    const { promise: ended, resolve: end } = Promise.withResolvers<RaftError>();
    this.#hold = { id: randomUUID(), disk: this, directory, fence: createFence(), ended, end };
  }

  /**
   * Brings the directory's copy up to date. If that fails, the hold ends, except after resource exhaustion: that says
   * nothing about the disk, and affects all directories at once.
   * @param method the method of `LockedDirectory`.
   */
  async write(copy: Identity, method: "write" | "prepare" = "write"): Promise<void> {
    try {
      const at = await this.call(method, copy);
      if (at !== undefined) this.#confirm(at);
    } catch (error) {
      if (!isShortage(error)) this.#fail(error as RaftError);
      throw error;
    }
  }

  /** Makes the thread wait for a write, unless it does so already. */
  async probe(): Promise<void> {
    this.#probe ??= this.call("probe").catch(() => {});
    await this.#probe;
    this.#probe = undefined;
  }

  /** Calls the thread. @throws RaftError its error, or `ERR_DIRECTORY_ABSENT` if it hangs. */
  call<Name extends keyof DiskApi>(
    name: Name,
    ...args: Parameters<DiskApi[Name]>
  ): Promise<Awaited<ReturnType<DiskApi[Name]>>> {
    this.#unanswered++;
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject);
      const answered = () => {
        this.#unanswered--;
        this.#silentTicks = 0;
        this.#waiting.delete(reject);
      };
      this.#control
        .call(name, ...args)
        .finally(answered)
        .then(resolve, reject);
    });
  }

  /**
   * Releases the directory and ends the thread. If the disk hangs, that happens once it answers.
   * @returns whether the thread has ended.
   */
  async close(): Promise<boolean> {
    if (this.hasExited) return true;
    this.#unanswered++;
    const closed = this.#control.call("close").finally(() => {
      this.#control.close();
      return this.#exited;
    });
    const hung = new Promise<boolean>((resolve) => this.#waiting.add(() => resolve(false)));
    return Promise.race([closed.then(() => true), hung]);
  }

  #confirm(at: Moment): void {
    this.#silentTicks = 0;
    this.#confirmedAt = at;
    if (this.#hold !== undefined) new Fence(this.#hold.fence).open(at);
    this.#onChange();
  }

  #fail(error: RaftError): void {
    this.#failure = error;
    const hold = this.#hold;
    this.#hold = undefined;
    if (hold !== undefined) new Fence(hold.fence).close();
    hold?.end(this.absence);
    // A hung thread will not answer its pending calls.
    if (this.#silentTicks >= HUNG_TICKS) for (const reject of this.#waiting) reject(error);
    this.#onChange();
  }

  #hung(): RaftError {
    return absent(this.path, "its disk does not answer", noAnswer());
  }
}
