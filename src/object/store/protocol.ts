// The commands and queries of the object store. Commands are arrays that begin with a number, which distinguishes them
// from the calls in a format 1 log.

/**
 * Changes to rows as text: a line for each, with the row's key, a tab and the row's text. A text that begins with
 * {@link REMOVED} removes the row; the rest of it is a hint for other executors. Keys and texts contain no line feeds.
 */
export type Lines = string;

export const REMOVED = "!";

export function lineOf(key: string, text: string): Lines {
  return `${key}\t${text}\n`;
}

export function forEachLine(lines: Lines, visit: (key: string, text: string) => void): void {
  for (let start = 0; start < lines.length; ) {
    const tab = lines.indexOf("\t", start);
    const end = lines.indexOf("\n", tab);
    if (tab < 0 || end < 0) throw new Error(`a malformed row: ${lines.slice(start, start + 40)}`);
    visit(lines.slice(start, tab), lines.slice(tab + 1, end));
    start = end + 1;
  }
}

/** Names one state of an object. It is the id of the commit that produced it, so it is never reused. */
export type Version = string;

/** The version of an object that does not exist. */
export const ABSENT: Version = "";

/** The name of the object of `replicate`. */
export const SINGLETON = "";

/** What a commit expects of one object, and what it changes there. */
export type Write = readonly [object: string, expected: Version, rows: Lines, events: readonly string[]];

/**
 * Applies all writes if every object has the expected version and it is this executor's turn. The result says whether it
 * did. After a conflict the executor gets a turn of `turnMs`.
 */
export type Commit = readonly [op: 0, executor: string, id: Version, turnMs: number, writes: readonly Write[]];

/** Stores a part of an encoded commit that is too large for one command. Parts are numbered from 0. */
export type Stage = readonly [op: 1, executor: string, id: Version, part: number, bytes: Uint8Array];

/** Applies the commit whose parts were staged. The result is that of the commit, or false if parts are missing. */
export type Finish = readonly [op: 2, executor: string, id: Version, parts: number];

/** Releases the executor's turn and its staged parts; with `isAlone`, those of all executors. */
export type Release = readonly [op: 3, executor: string, isAlone: boolean];

export type Command = Commit | Stage | Finish | Release;

export const COMMIT = 0;
export const STAGE = 1;
export const FINISH = 2;
export const RELEASE = 3;

/** An executor that has lost a conflict, and how long the others wait for it, in milliseconds. */
export type Turn = readonly [executor: string, ms: number];

export type Query =
  | { readonly ask: "changes"; readonly object: string; readonly since: Version }
  | { readonly ask: "rows"; readonly object: string; readonly from: string }
  | { readonly ask: "events"; readonly after: number | undefined };

/** The answer to "changes". */
export interface Changes {
  readonly version: Version;
  /** The changes from the requested version to this one; undefined if the replica no longer has them. */
  readonly rows: Lines | undefined;
  /** Whose turn it is, if any executor waits. */
  readonly turn: Turn | undefined;
}

/** The answer to "rows". */
export interface RowPage {
  readonly version: Version;
  readonly rows: Lines;
  /** The key at which the next page begins; undefined after the last one. */
  readonly next: string | undefined;
}

/** The answer to "events". */
export interface EventPage {
  /** The position of the first of them; the others follow. */
  readonly first: number;
  readonly events: readonly string[];
  /** The position of the latest event. */
  readonly last: number;
}
