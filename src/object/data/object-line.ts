import { ObjectState } from "../state/object-state.ts";
import { Pages } from "../state/pages.ts";
import { FIELD_PREFIX, INSTANCE_ID, NODE_PREFIX, parseEntryKey, ROOT_KEY, type Shape } from "../state/rows.ts";
import { classIn, idIn, type Lines } from "../store/protocol.ts";
import { Decoder } from "../values/decoder.ts";
import type { Json } from "../values/format.ts";
import type { Address, ObjectLine } from "./lines.ts";
import { isRecord, mapReferences } from "./references.ts";
import { STAND_INS } from "./stand-ins.ts";

// Converts between the rows of an object and its line, which does not show how the fields are divided into rows.

/** How many rows are written inside each other. A long chain of them would overflow the stack. */
const MAX_NESTING = 3;

export function addressOf(object: string): Address {
  return { class: classIn(object), id: idIn(object) };
}

/** The line of an object. @param rows all its keys and texts, in the order of the keys. */
export function lineOfRows(object: string, rows: readonly (readonly [key: string, text: string])[]): ObjectLine {
  const parsed = parseRows(rows);
  const { version, fields: ids, declared } = parsed.get(ROOT_KEY) as Shape;
  parsed.delete(ROOT_KEY);
  const uses = new Map<number, number>();
  for (const json of parsed.values()) mapReferences(json, (id) => uses.set(id, (uses.get(id) ?? 0) + 1));
  /** The place of each shared node, from 1 on. */
  const places = new Map<number, number>();
  const expand = (key: string, nesting: number): Json => {
    if (!parsed.has(key)) throw new Error(`the stored object ${object} lacks the row ${key}`);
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
  return { type: "object", ...addressOf(object), version, fields, ...(shared.length > 0 && { shared }), declared };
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

/**
 * The rows of a checked line, which is used up. They are encoded as a call would encode them: a method in `reads` takes
 * any other text for a change. Their size has no limit, since they may be longer than the rows that were exported.
 * @throws TypeError if a value cannot be stored.
 */
export function rowsOfLine({ version, fields, declared, shared = [] }: ObjectLine): Lines {
  const state = new ObjectState({}, STAND_INS, Number.POSITIVE_INFINITY);
  const { instance } = state.root;
  const decoder = new Decoder(STAND_INS, (id): object => (id === INSTANCE_ID ? instance : (nodes[id - 1] as object)));
  const nodes = shared.map((json) => decoder.allocate(json));
  for (const [at, node] of nodes.entries()) decoder.fill(node, shared[at]);
  state.transact(() => {
    for (const [field, json] of Object.entries(fields)) {
      const value = decoder.decode(json);
      Object.defineProperty(instance, field, { value, writable: true, enumerable: true, configurable: true });
    }
    state.declare(version, declared);
  }, false);
  const rows = state.seal();
  state.close();
  return rows;
}
