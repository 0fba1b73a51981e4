import type { Method } from "../../classes/class-definition.ts";

// These patterns also match comments, and miss helpers and base classes. What they match decides what is stored.
const TOUCHED = /(?<=this\.)\w+|\w+(?=(\.\w+)+ ?([-+*/]?=(?!=)|\+\+|--))/g;
const SEARCHED = /(?<=this\.)\w+(?=[\w.]*\.(indexOf|lastIndexOf|includes)\()/g;
const EMPTIED =
  /(?<=this\.)\w+(?=[\w.]+(\.length ?= ?0|\.clear\(\)|\.splice\(0\)| ?= ?(\[\]|new (Map|Set)\b(?!\([^)]))))/g;

/** What the source of `migrate` does with the fields. */
export interface FieldUses {
  /** The fields that `migrate` may write to: those that it uses through `this`, or whose properties it assigns. */
  readonly touched: readonly string[];
  /** The fields that it searches by identity. Their objects are shared from the first run on, even if they change. */
  readonly searched: readonly string[];
  /** The searched fields in which `migrate` empties a collection, as it does before refilling it from `old`. */
  readonly refilled: readonly string[];
}

export function fieldUses(migrate: Method): FieldUses {
  const source = String(migrate);
  const touched = source.match(TOUCHED) ?? [];
  const searched: string[] = source.match(SEARCHED) ?? [];
  const emptied: string[] = source.match(EMPTIED) ?? [];
  const refilled = searched.filter((field) => emptied.includes(field));
  return { touched, searched, refilled };
}
