import { RaftError } from "../../base/errors.ts";

const PROBLEM = "another process reset the locks";

/** The error for an operation on the store in `path` that LMDB's locks have failed to protect. */
export function locksLost(path: string, operation: string): RaftError {
  const message =
    `${PROBLEM} of ${path} during ${operation}. The store is intact. ` +
    "This can happen after the app's own process has read lock.mdb, so exclude that from copies and file scanners";
  return new RaftError("ERR_STORAGE_FAILED", message, { outcome: "unknown" });
}

/** Whether an error is from {@link locksLost}, or quotes one that is. */
export function isLocksLost(error: Error | undefined): boolean {
  return error?.message.includes(PROBLEM) === true;
}
