import type { Lines, Version } from "./protocol.ts";

/** How many characters of changes are retained, and the overhead charged per commit. */
const MAX_LENGTH = 16 << 20;
const OVERHEAD = 256;

/**
 * The latest commits, from which an executor catches up with what others have written. It is a cache in a replica's
 * memory: an executor that is further behind loads the whole object again.
 */
export class RecentChanges {
  /** By object and the version that the commit replaced, oldest first. */
  readonly #commits = new Map<string, { readonly version: Version; readonly rows: Lines }>();
  #length = 0;

  add(object: string, replaced: Version, version: Version, rows: Lines): void {
    this.#commits.set(keyOf(object, replaced), { version, rows });
    this.#length += rows.length + OVERHEAD;
    if (this.#length <= MAX_LENGTH) return;
    // A quarter at a time: finding the first entry of a Map gets slower with each one that was deleted before it.
    for (const [key, commit] of this.#commits) {
      this.#commits.delete(key);
      this.#length -= commit.rows.length + OVERHEAD;
      if (this.#length <= 0.75 * MAX_LENGTH) return;
    }
  }

  /** The changes that lead from one version to another; undefined if some of them are not kept. */
  between(object: string, from: Version, to: Version): Lines | undefined {
    let rows = "";
    for (let version = from; version !== to; ) {
      const commit = this.#commits.get(keyOf(object, version));
      if (commit === undefined) return undefined;
      rows += commit.rows;
      version = commit.version;
    }
    return rows;
  }
}

function keyOf(object: string, version: Version): string {
  return `${version} ${object}`;
}
