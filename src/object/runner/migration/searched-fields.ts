import type { Method } from "../../classes/class-definition.ts";

// These patterns also match comments, and miss helpers and base classes. What they match decides what is stored.
const SEARCHED = /(?<=this\.)\w+(?=[\w.]*\.(indexOf|lastIndexOf|includes)\()/g;
const EMPTIED =
  /(?<=this\.)\w+(?=[\w.]+(\.length ?= ?0|\.clear\(\)|\.splice\(0\)| ?= ?(\[\]|new (Map|Set)\b(?!\([^)]))))/g;

/**
 * The fields that `migrate` searches by identity. Their objects are shared from the first run on, even if they change.
 * `refilled` has those in which it empties a collection on purpose, as it does before it refills that from `old`.
 */
export function searchedFields(migrate: Method): { searched: string[]; refilled: string[] } {
  const source = String(migrate);
  const searched: string[] = source.match(SEARCHED) ?? [];
  const emptied: string[] = source.match(EMPTIED) ?? [];
  return { searched, refilled: searched.filter((field) => emptied.includes(field)) };
}
