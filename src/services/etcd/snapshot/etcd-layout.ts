/*
 * What etcd 3.4 to 3.6 keep in their database, as far as a snapshot is read or written here. Numbers are big-endian.
 *
 *     bucket       key                                          value
 *     key          a revision key                               KeyValue; for a deletion only its field `key`
 *     meta         scheduledCompactRev, finishedCompactRev      a revision key
 *     lease        u64 id                                       StoredLease
 *     auth         authEnabled                                  the byte 0 or 1
 *     authUsers    the name                                     StoredUser
 *     authRoles    the name                                     StoredRole
 *
 * A revision key is u64 revision, "_", u64 position among the changes of that revision, and "t" if the change is a deletion.
 * `etcdctl snapshot save` writes the database followed by its SHA-256.
 */

const KEY_BYTES = 17;
const SEPARATOR = 0x5f;
const TOMBSTONE = 0x74;

/** The keys of the last scheduled and the last finished compaction. */
export const SCHEDULED_COMPACTION = "scheduledCompactRev";
export const FINISHED_COMPACTION = "finishedCompactRev";

/**
 * A key that earlier versions of flotilla have put into the bucket `auth`: auth was enabled, although `authEnabled` is 0.
 * etcd ignores and keeps the key, and may be run without auth since. So it counts only while the bucket `members` is empty,
 * as flotilla writes it.
 */
export const AUTH_WAS_ENABLED = "flotillaAuthWasEnabled";

/** A change, as its revision key describes it. */
export interface Change {
  readonly revision: number;
  /** Its position among the changes of the revision, from 0. */
  readonly change: number;
  readonly isDeletion: boolean;
}

/** The revision key of a change. */
export function revisionKey({ revision, change, isDeletion }: Change): Buffer {
  const key = Buffer.alloc(KEY_BYTES + (isDeletion ? 1 : 0), TOMBSTONE);
  key.writeBigUInt64BE(BigInt(revision));
  key[8] = SEPARATOR;
  key.writeBigUInt64BE(BigInt(change), 9);
  return key;
}

/** Parses a revision key. Undefined if it is malformed, or contains a number above 2^53 - 1. */
export function changeOf(key: Buffer): Change | undefined {
  const isDeletion = key[KEY_BYTES] === TOMBSTONE;
  if (key.length !== KEY_BYTES + (isDeletion ? 1 : 0) || key[8] !== SEPARATOR) return undefined;
  const revision = Number(key.readBigUInt64BE());
  const change = Number(key.readBigUInt64BE(9));
  return Number.isSafeInteger(revision) && Number.isSafeInteger(change) ? { revision, change, isDeletion } : undefined;
}
