import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { openBucket } from "./buckets/open-bucket.ts";
import { ArchiveFiles } from "./files.ts";

/** A long restore must outlast a few seconds without a network. */
const ATTEMPTS = 7;

/** Opens an archive for one task. Afterwards no request of it is in flight. */
export async function withFiles<Result>(
  url: string,
  signal: AbortSignal | undefined,
  use: (files: ArchiveFiles) => Promise<Result>,
  attempts = ATTEMPTS,
): Promise<Result> {
  const bucket = await openBucket(url);
  const ended = new AbortController();
  const end = () => ended.abort();
  try {
    if (signal?.aborted) end();
    whenAborted(signal, end);
    return await use(new ArchiveFiles(bucket, { attempts, signal: ended.signal }));
  } finally {
    forgetAbort(signal, end);
    end();
    bucket.close();
  }
}
