import { randomUUID } from "node:crypto";
import { closeSync, fdatasyncSync, fstatSync, openSync, writeSync } from "node:fs";
import { RaftError } from "../../base/errors.ts";
import { BEAT_FROM_END, beatNow, type Holder, isLocal, readHolder } from "../../storage/lock/holder.ts";
import { clearInterval, setInterval } from "../../timers.ts";
import { FRESH_MS } from "../shared/fence.ts";
import type { HeldLock } from "../shared/held-lock.ts";
import { type Moment, momentNow, msSince } from "../shared/moment.ts";
import { hasContenders, inUse, lockFile, remainHolder } from "./lock-chain.ts";

const KEEP_EVERY_MS = 1_000;

export interface KeeperOptions {
  /** Called each time it is certain that no other thread can take the directory before `at` + `FRESH_MS`. */
  readonly onSure: (at: Moment) => void;
  /** Called when another thread has taken the directory. */
  readonly onLost: (error: RaftError) => void;
}

/**
 * Renews the lock of a directory for its holder.
 *
 * Other threads of the same machine see by the holder's door that it is alive (see liveness-socket.ts). Other machines do not, and
 * on a file system without sockets there is no door. So the keeper also writes a beat, a time stamp, into the lock. On
 * a local disk it does so only while another thread waits to take over. Where other machines can reach the files it
 * always does, since it would notice a waiting thread too late.
 *
 * Another thread takes over only after a silence of twice `FRESH_MS`. So a holder whose last beat is older than
 * `FRESH_MS`, because its process, its machine or the network stood still, must not continue before it has made sure
 * that it was not replaced.
 */
export class LockKeeper {
  readonly #lock: HeldLock;
  readonly #options: KeeperOptions;
  readonly #isLocal: boolean;
  #timer: NodeJS.Timeout | undefined;
  /**
   * The lock's open file, and the position of the beat in it. It stays open, since an app may run out of file
   * descriptors.
   */
  #file: { readonly descriptor: number; readonly beatAt: number } | undefined;
  #confirmedAt: Moment;
  /** Set while the keeper makes sure that the lock was not taken. */
  #makingSure: Promise<void> | undefined;
  #isLost = false;

  constructor(lock: HeldLock, options: KeeperOptions) {
    this.#lock = lock;
    this.#options = options;
    this.#isLocal = isLocal(lock.directory);
    this.#confirmedAt = lock.at;
  }

  /** Whether another thread has taken the directory. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Starts to renew the lock. Resolves after the first check. The timer does not keep this thread alive. */
  async start(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#keep(), KEEP_EVERY_MS).unref();
    this.#open();
    this.#keep();
    await this.#makingSure;
  }

  /** Stops renewing the lock. Resolves when nothing is read or written any more. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#makingSure;
    this.#close();
  }

  /** Checks the lock once, and writes a beat if needed. */
  #keep(): void {
    if (this.#makingSure !== undefined || this.#isLost) return;
    const at = momentNow();
    // The contenders are read before the head. One that became the holder in between is no contender any more, but is
    // at the head.
    const isAwaited = this.#hasContenders();
    const head = this.#readHead();
    if (head !== undefined && head.owner !== this.#lock.names.owner) this.#giveUp(inUse(this.#lock.directory, head));
    else if (!isAwaited) this.#confirm(at);
    else if (this.#beat() && msSince(this.#confirmedAt) < FRESH_MS) this.#confirm(at);
    else {
      this.#makingSure = this.#makeSure().finally(() => {
        this.#makingSure = undefined;
      });
    }
  }

  #hasContenders(): boolean {
    try {
      return !this.#isLocal || hasContenders(this.#lock.directory);
    } catch {
      return true;
    }
  }

  /** Undefined also if the lock cannot be read. Writing the beat then fails too, and `#makeSure` finds out why. */
  #readHead(): Holder | undefined {
    try {
      return readHolder(lockFile(this.#lock.directory));
    } catch {
      return undefined;
    }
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
      this.#file = { descriptor, beatAt: fstatSync(descriptor).size - BEAT_FROM_END };
    } catch {
      // Without the file the next beat fails. `#makeSure` then writes a new lock, and opens that.
    }
  }

  #close(): void {
    const file = this.#file;
    this.#file = undefined;
    try {
      if (file !== undefined) closeSync(file.descriptor);
    } catch {
      // A network file system may report here that a beat was not written. The file is closed nevertheless.
    }
  }

  #confirm(at: Moment): void {
    this.#confirmedAt = at;
    this.#options.onSure(at);
  }

  async #makeSure(): Promise<void> {
    const { directory, names } = this.#lock;
    // Windows does not replace an open file.
    this.#close();
    try {
      const at = await remainHolder(directory, { ...names, token: randomUUID() });
      this.#confirm(at);
    } catch (error) {
      if (error instanceof RaftError && error.code === "ERR_DIRECTORY_IN_USE") this.#giveUp(error);
      // Any other error comes from the disk or the network. The next check tries again.
    }
    this.#open();
  }

  #giveUp({ message }: RaftError): void {
    this.#isLost = true;
    this.#options.onLost(
      new RaftError(
        "ERR_DIRECTORY_IN_USE",
        `another process took the directory while this one stood still: ${message}`,
      ),
    );
  }
}
