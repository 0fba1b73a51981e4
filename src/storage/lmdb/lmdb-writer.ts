import type { RaftError } from "../../base/errors/errors.ts";
import { HeldFiles } from "../files/held-files.ts";
import { locksLost } from "../files/lost-locks.ts";
import type { Gate } from "../gate.ts";
import { CommitLock } from "./commit-lock.ts";
import { Environment, type LmdbOptions, type Root } from "./environment.ts";
import { dataFile, lockFile } from "./lmdb-file.ts";
import { openTables, type Tables } from "./lmdb-tables.ts";
import type { Lmdb } from "./load-lmdb.ts";
import { waitForLocks, withReaderLock } from "./lock-limit.ts";

/** On macOS, a destroyed lock is refused just like one too many. Refusals that last this long lead to a reopening. */
const REOPEN_AFTER_MS = 200;
/** The same while a version is pinned, since reopening loses the pin. */
const REOPEN_PINNED_AFTER_MS = 2_000;
/**
 * How many slots of the table of readers a pin leaves free before its own. After a reset, other processes take the first
 * slots, and ending a transaction clears its slot, whoever has it by then.
 */
const SPARED_SLOTS = 16;
const MDB_RDONLY = 0x20000;

/** A read transaction that keeps LMDB from reusing the pages of one version. */
export interface Pin {
  readonly version: number;
  /** Call it after reading, before the result is used. @throws RaftError `ERR_STORAGE_FAILED` if the pin was lost. */
  check(): void;
  release(): void;
}

/** An environment, with everything that ends when it is closed. */
interface Opened {
  readonly environment: Environment;
  readonly pins: Set<Pin>;
  /** The transactions that occupy the spared slots while a pin is being taken. */
  readonly placeholders: { abort(): void }[];
  tables?: Tables;
}

/**
 * The native calls of a store's writer. It reopens the environment if another process has destroyed the mutexes (see
 * environment.ts), and takes them only under the commit lock, so that no opener resets one that is held.
 */
export class LmdbWriter {
  readonly #lmdb: Lmdb;
  readonly #options: LmdbOptions;
  readonly #gate: Gate;
  readonly #commitLock: CommitLock;
  /** A reopening must find the same files. */
  readonly #files = new HeldFiles();
  #opened: Opened | undefined;
  #failure: RaftError | undefined;

  /** Opens the environment, or creates it in an existing folder. */
  constructor(lmdb: Lmdb, options: LmdbOptions, gate: Gate) {
    this.#lmdb = lmdb;
    this.#options = options;
    this.#gate = gate;
    this.#commitLock = new CommitLock(options.path);
    try {
      this.#locked(({ environment }) => environment.root);
      for (const file of [dataFile, lockFile]) this.#files.opened(file(options.path));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Runs `action` in a write transaction. Missing tables are created first. */
  transact<T>(action: (tables: Tables, transaction: number) => T): T {
    return this.#locked((opened) => {
      const { root } = opened.environment;
      removeDeadReaders(root);
      opened.tables ??= root.transactionSync(() => openTables(root));
      const { tables } = opened;
      return root.transactionSync(() => action(tables, root.getWriteTxnId()));
    });
  }

  /** Pins the latest version, whose number is `version`. */
  pin(version: number): Pin {
    return this.#locked(({ environment, pins, placeholders }) => {
      const { root } = environment;
      const transaction = withReaderLock(() => {
        const { Txn } = this.#lmdb.nativeAddon;
        while (placeholders.length < SPARED_SLOTS) placeholders.push(new Txn(Reflect.get(root, "env"), MDB_RDONLY));
        return root.useReadTransaction();
      });
      for (const placeholder of placeholders.splice(0)) placeholder.abort();
      // lmdb would otherwise do this from a timer, outside the gate.
      root.resetReadTxn();
      const pin: Pin = {
        version,
        check: () => {
          if (!pins.has(pin)) throw locksLost(this.#options.path, "a read");
          this.#gate.run(() => environment.checkPinned(version));
        },
        release: () => {
          if (pins.delete(pin)) this.#gate.run(() => transaction.done());
        },
      };
      pins.add(pin);
      return pin;
    });
  }

  /** Whether any process has a read transaction, apart from the pins. */
  hasReaders(): boolean {
    return this.#locked(({ environment, pins }) => {
      removeDeadReaders(environment.root);
      // The pins of one version share a transaction, so each version accounts for one reader at most.
      const pinned = new Set(Array.from(pins, ({ version }) => version));
      return environment.readers().some(({ isOwn, version }) => !(isOwn && pinned.delete(version)));
    });
  }

  close(): void {
    try {
      this.#gate.run(() => this.#closeEnvironment());
    } finally {
      this.#commitLock.close();
    }
  }

  /** Makes a call that takes LMDB's mutexes. It is repeated while one of them is refused. */
  #locked<T>(call: (opened: Opened) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    let reopenedAtMs = 0;
    const attempt = (waitedMs: number) => {
      const limitMs = this.#opened?.pins.size ? REOPEN_PINNED_AFTER_MS : REOPEN_AFTER_MS;
      if (this.#opened?.environment.isDestroyed() || waitedMs - reopenedAtMs > limitMs) {
        this.#closeEnvironment();
        reopenedAtMs = waitedMs;
      }
      this.#opened ??= this.#open();
      const result = call(this.#opened);
      if (!this.#opened.environment.isDestroyed()) return result;
      // Earlier versions close a store without the commit lock. A mutex that is destroyed while it is held stays in
      // glibc's list of this thread's robust mutexes, which would point to unmapped memory after a reopening.
      this.#failure = locksLost(this.#options.path, "a transaction");
      throw this.#failure;
    };
    return waitForLocks((waitedMs) => this.#gate.run(() => this.#commitLock.run(() => attempt(waitedMs))));
  }

  #open(): Opened {
    this.#files.check();
    return { environment: Environment.open(this.#lmdb, this.#options), pins: new Set(), placeholders: [] };
  }

  #closeEnvironment(): void {
    this.#opened?.pins.clear();
    this.#opened?.environment.close();
    this.#opened = undefined;
  }
}

/** A reader that was killed stays in LMDB's table, and would keep all pages that were freed since from being reused. */
function removeDeadReaders(root: Root): void {
  withReaderLock(() => root.readerCheck());
}
