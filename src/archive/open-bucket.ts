import type { Bucket } from "./bucket.ts";
import { FolderBucket } from "./folder-bucket.ts";

/**
 * Opens the files of an archive. It makes no request and creates nothing.
 * @param url a result of `archiveUrl`.
 */
export async function openBucket(url: string): Promise<Bucket> {
  return new FolderBucket(url);
}
