import { firstPassing } from "../../../base/binary-search.ts";

/** A version of a key, without its value, which stays in the store. */
export interface Version {
  /** The versions of a key share one string. */
  key: string;
  readonly create_revision: number;
  readonly mod_revision: number;
  /** Counts the versions since the key was created. 0: this one is the tombstone. */
  readonly version: number;
  readonly lease: bigint;
  /** The size of its encoded message in the store. */
  readonly bytes: number;
  /** Its position among the changes of its revision, from 0. The index sets it. */
  change: number;
  /** The key of its record in the store; "" before it has one. */
  record: string;
  /** Its place in the record. */
  place: number;
}

/** A point in the history: the state just before this change of this revision. */
export interface Position {
  readonly revision: number;
  readonly change: number;
}

/** The position after all changes of a revision. */
export function after(revision: number): Position {
  return { revision: revision + 1, change: 0 };
}

/**
 * The version of a key at a position; undefined if the key did not exist then.
 * @param versions of one key, oldest first.
 */
export function versionAt(versions: readonly Version[], position: Position): Version | undefined {
  const { length } = versions;
  // Most reads are of the current revision.
  const end = isBefore(versions[length - 1] as Version, position)
    ? length
    : firstPassing(0, length, (at) => !isBefore(versions[at] as Version, position));
  const version = end === 0 ? undefined : versions[end - 1];
  return version?.version === 0 ? undefined : version;
}

function isBefore({ mod_revision, change }: Version, position: Position): boolean {
  return mod_revision < position.revision || (mod_revision === position.revision && change < position.change);
}
