import { isObject } from "../../../../base/is-object.ts";
import type { Json } from "../../../../encoding/values/format.ts";
import { joinValues } from "../../state/join-rows.ts";
import { INSTANCE_ID } from "../../state/rows.ts";
import { exactText } from "../../values/canonical.ts";
import { isRecord, mapReferences } from "../../values/references.ts";
import type { StoredObject } from "../stored-object.ts";
import { OMITTED } from "./format.ts";

// Copies of stored values, made without the user's code. Replicas make baselines with this code, so its results must never change.

/** A larger value is omitted, in bytes. */
const MAX_VALUE_BYTES = 64 << 10;
/** A value whose tables have more characters in their rows is certain to be omitted. */
export const MAX_TABLE_LENGTH = 2 * MAX_VALUE_BYTES;

/** Copies that differ in their length can be equal only if they have one of these. */
const NOT_COPIED = /"\$":"ref"|"lock":|"encoded":/;

/** A value as it is stored, and the text of values/copy.ts for it. That is undefined if its tables were too long to read. */
export interface Copy {
  readonly json: Json;
  readonly text: string | undefined;
}

/** @param maxLength how many characters of tables it may read. */
export function copyOf(object: StoredObject, json: Json, maxLength: number): Copy {
  const text = JSON.stringify([json]);
  if (!text.includes('"$":"ref"')) return { json, text };
  const nodes = new Map<number, Json>();
  const follow = (value: Json) => mapReferences(value, (id) => id === INSTANCE_ID || nodes.set(id, nodes.get(id)));
  let length = 0;
  follow(json);
  // The loop also visits the nodes that it adds.
  for (const id of nodes.keys()) {
    let node = object.node(id);
    if (isRecord(node) && node.$ === "table") {
      const rows: (readonly [key: string, text: string])[] = [];
      for (const row of object.entriesOf(id)) {
        rows.push(row);
        length += row[1].length;
        if (length > maxLength) return { json, text: undefined };
      }
      const entries = rows.sort(([one], [other]) => (one < other ? -1 : 1)).map(([, row]): Json[] => JSON.parse(row));
      node = { $: node.of, of: node.of === "Map" ? entries : entries.map(([item]) => item) };
    }
    nodes.set(id, node);
    follow(node);
  }
  const { values, shared } = joinValues([json], [json, ...nodes.values()], (id) => nodes.get(id));
  return { json, text: JSON.stringify([...values, ...shared]) };
}

/** Whether two values are equal as copies. One that was too long to read is equal to none. */
export function areEqual({ text: one }: Copy, { text: other }: Copy): boolean {
  if (one === undefined || other === undefined) return false;
  if (one === other) return true;
  const mayBeReordered = one.length === other.length && one.includes("{");
  return (mayBeReordered || NOT_COPIED.test(one) || NOT_COPIED.test(other)) && exactText(one) === exactText(other);
}

/** The `StoredValue` for a copy, as JSON. */
export function valueText(copy: Copy | undefined): string {
  if (copy === undefined) return "null";
  const { json, text } = copy;
  return text !== undefined && sizeOf(json, text) <= MAX_VALUE_BYTES ? text : `"${OMITTED}"`;
}

/** Strings and bytes count without the overhead of their encoding. */
function sizeOf(json: Json, text: string): number {
  if (!isObject(json)) return Buffer.byteLength(String(json));
  return isRecord(json) && json.$ === "bytes" ? Buffer.byteLength(String(json.of), "base64") : Buffer.byteLength(text);
}
