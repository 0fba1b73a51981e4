import { tagged } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";

/** The error for an operation on the store in `path` that LMDB's locks have failed to protect. */
export function locksLost(path: string, operation: string): RaftError {
  const message =
    `another process reset the locks of ${path} during ${operation}. The store is intact. ` +
    "This can happen after the app's own process has read lock.mdb, so exclude that from copies and file scanners";
  return tagged(new RaftError("ERR_STORAGE_FAILED", message, { outcome: "unknown" }), "locks-lost");
}
