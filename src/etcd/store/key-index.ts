import { SortedKeys } from "../../raft/sorted-keys.ts";

/** A version of a key, without its value: that is in its record in the store. */
export interface Version {
  readonly key: string;
  readonly create_revision: number;
  readonly mod_revision: number;
  /** Counts the versions since the key was created. 0: this one is the deletion. */
  readonly version: number;
  readonly lease: bigint;
  /** The size of its message in the store. */
  readonly bytes: number;
  /** The key of its record in the store; "" before it has one. */
  record: string;
  /** Its place in the record. */
  place: number;
}

export interface Lease {
  readonly ID: bigint;
  readonly TTL: number;
  readonly keys: Set<string>;
}

/** Which keys a request means: etcd's `key` and `range_end`. */
export interface KeyRange {
  readonly key: string;
  /** "": only `key`. "\0": all from `key` on. Else those before it. */
  readonly range_end: string;
}

/** Greater than any key: none has such a character. */
const BEHIND_ALL_KEYS = "\uffff";

/** The first key of a range, and the first behind it. */
export function boundsOf({ key, range_end }: KeyRange): readonly [first: string, end: string] {
  if (range_end === "") return [key, `${key}\0`];
  return [key, range_end === "\0" ? BEHIND_ALL_KEYS : range_end];
}

export function isWithin(key: string, { key: first, range_end }: KeyRange): boolean {
  if (range_end === "") return key === first;
  return key >= first && (range_end === "\0" || key < range_end);
}

/**
 * An index in memory of all keys with their versions since the last compaction, and of the leases, so that only values are read from the store.
 * It is built from the records in the store when the peer starts.
 */
export class KeyIndex {
  /** The revision of the last change. An empty etcd has 1. */
  revision = 1;
  /** The revision of the last compaction: earlier ones are unreadable. -1: there was none. */
  compacted = -1;
  /** The size of all versions in the store, in bytes. */
  bytes = 0;
  /** Whether auth is enabled, so that only users may do anything. */
  isAuthEnabled = false;
  /** In the order in which they were granted. */
  readonly leases = new Map<bigint, Lease>();
  /** How many leases were revoked since the peer has built this index. */
  revocations = 0;
  /** The versions of each key since the last compaction, the oldest first. */
  readonly #versions = new Map<string, Version[]>();
  /** The keys of `#versions`. */
  readonly #keys = new SortedKeys();

  /** The version of a key at a revision; undefined when there was no such key. */
  at(key: string, revision = this.revision): Version | undefined {
    const versions = this.#versions.get(key);
    return versions && versionAt(versions, revision);
  }

  /** The versions of the keys of a range at a revision, in the order of the keys. */
  within(keys: KeyRange, revision = this.revision): Version[] {
    if (keys.range_end === "") {
      const version = this.at(keys.key, revision);
      return version === undefined ? [] : [version];
    }
    const found: Version[] = [];
    const [first, end] = boundsOf(keys);
    this.#keys.visit(first, (key) => {
      if (key >= end) return false;
      const version = this.at(key, revision);
      if (version !== undefined) found.push(version);
      return true;
    });
    return found;
  }

  /** Adds the newest version of a key. */
  add(version: Version): void {
    const { key, lease, mod_revision, bytes } = version;
    this.revision = mod_revision;
    this.bytes += bytes;
    const versions = this.#versions.get(key);
    const last = versions?.at(-1);
    if (last !== undefined && last.lease !== lease) this.leases.get(last.lease)?.keys.delete(key);
    if (lease !== 0n) this.leases.get(lease)?.keys.add(key);
    if (versions !== undefined) {
      versions.push(version);
      return;
    }
    this.#versions.set(key, [version]);
    this.#keys.add(key);
  }

  /**
   * Whether a version can still be read: those since the last compaction, and of each key the one that was in force then. Of deletions only
   * those since then, for a watch may begin with the compacted revision itself.
   */
  isReadable({ key, mod_revision, version }: Pick<Version, "key" | "mod_revision" | "version">): boolean {
    if (mod_revision > this.compacted) return true;
    if (version === 0) return mod_revision === this.compacted;
    return this.at(key, this.compacted)?.mod_revision === mod_revision;
  }

  /** Removes the first versions of a key, which cannot be read any more. */
  removeFirst(key: string, count: number): void {
    const versions = this.#versions.get(key) ?? [];
    for (const { bytes } of versions.splice(0, count)) this.bytes -= bytes;
    if (versions.length > 0) return;
    this.#versions.delete(key);
    this.#keys.delete(key);
  }
}

/** @param versions of one key. */
function versionAt(versions: readonly Version[], revision: number): Version | undefined {
  let at = versions.length - 1;
  while (at >= 0 && (versions[at] as Version).mod_revision > revision) at--;
  const version = versions[at];
  return version?.version === 0 ? undefined : version;
}
