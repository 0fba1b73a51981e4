import type { Json } from "../../../../encoding/values/format.ts";
import type { HistorySetting } from "../../classes/history-setting.ts";
import type { Gap } from "../events/positions.ts";

// What the store holds of the history of objects; see store/keys.ts. This is a stored format: add, never change.

/** What a call has done to an object. */
export type EntryKind = "created" | "changed" | "deleted" | "erased";

/** Stands for a value that is too large to be recorded. */
export const OMITTED = "omitted";

/** The `method` in the entry of a patch that takes another entry back. */
export const TAKE_BACK = "take-back";

/** A copy of values/copy.ts, in which reference 0 is the object itself. It is null where there was no value. */
export type StoredValue = readonly Json[] | typeof OMITTED | null;

/** A change to a field or, with `key`, to an entry of its Map or Set. The key is an encoded primitive. */
export type StoredChange = readonly [field: string, before: StoredValue, after: StoredValue, key?: Json];

/** Why the inverse of an entry's changes would not restore the object; see methods/patch/reversal.ts. */
export const OBSTACLES = ["sharing", "order", "lock", "existence"] as const;
export type StoredObstacle = (typeof OBSTACLES)[number];

/**
 * What an executor reports of a call. `caller` is the object of the outermost call, or null if that is the entry's own.
 * `version` is that of the object before the call. An entry of the kind "changed" has it if it was checked for an `obstacle`.
 */
export type EntryBody = readonly [
  by: string | null,
  caller: string | null,
  method: string,
  changes: readonly StoredChange[],
  version?: number,
  obstacle?: StoredObstacle,
];

/**
 * An entry. `at` is the executor's wall clock, and `body` an {@link EntryBody} as JSON. The first entry of an object that
 * existed has a `baseline`: all its fields before the call, as the JSON of the changes that would delete them.
 */
export type StoredEntry = readonly [id: string, at: number, kind: EntryKind, body: string, baseline?: string];

/** The record of a class that has or had history, or an erased object. */
export interface ClassLog {
  readonly class: string;
  readonly keepMs: number | null;
  /** The position of its latest entry. */
  readonly last: number;
  /** Every change after this position has an entry, if the class is being recorded. */
  readonly since: number;
  /** Its entries up to this position have expired or were dropped. Their rows are deleted up to `swept`. */
  readonly dropped: number;
  readonly swept: number;
  /** The highest `at` of its entries, and the most by which an entry's `at` is below that of an earlier one. */
  readonly latestAt: number;
  readonly skewMs: number;
}

/**
 * The record that all classes share. Their entries have one sequence of positions, and erasures are numbered from 1.
 *
 * Invariant: `finished` ≤ `scanned` ≤ `erasures`.
 */
export interface Ledger {
  /** The classes that are being recorded. */
  readonly recorded: readonly string[];
  /** The position of the latest entry, and the gaps that restores have left. */
  readonly last: number;
  readonly gaps: readonly Gap[];
  /** How many erasures there were, of how many the events are removed, and of how many also the entries. */
  readonly erasures: number;
  readonly scanned: number;
  readonly finished: number;
  /** The running scan of the events: the last erasure that it covers, and the numbers of the events that remain. */
  readonly scan?: readonly [erasure: number, next: number, last: number];
}

/** Hides an object's entries before `position`, and its events up to the number `event`, until they are removed. */
export type Tombstone = readonly [erasure: number, position: number, event: number];

/** Starts or stops the recording of a class, and gives the store this version, so that every executor learns of it. */
export type SetHistory = readonly [op: 18, id: string, className: string, setting: HistorySetting];
/** Hides all entries of a class, until a sweep removes them. */
export type DropHistory = readonly [op: 19, className: string];
/** Takes a step of removing what is erased, dropped or expired. `now` is a wall clock. The result is a {@link HistoryStatus}. */
export type SweepHistory = readonly [op: 20, now: number];

export const SET_HISTORY = 18;
export const DROP_HISTORY = 19;
export const SWEEP_HISTORY = 20;

/** The answer to the query "history status". */
export interface HistoryStatus extends Ledger {
  readonly logs: readonly ClassLog[];
  /** The time from which a sweep would remove an entry that has expired or was dropped; null if it never would. */
  readonly nextExpiry: number | null;
}

/** Asks for the next {@link HistoryPage} of a class, or of one of its objects. */
export interface HistoryQuery {
  readonly ask: "history";
  readonly class: string;
  readonly id?: string | undefined;
  /** Only entries whose position is above `after`, and at most `upTo`. */
  readonly after?: number | undefined;
  readonly upTo?: number | undefined;
  /** Only entries whose time is at least `from`, and before `to`. */
  readonly from?: number | undefined;
  readonly to?: number | undefined;
  readonly reverse?: boolean | undefined;
}

/** The query for the entries that follow one which `query` has read, in its direction. */
export function continuedAfter<Query extends Omit<HistoryQuery, "ask">>(query: Query, position: number): Query {
  return query.reverse ? { ...query, upTo: position - 1 } : { ...query, after: position };
}

/** Some entries. It may be empty although more follow. */
export interface HistoryPage extends Pick<Ledger, "last" | "gaps" | "erasures">, Pick<ClassLog, "dropped"> {
  readonly entries: readonly (readonly [position: number, entry: StoredEntry])[];
  /** The position of the last entry that was read; undefined if none follows. */
  readonly next: number | undefined;
}
