import type { Json } from "../../../encoding/values/format.ts";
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
  const rowAt = (key: string): Json => {
    if (!parsed.has(key)) throw new Error(`the stored object ${title} lacks the row ${key}`);
    return parsed.get(key);
  };
  const roots = ids.map(([, id]) => rowAt(FIELD_PREFIX + id));
  const { values, shared } = joinValues(roots, parsed.values(), (id) => rowAt(NODE_PREFIX + id));
  const fields = Object.fromEntries(ids.map(([name], at) => [name, values[at]]));
  return { ...declaration, fields, shared: shared.length > 0 ? shared : undefined };
}

/**
 * Inlines the nodes that have one reference, and numbers the others from 1.
 * @param all the values and all nodes, in which the references are counted.
 */
export function joinValues(roots: readonly Json[], all: Iterable<Json>, nodeAt: (id: number) => Json) {
  const uses = new Map<number, number>();
  for (const json of all) mapReferences(json, (id) => uses.set(id, (uses.get(id) ?? 0) + 1));
  /** The 1-based position of each shared node. */
  const places = new Map<number, number>();
  const expand = (json: Json, nesting: number): Json =>
    mapReferences(json, (id) => {
      if (id === INSTANCE_ID) return { $: "ref", of: id };
      if (uses.get(id) === 1 && nesting < MAX_NESTING) return expand(nodeAt(id), nesting + 1);
      if (!places.has(id)) places.set(id, places.size + 1);
      return { $: "ref", of: places.get(id) };
    });
  const values = roots.map((json) => expand(json, 0));
  const shared: Json[] = [];
  // The loop also visits the nodes that it adds.
  for (const id of places.keys()) shared.push(expand(nodeAt(id), 0));
  return { values, shared };
}

/** The rows by key, with pages joined and with the entries of each table inside it. */
export function parseRows(rows: readonly (readonly [key: string, text: string])[]): Map<string, Json> {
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
