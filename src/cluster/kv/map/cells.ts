import { isFirstEdition } from "../../../machine/release/edition.ts";
import type { KeyValueEntry } from "./key-value-types.ts";

/**
 * The map's internal form of an entry: an object, or a view of encoded bytes that decodes a field on access. A cell is
 * immutable. It is valid only until the next change to the map, which may reuse its bytes.
 */
export interface Cell extends Omit<KeyValueEntry, "expiresAt"> {
  readonly expiresAt?: number | undefined;
  /** The entry as a plain object. Only for a cell that decodes its fields when they are read. */
  entry?(): KeyValueEntry;
  /** The row of the entry in a snapshot. Only for a cell that already has it as bytes. */
  row?(): Uint8Array;
}

/** When a key expires, in milliseconds since 1970. */
export interface Deadline {
  readonly expiresAt: number;
  readonly key: string;
  /** Its key in the index of deadlines. */
  readonly indexed: string;
}

/** The entries of a key-value map, including those that have expired but are not removed yet; see expiry.ts. */
export interface Cells {
  readonly size: number;
  /** No key is due before this time. It is Infinity only if no key has a deadline. */
  readonly firstDeadline: number;
  /** The keys that were due at this time are absent. 0 if no command has left any behind. */
  readonly expiredAt: number;
  /** All deadlines, in the order of `deadlineKey`. */
  deadlines(): Iterable<Deadline>;
  get(key: string): Cell | undefined;
  /** The entries from the key `from` on, in the order of the keys' UTF-16 units. */
  from(from: string): Iterable<Cell>;
}

/** The entries of a key-value map, for a command that may change them. */
export interface WritableCells {
  /** The highest version that a deleted key has had. A new entry begins above it, so a key's version never repeats. */
  deletedVersion: number;
  get(key: string): Cell | undefined;
  /** Replaces the entry at a key. Undefined removes it. @param isRenewal whether only its deadline changes. */
  set(key: string, cell: Cell | undefined, isRenewal?: boolean): void;
}

/** Removes the entry that has this version. */
export function removeCell(cells: WritableCells, key: string, version: number): void {
  if (!isFirstEdition() && version > cells.deletedVersion) cells.deletedVersion = version;
  cells.set(key, undefined);
}

/** An entry as a plain object, which has `expiresAt` only if it has a deadline. */
export function entryWith(key: string, value: unknown, version: number, expiresAt: number | undefined): KeyValueEntry {
  return expiresAt === undefined ? { key, value, version } : { key, value, version, expiresAt };
}
