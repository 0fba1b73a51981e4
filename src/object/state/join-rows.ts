import type { Json } from "../values/format.ts";
import { isRecord, mapReferences } from "../values/references.ts";
import { Pages } from "./pages.ts";
import { FIELD_PREFIX, INSTANCE_ID, NODE_PREFIX, parseEntryKey, ROOT_KEY, type Shape } from "./rows.ts";
import type { Whole } from "./whole.ts";

/** The maximum nesting of inlined rows. A long chain of them would overflow the stack. */
const MAX_NESTING = 3;

/**
 * Joins the rows of a large object. It runs none of the user's code.
 * @param rows all its keys and texts, in the order of the keys.
 * @param title names the object in errors.
 */
export function joinRows(rows: readonly (readonly [key: string, text: string])[], title: string): Whole {
  const parsed = parseRows(rows);
  const { fields: ids, ...declaration } = parsed.get(ROOT_KEY) as Shape;
  parsed.delete(ROOT_KEY);
  const uses = new Map<number, number>();
  for (const json of parsed.values()) mapReferences(json, (id) => uses.set(id, (uses.get(id) ?? 0) + 1));
  /** The 1-based position of each shared node. */
  const places = new Map<number, number>();
  const expand = (key: string, nesting: number): Json => {
    if (!parsed.has(key)) throw new Error(`the stored object ${title} lacks the row ${key}`);
    return mapReferences(parsed.get(key), (id) => {
      if (id === INSTANCE_ID) return { $: "ref", of: id };
      if (uses.get(id) === 1 && nesting < MAX_NESTING) return expand(NODE_PREFIX + id, nesting + 1);
      if (!places.has(id)) places.set(id, places.size + 1);
      return { $: "ref", of: places.get(id) };
    });
  };
  const fields = Object.fromEntries(ids.map(([name, id]) => [name, expand(FIELD_PREFIX + id, 0)]));
  const shared: Json[] = [];
  // The loop also visits the nodes that it adds.
  for (const id of places.keys()) shared.push(expand(NODE_PREFIX + id, 0));
  return { ...declaration, fields, shared: shared.length > 0 ? shared : undefined };
}

/** The rows by key, with pages joined and with the entries of each table inside it. */
function parseRows(rows: readonly (readonly [key: string, text: string])[]): Map<string, Json> {
  const parsed = new Map<string, Json>();
  const tables = new Map<string, Json[][]>();
  const whole = new Pages().read((visit) => {
    for (const [key, text] of rows) visit(key, text);
  });
  // Entries sort before all other rows.
  whole((key, text) => {
    const json: Json = JSON.parse(text);
    const ids = parseEntryKey(key);
    if (ids !== undefined) {
      const table = NODE_PREFIX + ids[0];
      if (!tables.has(table)) tables.set(table, []);
      tables.get(table)?.push(json as Json[]);
    } else if (isRecord(json) && json.$ === "table") {
      const entries = tables.get(key) ?? [];
      parsed.set(key, { $: json.of, of: json.of === "Map" ? entries : entries.map(([item]) => item) });
    } else parsed.set(key, json);
  });
  return parsed;
}
