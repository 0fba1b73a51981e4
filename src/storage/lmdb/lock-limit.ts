import { RaftError } from "../../base/errors/errors.ts";
import { isErrorCode } from "../../base/system/platform.ts";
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
export class LockRefused extends Error {}

/**
 * Calls `attempt` until LMDB grants the locks that it needs. Blocks the thread meanwhile.
 * @throws RaftError `ERR_STORAGE_FAILED` if that takes too long; errors from `attempt`.
 */
export function waitForLocks<T>(attempt: (waitedMs: number) => T): T {
  let refusedAt: number | undefined;
  for (;;) {
    const waitedMs = refusedAt === undefined ? 0 : performance.now() - refusedAt;
    try {
      return attempt(waitedMs);
    } catch (error) {
      if (!(error instanceof LockRefused)) throw error;
    }
    refusedAt ??= performance.now();
    if (waitedMs > MAX_WAIT_MS) {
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
