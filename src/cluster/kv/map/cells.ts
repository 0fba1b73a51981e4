import type { KeyValueEntry } from "./key-value-types.ts";

/**
 * The map's internal form of an entry: an object, or a view of encoded bytes that decodes a field on access. A cell is
 * immutable. It is valid only until the next change to the map, which may reuse its bytes.
 */
export interface Cell extends KeyValueEntry {
  /** The entry as a plain object. Only for a cell that decodes its fields when they are read. */
  entry?(): KeyValueEntry;
  /** The row of the entry in a snapshot. Only for a cell that already has it as bytes. */
  row?(): Uint8Array;
}

/** The entries of a key-value map. */
export interface Cells {
  readonly size: number;
  get(key: string): Cell | undefined;
  /** The entries from the key `from` on, in the order of the keys' UTF-16 units. */
  from(from: string): Iterable<Cell>;
}

/** The entries of a key-value map, for a command that may change them. */
export interface WritableCells {
  /** The highest version that a deleted key has had. A new entry begins above it, so a key's version never repeats. */
  deletedVersion: number;
  get(key: string): Cell | undefined;
  /** Replaces the entry at a key. Undefined removes it. */
  set(key: string, cell: Cell | undefined): void;
}
