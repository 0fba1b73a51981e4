import type { Change, Version } from "./protocol.ts";

/** How many characters of changes are retained, and the overhead charged for each commit and each change. */
const MAX_LENGTH = 16 << 20;
const OVERHEAD = 512;

interface Commit {
  readonly version: Version;
  readonly changes: readonly Change[];
  readonly length: number;
}

/**
 * The latest commits, from which an executor catches up with what others have written. It is a cache in a replica's
 * memory: an executor that is further behind loads its objects again.
 */
export class RecentChanges {
  /** By the version that the commit replaced, oldest first. */
  readonly #commits = new Map<Version, Commit>();
  #length = 0;

  add(replaced: Version, version: Version, changes: readonly Change[]): void {
    const length = changes.reduce((sum, [, , rows = ""]) => sum + rows.length + OVERHEAD, OVERHEAD);
    this.#commits.set(replaced, { version, changes, length });
    this.#length += length;
    if (this.#length <= MAX_LENGTH) return;
    // A quarter at a time: finding the first entry of a Map gets slower with each one that was deleted before it.
    for (const [key, commit] of this.#commits) {
      this.#commits.delete(key);
      this.#length -= commit.length;
      if (this.#length <= 0.75 * MAX_LENGTH) return;
    }
  }

  /** The changes that lead from one version to another; undefined if some of them are not kept. */
  between(from: Version, to: Version): Change[] | undefined {
    const changes: Change[] = [];
    for (let version = from; version !== to; ) {
      const commit = this.#commits.get(version);
      if (commit === undefined) return undefined;
      for (const change of commit.changes) changes.push(change);
      version = commit.version;
    }
    return changes;
  }
}
