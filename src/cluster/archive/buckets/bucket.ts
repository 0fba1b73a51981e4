/**
 * Where an archive's files are: a folder, or a prefix in S3. A file is immutable, and appears whole or not at all. Its name
 * is `<folder>/<file>`, of letters, digits, `.` and `-`.
 *
 * Each method makes one attempt. If that fails or stalls, it throws RaftError `ERR_ARCHIVE_FAILED`, whose message names
 * the file and has no secret. A failed `create` or `delete` may still take effect, also much later. If the signal is
 * aborted, a method throws at once.
 */
export interface Bucket {
  /** Names the archive in messages. */
  readonly url: string;
  /**
   * For how many milliseconds a writer may assume that its last file is still there. It is 0 for a folder, which can be
   * unmounted and costs nothing to read.
   */
  readonly trustMs: number;
  /** Whether `delete` is much faster for many files at once than for each alone. */
  readonly deletesInBulk?: boolean;
  /** Undefined if there is no such file. */
  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Creates a file durably, unless it exists. @returns false if it exists; it is then unchanged. */
  create(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<boolean>;
  /**
   * The names of a folder's files, without the folder, in ascending order.
   * @param after only those greater than this.
   * @param wantsMore called after each page that has a successor. If it returns false, the listing ends there.
   */
  list(folder: string, after?: string, signal?: AbortSignal, wantsMore?: () => boolean): AsyncIterable<string>;
  /** Deletes files, in any order. Missing ones are ignored. */
  delete(names: readonly string[], signal?: AbortSignal): Promise<void>;
  /** The store's clock, in milliseconds since 1970. It may be a little behind. Undefined if the store does not tell. */
  now(signal?: AbortSignal): Promise<number | undefined>;
  /** When a small file was created, on that clock. Undefined if there is no such file, or the store does not tell. */
  createdAt(name: string, signal?: AbortSignal): Promise<number | undefined>;
  /** Closes its connections. */
  close(): void;
}
