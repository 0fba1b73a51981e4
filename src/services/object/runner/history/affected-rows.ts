import { append } from "../../../../base/group.ts";
import type { Json } from "../../../../encoding/values/format.ts";
import type { LargeState } from "../../state/large-state.ts";
import { NODE_PREFIX, parseEntryKey, ROOT_KEY, type Shape } from "../../state/rows.ts";
import type { TouchedRows } from "../../state/state.ts";
import type { Affected } from "../../store/history/changes.ts";
import { mapReferences } from "../../values/references.ts";

/** An entry of a Map or a Set, after the key of its row, which is empty if it has none. */
export type Entry = readonly [row: string, entry: readonly Json[]];

/** What a call has done to the rows of a large object. */
export interface AffectedRows extends Affected {
  /** The affected entries of a table before and after, in their order. */
  rowsOf(table: number): readonly [before: readonly Entry[], after: readonly Entry[]];
  /** The names of the fields before and after. Both are empty if they are the same. */
  fieldNames(): readonly [before: readonly string[], after: readonly string[]];
  /** Whether a node exists both before and after. */
  outlives(node: number): boolean;
  /** The number of references to a node before the call. */
  referencesBefore(node: number): number;
}

/** It also matches the properties of a plain object that resemble a reference, which only costs a comparison. */
const REFERENCE = /\{"\$":"ref","of":(\d+)\}/g;
const ONLY_REFERENCE = /^\{"\$":"ref","of":(\d+)\}$/;

/**
 * Finds the fields and entries of a large object that a call has changed, in time proportional to the rows that it has
 * touched. A call reaches a nested node only through the rows above it, so those are touched too. The exception is a field
 * that holds a table. Another holder of a shared node is found only if the call has touched it, or it is a field.
 */
export function affectedRows(touched: TouchedRows, state: Pick<LargeState, "rowAt" | "referencesTo">): AffectedRows {
  /** By the key of a node, the touched rows that refer to it. */
  const holders = new Map<string, string[]>();
  const affected = new Set<string>();
  for (const [key, [before, after]] of touched) {
    if (before !== after) affected.add(key);
    else for (const [, id] of after?.matchAll(REFERENCE) ?? []) append(holders, NODE_PREFIX + id, key);
  }
  const entries = new Map<number, string[]>();
  // The loop also visits the rows that it adds.
  for (const key of affected) {
    for (const holder of holders.get(key) ?? []) affected.add(holder);
    const [table] = parseEntryKey(key) ?? [];
    if (table === undefined || !touched.has(key)) continue;
    affected.add(NODE_PREFIX + table);
    append(entries, table, key);
  }
  const textsOf = (key: string) => touched.get(key) ?? ([undefined, undefined] as const);
  let added: Map<number, number> | undefined;
  return {
    has: (row) => affected.has(row) || affected.has(NODE_PREFIX + ONLY_REFERENCE.exec(state.rowAt(row) ?? "")?.[1]),
    entriesOf: (table) => entries.get(table)?.map(textsOf) ?? [],
    rowsOf(table) {
      const keys = entries.get(table)?.toSorted() ?? [];
      const sideOf = (side: 0 | 1) =>
        keys.flatMap((key): Entry[] => {
          const text = textsOf(key)[side];
          return text === undefined ? [] : [[key, JSON.parse(text)]];
        });
      return [sideOf(0), sideOf(1)];
    },
    fieldNames: () => [namesIn(textsOf(ROOT_KEY)[0]), namesIn(textsOf(ROOT_KEY)[1])],
    outlives: (node) => touched.get(NODE_PREFIX + node)?.includes(undefined) !== true,
    referencesBefore(node) {
      added ??= addedReferences(touched);
      return state.referencesTo(node) - (added.get(node) ?? 0);
    },
  };
}

function namesIn(root: string | undefined): string[] {
  return root === undefined ? [] : (JSON.parse(root) as Shape).fields.map(([name]) => name);
}

/** By node, how many more references it has than before. */
function addedReferences(touched: TouchedRows): Map<number, number> {
  const added = new Map<number, number>();
  const count = (text: string | undefined, step: number) =>
    text?.includes('"$":"ref"') && mapReferences(JSON.parse(text), (id) => added.set(id, (added.get(id) ?? 0) + step));
  for (const [before, after] of touched.values()) {
    if (before === after) continue;
    count(before, -1);
    count(after, 1);
  }
  return added;
}
