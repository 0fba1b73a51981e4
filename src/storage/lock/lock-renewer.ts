import { randomUUID } from "node:crypto";
import { closeSync, fdatasyncSync, fstatSync, openSync, statSync, writeSync } from "node:fs";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { isLocal, platform } from "../../base/system/platform.ts";
import { type Moment, momentNow, msSince } from "../../base/time/moment.ts";
import { clearInterval, setInterval } from "../../timers.ts";
import { isShortage } from "../files/shortage.ts";
import { codeOf } from "../files/system-calls.ts";
import { FRESH_MS } from "./fence.ts";
import { BEAT_FROM_END, beatNow, type Holder, type Names, readHolder } from "./holder.ts";
import { hasContenders, inUse, lockFile, remainHolder } from "./lock-chain.ts";

const RENEW_EVERY_MS = 1_000;

export interface RenewalOptions {
  /** Called each time it is certain that no other thread can take the directory before `at` + `FRESH_MS`. */
  readonly onConfirmed: (at: Moment) => void;
  /** Called when another thread has taken the directory. */
  readonly onLost: (error: RaftError) => void;
  /**
   * Called at each check that does not find the lock at its path. `cause` is given if an I/O error prevented the check.
   */
  readonly onMissing?: (cause?: unknown) => void;
  /**
   * Whether the path is known to lead to the same directory, although the lock is missing. If so, the lock is
   * rewritten.
   */
  readonly mayRestore?: () => boolean;
}

/**
 * Renews a directory's lock on behalf of its holder.
 *
 * Threads on the same machine can probe the holder's liveness socket (see liveness-socket.ts). Other machines cannot,
 * and some file systems do not support sockets, so the renewer also writes a heartbeat, a timestamp, into the lock. On a
 * local disk it does so only while a contender is waiting. On a shared file system it always does, since it would
 * notice a contender too late.
 *
 * A contender takes over only after a silence of twice `FRESH_MS`. A holder whose last heartbeat is older than
 * `FRESH_MS`, because its process, its machine or the network stalled, must therefore confirm that it was not replaced
 * before it continues.
 */
export class LockRenewer {
  readonly #lock: HeldLock;
  readonly #options: RenewalOptions;
  readonly #isLocal: boolean;
  #timer: NodeJS.Timeout | undefined;
  /**
   * The open lock file, and the offset of the heartbeat in it. It stays open because an app may run out of file
   * descriptors.
   */
  #file:
    | { readonly descriptor: number; readonly beatAt: number; readonly inode: bigint; readonly device: bigint }
    | undefined;
  #confirmedAt: Moment;
  /** Set while the renewer is reacquiring the lock to confirm that it was not taken. */
  #reacquiring: Promise<void> | undefined;
  #isLost = false;

  constructor(lock: HeldLock, options: RenewalOptions) {
    this.#lock = lock;
    this.#options = options;
    this.#isLocal = isLocal(lock.directory);
    this.#confirmedAt = lock.at;
  }

  /** Whether another thread has taken the directory. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Whether the lock is at its path. False if the directory was unmounted, emptied, replaced or taken. */
  isInPlace(): boolean {
    return unlessThrown(() => !this.#isLost && this.#findLock()) ?? false;
  }

  /** Starts renewing the lock, and resolves after the first check. The timer does not keep this thread alive. */
  async start(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#renew(), RENEW_EVERY_MS).unref();
    this.#open();
    this.#renew();
    await this.#reacquiring;
  }

  /** Stops renewing the lock. Resolves when nothing is read or written any more. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#reacquiring;
    this.#close();
  }

  /** Checks the lock once, and writes a heartbeat if needed. */
  #renew(): void {
    if (this.#reacquiring !== undefined || this.#isLost) return;
    const at = momentNow();
    // Read the contenders before the head: one that becomes the holder in between is no longer a contender, but is at
    // the head.
    const isContended = this.#hasContenders();
    const head = this.#readHead();
    if (head !== undefined && head.owner !== this.#lock.names.owner) {
      this.#markLost(inUse(this.#lock.directory, head));
      return;
    }
    let isInPlace: boolean;
    try {
      isInPlace = this.#findLock();
    } catch (cause) {
      this.#options.onMissing?.(cause);
      return;
    }
    const isFresh = () => msSince(this.#confirmedAt) < FRESH_MS;
    if (isInPlace && (!isContended || (this.#beat() && isFresh()))) this.#confirm(at);
    // After a stall, a missing lock may mean that another holder has since acquired and released it.
    else if (isInPlace || ((head !== undefined || isFresh()) && this.#options.mayRestore?.())) {
      this.#reacquiring = this.#reacquire().finally(() => {
        this.#reacquiring = undefined;
      });
    } else this.#options.onMissing?.();
  }

  /**
   * Whether the path leads to the open lock file, and not to a copy of it. @throws if an I/O error prevents the check.
   */
  #findLock(): boolean {
    const path = lockFile(this.#lock.directory);
    try {
      if (this.#file === undefined) return readHolder(path)?.owner === this.#lock.names.owner;
      const { dev, ino } = statSync(path, { bigint: true });
      return ino === this.#file.inode && (dev === this.#file.device || !platform.hasStableDevices);
    } catch (error) {
      if (["ENOENT", "ENOTDIR"].includes(codeOf(error) ?? "")) return false;
      // Without a free file descriptor nothing can be read, which says nothing about the disk.
      if (isShortage(error)) return true;
      throw error;
    }
  }

  #hasContenders(): boolean {
    return unlessThrown(() => !this.#isLocal || hasContenders(this.#lock.directory)) ?? true;
  }

  /** Also undefined if the lock is unreadable. */
  #readHead(): Holder | undefined {
    return unlessThrown(() => readHolder(lockFile(this.#lock.directory)));
  }

  #beat(): boolean {
    if (this.#file === undefined) return false;
    const { descriptor, beatAt } = this.#file;
    try {
      writeSync(descriptor, beatNow(), beatAt);
      // Other machines see only what has reached the file server.
      if (!this.#isLocal) fdatasyncSync(descriptor);
      return true;
    } catch {
      return false;
    }
  }

  #open(): void {
    this.#close();
    try {
      const descriptor = openSync(lockFile(this.#lock.directory), "r+");
      const { size, dev, ino } = fstatSync(descriptor, { bigint: true });
      this.#file = { descriptor, beatAt: Number(size) - BEAT_FROM_END, device: dev, inode: ino };
    } catch {
      // Without the file the next heartbeat fails, and `#reacquire` writes and opens a new lock.
    }
  }

  #close(): void {
    const file = this.#file;
    this.#file = undefined;
    // A network file system may report a failed heartbeat write here. The file is closed regardless.
    if (file !== undefined) unlessThrown(() => closeSync(file.descriptor));
  }

  #confirm(at: Moment): void {
    this.#confirmedAt = at;
    this.#options.onConfirmed(at);
  }

  async #reacquire(): Promise<void> {
    const { directory, names } = this.#lock;
    // Windows cannot replace an open file.
    this.#close();
    try {
      const at = await remainHolder(directory, { ...names, token: randomUUID() });
      this.#confirm(at);
    } catch (error) {
      if (error instanceof RaftError && error.code === "ERR_DIRECTORY_IN_USE") this.#markLost(error);
      // Any other error comes from the disk or the network. The next check tries again.
    }
    this.#open();
  }

  #markLost({ message }: RaftError): void {
    this.#isLost = true;
    this.#options.onLost(
      new RaftError(
        "ERR_DIRECTORY_IN_USE",
        `another process took the directory while this one was stalled: ${message}`,
      ),
    );
  }
}

/** A directory lock as plain data, for handing over to another thread. */
export interface HeldLock {
  readonly directory: string;
  readonly names: Names;
  /** A moment before the lock became visible to others. */
  readonly at: Moment;
}
