/*
 * The keys of the object store, format 2. The name of an object contains no NUL.
 *
 *     format                     1 after a snapshot of that format was imported; 2 from the first command of format 2 on
 *     v/<object>                 its version; listing these lists the objects
 *     r/<object>\0<row>          the text of a row; see state/rows.ts
 *     e/<position>               an event: [object, text]
 *     events                     which events are kept: see `KeptEvents`
 *     turns                      the executors that wait after a conflict, if any do
 *     staged                     the commits that are being staged, if any are
 *     s/<commit>/<part>          a part of one
 */

export const FORMAT = "format";
export const EVENTS = "events";
export const TURNS = "turns";
export const STAGED = "staged";

export function versionKey(object: string): string {
  return `v/${object}`;
}

/** The key prefix of an object's rows. */
export function rowPrefix(object: string): string {
  return `r/${object}\0`;
}

export function eventKey(position: number): string {
  return `e/${position}`;
}

export function partKey(commit: string, part: number): string {
  return `s/${commit}/${part}`;
}
