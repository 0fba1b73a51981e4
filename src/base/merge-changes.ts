import type { SortedKeys } from "./sorted-keys.ts";
import { type KeyRange, keyAfter } from "./sorted-records.ts";

/** Changes that a table does not have yet. */
export interface Changes<Value> {
  /** The changed keys, including the removed ones. */
  keys(): SortedKeys;
  /** The new value of a changed key; undefined if it is removed. @param isStored whether the table has the key. */
  value(key: string, isStored: boolean): Value | undefined;
  /** Whether they may change while they are merged. Each step of the merge then searches the keys again. */
  readonly isLive?: boolean;
}

/**
 * Merges changes into records, lazily. A change hides the record with its key.
 * @param records all that the table has in the range, in the range's direction.
 */
export function* mergeChanges<Value, Stored extends { readonly key: string }>(
  records: Iterator<Stored, void>,
  changes: Changes<Value>,
  { from, to, reverse }: Omit<KeyRange, "limit">,
): Generator<Stored | { readonly key: string; readonly value: Value }> {
  let record: Stored | undefined;
  let changed: string | undefined;
  // Each side advances when the last step has taken its key, and both do at the start.
  for (let key: string | undefined; ;) {
    if (key === record?.key) record = records.next().value ?? undefined;
    if (key === changed || changes.isLive) changed = firstKeyIn(changes.keys(), { from, to, reverse });
    if (record !== undefined && (changed === undefined || (reverse ? record.key > changed : record.key < changed))) {
      key = record.key;
      yield record;
    } else if (changed !== undefined) {
      key = changed;
      const value = changes.value(key, key === record?.key);
      if (value !== undefined) yield { key, value };
    } else return;
    if (reverse) to = key;
    else from = keyAfter(key);
  }
}

/** The first of the keys in a range, in the range's direction. */
export function firstKeyIn(keys: SortedKeys, { from, to, reverse }: Omit<KeyRange, "limit">): string | undefined {
  const key = reverse ? keys.nextLowerKey(to) : keys.getPairOrNextHigher(from)?.[0];
  return key !== undefined && (reverse ? key >= from : key < to) ? key : undefined;
}
