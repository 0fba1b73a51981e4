import { fitted } from "../../../base/system/memory-limit.ts";
import type { Version } from "./protocol.ts";

/** How many characters of changes are retained, and the overhead charged for each commit and each change. */
const MAX_LENGTH = fitted(16 << 20);
const OVERHEAD = 512;

interface Commit<Change> {
  readonly version: Version;
  readonly changes: readonly Change[];
  readonly length: number;
}

/**
 * The latest commits, from which an executor catches up with what others have written, and a count or a sum with the
 * changes to an index. It is a cache in a replica's memory: a reader that is further behind starts over.
 */
export class RecentChanges<Change> {
  /** By the version that the commit replaced, oldest first. */
  readonly #commits = new Map<Version, Commit<Change>>();
  readonly #lengthOf: (change: Change) => number;
  #length = 0;

  constructor(lengthOf: (change: Change) => number) {
    this.#lengthOf = lengthOf;
  }

  add(replaced: Version, version: Version, changes: readonly Change[]): void {
    const length = changes.reduce((sum, change) => sum + this.#lengthOf(change) + OVERHEAD, OVERHEAD);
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
    for (let version = from; version !== to;) {
      const commit = this.#commits.get(version);
      if (commit === undefined) return undefined;
      for (const change of commit.changes) changes.push(change);
      version = commit.version;
    }
    return changes;
  }
}
