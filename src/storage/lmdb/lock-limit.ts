import type { open, RootDatabase, RootDatabaseOptionsWithPath } from "lmdb";
import { RaftError } from "../../base/errors.ts";
import { isErrorCode } from "../../base/platform.ts";
import { performance } from "../../timers.ts";
import { pause } from "./commit-lock.ts";

/*
 * On macOS, LMDB's locks are System V semaphores, of which a process can hold ten at a time (kern.sysv.semume). Each
 * write transaction holds one, and so does, briefly, a change of the list of readers. An eleventh is refused instead of
 * awaited. The holders may be any threads of the process, including the app's own, so a refused call is retried.
 */

/** How long to wait for a lock. On a very busy disk, the commits that hold the others can take seconds. */
const MAX_WAIT_MS = 30_000;
/** What LMDB makes of EINVAL from a lock on macOS. */
const LOCK_FAILURE = -30775;

/** A call did not get its lock, and has changed nothing. */
class LockRefused extends Error {}

/**
 * Calls `attempt` until LMDB grants the locks that it needs. Blocks the thread meanwhile.
 * @throws RaftError `ERR_STORAGE_FAILED` if that takes too long; errors from `attempt`.
 */
export function waitForLocks<T>(attempt: () => T): T {
  let deadline: number | undefined;
  for (;;) {
    try {
      return attempt();
    } catch (error) {
      if (!(error instanceof LockRefused)) throw error;
    }
    deadline ??= performance.now() + MAX_WAIT_MS;
    if (performance.now() > deadline) {
      throw new RaftError(
        "ERR_STORAGE_FAILED",
        `LMDB has been unable to begin a transaction for ${MAX_WAIT_MS} ms. On macOS, let a process hold more of its ` +
          "locks: sudo sysctl kern.sysv.semume=200",
      );
    }
    pause();
  }
}

/** Makes a call that may lock the list of readers. Use it inside {@link waitForLocks}. */
export function withReaderLock<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    throw code === LOCK_FAILURE || isErrorCode(code, ["EINVAL"]) ? new LockRefused() : error;
  }
}

export type Root = RootDatabase<Uint8Array, string | number>;
type RootClass = new (name: null, options: object) => Root;

/**
 * Opens an environment for writing. lmdb ignores a write transaction that fails to begin, and runs its callback without
 * one, so the root database is of a subclass that checks for that.
 * @returns a function that opens the root database. Like each of its transactions, it needs {@link waitForLocks}.
 */
export function openForWriting(openLmdb: typeof open, options: RootDatabaseOptionsWithPath): () => Root {
  // This is lmdb's `openAsClass`, whose declared result cannot be extended.
  const Base = openLmdb({ ...options, asClass: true } as RootDatabaseOptionsWithPath) as unknown as RootClass;
  class Checked extends Base {
    override transactionSync<T>(action: () => T, flags?: number): T {
      return super.transactionSync(() => {
        if (this.getWriteTxnId() === 0) throw new LockRefused();
        return action();
      }, flags);
    }
  }
  return () => new Checked(null, { ...options, isRoot: true });
}
