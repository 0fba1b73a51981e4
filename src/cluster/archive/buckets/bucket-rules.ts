import { RaftError } from "../../../base/errors/errors.ts";

// What the two kinds of bucket have in common.

/** Whether a listed name can be that of an archive's file. Systems and file managers add others to any folder. */
export function isArchiveName(name: string): boolean {
  return /^[a-z\d][a-z\d.-]*$/i.test(name) && !/^(thumbs\.db|desktop\.ini)$/i.test(name);
}

/** The error of a bucket's method. @param action such as `read log/000000000001`. */
export function bucketFailure(url: string, action: string, reason: string, cause?: unknown): RaftError {
  const message = `cannot ${action} in the archive ${url}: ${reason}`;
  return new RaftError("ERR_ARCHIVE_FAILED", message, cause === undefined ? {} : { cause });
}

/** The error of a listing that is out of order. To continue that after its last name would skip files. */
export class UnorderedListing extends RaftError {}

/** The error of a bucket's method whose signal was aborted. */
export function bucketAborted(url: string, signal: AbortSignal): RaftError {
  return new RaftError("ERR_ABORTED", `a request to the archive ${url} was aborted`, { cause: signal.reason });
}
