import type { Json } from "../../../encoding/values/format.ts";
import { mapReferences } from "../values/references.ts";
import { parseRows } from "./join-rows.ts";
import { FIELD_PREFIX, INSTANCE_ID, NODE_PREFIX } from "./rows.ts";

/**
 * Whether an object has nodes that no field leads to; see `Graph.touchUnreachable`. It runs none of the user's code.
 * @param rows all its keys and texts, in the order of the keys. If they are of several versions, it may err towards true.
 */
export function hasUnreachableRows(rows: readonly (readonly [key: string, text: string])[]): boolean {
  const keysWith = (prefix: string) => rows.map(([key]) => key).filter((key) => key.startsWith(prefix));
  const nodes = keysWith(NODE_PREFIX);
  if (nodes.length === 0) return false;
  const reached = new Set(keysWith(FIELD_PREFIX));
  const reach = (id: number): Json => id !== INSTANCE_ID && reached.add(NODE_PREFIX + id);
  try {
    const parsed = parseRows(rows);
    // The loop also visits the keys that it adds. Most objects end it with their fields, before any table is searched.
    const total = reached.size + nodes.length;
    for (const key of reached) if (reached.size < total) mapReferences(parsed.get(key), reach);
  } catch {
    // The pages of a long row are of different versions.
    return true;
  }
  return nodes.some((key) => !reached.has(key));
}
