import { NODE_PREFIX, parseEntryKey } from "../../state/rows.ts";
import type { State, TouchedRows } from "../../state/state.ts";
import type { Affected } from "../../store/history/changes.ts";

/** It also matches the properties of a plain object that resemble a reference, which only costs a comparison. */
const REFERENCE = /\{"\$":"ref","of":(\d+)\}/g;
const ONLY_REFERENCE = /^\{"\$":"ref","of":(\d+)\}$/;

/**
 * Finds the fields and entries of a large object that a call has changed, in time proportional to the rows that it has
 * touched. A call reaches a nested node only through the rows above it, so those are touched too. The exception is a field
 * that holds a table. Another holder of a shared node is found only if the call has touched it, or it is a field.
 */
export function affectedRows(touched: TouchedRows, state: Pick<State, "rowAt">): Affected {
  /** By the key of a node, the touched rows that refer to it. */
  const holders = new Map<string, string[]>();
  const affected = new Set<string>();
  for (const [key, [before, after]] of touched) {
    if (before !== after) affected.add(key);
    else for (const [, id] of after?.matchAll(REFERENCE) ?? []) append(holders, NODE_PREFIX + id, key);
  }
  const entries = new Map<number, (readonly [string | undefined, string | undefined])[]>();
  // The loop also visits the rows that it adds.
  for (const key of affected) {
    for (const holder of holders.get(key) ?? []) affected.add(holder);
    const [table] = parseEntryKey(key) ?? [];
    const texts = touched.get(key);
    if (table === undefined || texts === undefined) continue;
    affected.add(NODE_PREFIX + table);
    append(entries, table, texts);
  }
  return {
    has: (row) => affected.has(row) || affected.has(NODE_PREFIX + ONLY_REFERENCE.exec(state.rowAt(row) ?? "")?.[1]),
    entriesOf: (table) => entries.get(table) ?? [],
  };
}

function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
