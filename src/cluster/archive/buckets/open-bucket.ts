import { lazyImport } from "../../../storage/files/lazy-import.ts";
import type { Bucket } from "./bucket.ts";
import { FolderBucket } from "./folder-bucket.ts";

/**
 * Opens the files of an archive. It makes no request and creates nothing.
 * @param url a result of `archiveUrl`.
 * @throws RaftError `ERR_ARCHIVE_FAILED` if the archive is in S3, and the client for that is not installed.
 */
export async function openBucket(url: string): Promise<Bucket> {
  if (!url.startsWith("s3://")) return new FolderBucket(url);
  const { S3Bucket } = await lazyImport(() => import("./s3-bucket.ts"));
  return new S3Bucket(url);
}
