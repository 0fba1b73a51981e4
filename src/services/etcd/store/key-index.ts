import { after, type Position, type Version } from "./key-history.ts";
import { type Bounds, KeyTree } from "./key-tree.ts";

export interface Lease {
  readonly ID: bigint;
  readonly TTL: number;
  readonly keys: Set<string>;
}

/** The keys that a request addresses: etcd's `key` and `range_end`. */
export interface KeyRange {
  readonly key: string;
  /** "": only `key`. "\0": all keys from `key` on. Otherwise the exclusive end of the range. */
  readonly range_end: string;
}

/** Greater than any key, since no key contains this character. */
const AFTER_ALL_KEYS = "\uffff";

/** The inclusive start and exclusive end of a range. */
export function boundsOf({ key, range_end }: KeyRange): Bounds {
  if (range_end === "") return [key, `${key}\0`];
  return [key, range_end === "\0" ? AFTER_ALL_KEYS : range_end];
}

export function isWithin(key: string, { key: first, range_end }: KeyRange): boolean {
  if (range_end === "") return key === first;
  return key >= first && (range_end === "\0" || key < range_end);
}

/**
 * An in-memory index of the leases, and of all keys with their versions since the last compaction, so that only values
 * are read from the store. It is rebuilt from the store when the peer starts.
 */
export class KeyIndex {
  /** The revision of the last change. An empty etcd has 1. */
  revision = 1;
  /** The revision of the last compaction: earlier ones are unreadable. -1: there was none. */
  compacted = -1;
  /**
   * No purge has gone beyond this revision, so the store can still serve it and all later ones. Readers that started
   * before a compaction rely on it. It is not replicated, and no command depends on it.
   */
  purged = -1;
  /** The size of all versions in the store, in bytes. */
  bytes = 0;
  /** The number of these versions. */
  versions = 0;
  isAuthEnabled = false;
  /** In grant order. */
  readonly leases = new Map<bigint, Lease>();
  /** How many leases were revoked since the peer built this index. */
  revocations = 0;
  readonly #keys = new KeyTree();
  /** How many changes the last revision has. */
  #changes = 0;

  /** The version of a key at a position; undefined if the key did not exist then. */
  at(key: string, position = after(this.revision)): Version | undefined {
    return this.#keys.at(key, position);
  }

  /** Calls `visit` for the keys of a range at a position, in ascending or descending order, until it returns false. */
  visit(keys: KeyRange, position: Position, isDescending: boolean, visit: (version: Version) => boolean): void {
    if (keys.range_end !== "") {
      this.#keys.visit(boundsOf(keys), position, isDescending, visit);
      return;
    }
    const version = this.at(keys.key, position);
    if (version !== undefined) visit(version);
  }

  /** The versions of the keys of a range at a position, in key order. */
  within(keys: KeyRange, position = after(this.revision)): Version[] {
    const found: Version[] = [];
    this.visit(keys, position, false, (version) => found.push(version) > 0);
    return found;
  }

  /** How many keys a range has at a position. */
  count(keys: KeyRange, position: Position): number {
    if (keys.range_end === "") return this.at(keys.key, position) === undefined ? 0 : 1;
    return this.#keys.count(boundsOf(keys), position);
  }

  /** Adds the newest version of a key. */
  add(version: Version): void {
    const { lease, mod_revision, bytes } = version;
    if (mod_revision !== this.revision) this.#changes = 0;
    version.change = this.#changes++;
    this.revision = mod_revision;
    this.bytes += bytes;
    this.versions++;
    const last = this.#keys.add(version);
    if (last !== undefined && last.lease !== lease) this.leases.get(last.lease)?.keys.delete(version.key);
    if (lease !== 0n) this.leases.get(lease)?.keys.add(version.key);
  }

  /**
   * Whether a version survives a compaction. Later versions do, and so does each key's version as of that revision.
   * Tombstones of the compacted revision survive too, since a watch may start there.
   */
  survives({ key, mod_revision, version }: Version, compacted: number): boolean {
    if (mod_revision > compacted) return true;
    if (version === 0) return mod_revision === compacted;
    return this.at(key, after(compacted))?.mod_revision === mod_revision;
  }

  /** Removes the first versions of a key, which have not survived a compaction. */
  removeFirst(key: string, count: number): void {
    for (const { bytes } of this.#keys.removeFirst(key, count)) {
      this.bytes -= bytes;
      this.versions--;
    }
  }
}

/** What a query may do with the index. */
export interface IndexReader extends Readonly<Omit<KeyIndex, "add" | "removeFirst" | "leases">> {
  readonly leases: ReadonlyMap<bigint, Omit<Lease, "keys"> & { readonly keys: ReadonlySet<string> }>;
}
