import { reportProgress } from "../../../machine/clock/command-clock.ts";
import type { StateReader } from "../../../machine/state-machine.ts";
import { KeyIndex } from "./key-index.ts";
import { ordered, recordsFrom } from "./versions.ts";

/* The records in a peer's store other than key versions: the leases, the last compaction, and the users and roles. */

/** The prefix of the leases' keys. Their values are their TTLs. */
export const LEASE = "l";
/** The key of the last compaction. */
export const COMPACTION = "c";

/** The prefixes of the keys of users and of roles. */
export const USER = "u";
export const ROLE = "o";
/** The key of the flag that auth is enabled. */
export const AUTH_ENABLED = "a";
/** The key of the auth revision, which counts the changes of users and roles from 1. */
export const AUTH_REVISION = "ar";

/** The last compaction, and the progress of its purge. */
export interface Compaction {
  readonly revision: number;
  /** The record at which the purge resumes, "" for the first; undefined if it is complete. */
  readonly from: string | undefined;
}

export function leaseKey(ID: bigint): string {
  return LEASE + ordered(ID);
}

/** Builds the index from a store. */
export function readIndex(state: StateReader): KeyIndex {
  const index = new KeyIndex();
  for (const [key, TTL] of state.entries({ prefix: LEASE })) {
    const ID = BigInt(`0x${key.slice(LEASE.length + 1)}`);
    index.leases.set(ID, { ID, TTL: TTL as number, keys: new Set() });
  }
  index.isAuthEnabled = state.get(AUTH_ENABLED) === true;
  for (const [, versions] of recordsFrom(state, "")) {
    for (const [version] of versions) index.add(version);
    reportProgress();
  }
  const compaction = state.get(COMPACTION) as Compaction | undefined;
  if (compaction === undefined) return index;
  index.compacted = compaction.revision;
  index.purged = compaction.revision;
  // The last change may have been a deletion that has since been purged.
  index.revision = Math.max(index.revision, compaction.revision);
  return index;
}
