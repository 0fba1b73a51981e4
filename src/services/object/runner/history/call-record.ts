import { LargeState } from "../../state/large-state.ts";
import { WHOLE_KEY } from "../../state/lines.ts";
import type { State } from "../../state/state.ts";
import { changesBetween } from "../../store/history/changes.ts";
import { type EntryKind, TAKE_BACK } from "../../store/history/format.ts";
import { type Effect, ENTRY } from "../../store/protocol.ts";
import { storedFormOf } from "../../store/stored-form.ts";
import type { StoredObject } from "../../store/stored-object.ts";
import { type AffectedRows, affectedRows } from "./affected-rows.ts";
import { obstacleOf } from "./obstacle.ts";

/** What is recorded of an object in a runner's cache. */
export interface Recordable {
  readonly name: string;
  readonly exists: boolean;
  readonly state: State | undefined;
  /** Its committed rows by key, while it has no state. */
  bufferedRows(): ReadonlyMap<string, string>;
}

/** The outermost call. */
export interface Origin {
  readonly object: string;
  readonly method: string;
  readonly by?: string | undefined;
}

/**
 * Compares an object with what it was. `outcome` is the JSON of the items of an `EntryBody` from `changes` on.
 * @returns undefined if it is the same.
 */
type Comparison = () => readonly [kind: EntryKind, outcome: string] | undefined;

const NO_CHANGES = "[]";

/**
 * The entries of one call or migration. It compares each object's rows at the end with those from before its first change,
 * so a nested call that was undone leaves no trace, and an object has one entry however often it was changed.
 */
export class CallRecord {
  readonly #watched = new Map<Recordable, Comparison>();
  /** The objects that the call erases, in order and with repetitions. */
  readonly erased: Recordable[] = [];
  /** Whether the call is a patch that takes an entry back. */
  isTakeBack = false;

  /** Must precede each change to an object whose class is recorded. None of its methods may be running. */
  watch(object: Recordable): void {
    if (!this.#watched.has(object)) this.#watched.set(object, comparisonFor(object));
  }

  /** Makes the next `watch` begin anew, since the object's changes so far belong to its migration. */
  forget(object: Recordable): void {
    this.#watched.delete(object);
  }

  /** Ends the call. @returns the effects that add its entries. They must precede its events. */
  finish({ object: caller, method, by }: Origin): Effect[] {
    const entryOf = ({ name }: Recordable, kind: EntryKind, outcome: string): Effect => {
      const call = JSON.stringify([by ?? null, caller === name ? null : caller, this.isTakeBack ? TAKE_BACK : method]);
      return [ENTRY, name, kind, `${call.slice(0, -1)},${outcome}]`];
    };
    const erased = new Set(this.erased);
    const entries = Array.from(erased, (object) => entryOf(object, "erased", NO_CHANGES));
    for (const [object, compare] of this.#watched) {
      const difference = erased.has(object) ? differenceOf(undefined, object) : compare();
      if (difference !== undefined) entries.push(entryOf(object, ...difference));
    }
    return entries;
  }
}

function comparisonFor(object: Recordable): Comparison {
  const { state } = object;
  const version = state?.version;
  if (state instanceof LargeState) {
    const touchedRows = state.track();
    return () => {
      const touched = touchedRows();
      const before = storedFormOf(state, new Map(Array.from(touched, ([key, [text]]) => [key, text])));
      // It may have been deleted, and created again.
      if (object.state !== state) return differenceOf(before, object, version);
      return changed(before, storedFormOf(state), version, affectedRows(touched, state));
    };
  }
  const text = state?.rowAt(WHOLE_KEY);
  const rows = text === undefined ? object.exists && object.bufferedRows() : new Map([[WHOLE_KEY, text]]);
  return () => {
    const isSame = text === undefined ? object.exists && !object.state : object.state?.rowAt(WHOLE_KEY) === text;
    return isSame ? undefined : differenceOf(rows ? storedFormOf(undefined, rows) : undefined, object, version);
  };
}

function differenceOf(
  before: StoredObject | undefined,
  { state }: Recordable,
  version?: number,
): ReturnType<Comparison> {
  const after = state && storedFormOf(state);
  if (before && after) return changed(before, after, version);
  return before || after ? [after ? "created" : "deleted", changesBetween(before, after)] : undefined;
}

/** @param version undefined if the call has not loaded the object, and so can only have deleted it and created it again. */
function changed(
  before: StoredObject,
  after: StoredObject,
  version: number | undefined,
  affected?: AffectedRows,
): ReturnType<Comparison> {
  const changes = changesBetween(before, after, affected);
  if (changes === NO_CHANGES) return undefined;
  const obstacle = version === undefined ? "existence" : obstacleOf(before, after, JSON.parse(changes), affected);
  return ["changed", `${changes},${version ?? 0}${obstacle === undefined ? "" : `,"${obstacle}"`}`];
}
