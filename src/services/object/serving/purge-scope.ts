/** What a purge of this app covers, and where erased data remains after it. */
export interface PurgeScope {
  /** Where the app stores its data. */
  readonly storage: "directory" | "etcd" | "memory";
  /** Whether an archive keeps the data until its retention has passed. Undefined with `attach`, where only the owner knows. */
  readonly hasArchive: boolean | undefined;
  /** Whether a purge compacts etcd's history; see `etcd.compact`. */
  readonly compactsEtcd: boolean;
  /**
   * When the last result expires that an idempotency key stores now; undefined if none does. `undefined`, `null`, booleans and
   * the counts of bulk actions are not considered. With more than a few thousand keys it is an upper bound.
   */
  readonly resultsUntil: Date | undefined;
}
