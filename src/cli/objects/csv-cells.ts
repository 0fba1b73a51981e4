import { isObject } from "../../base/is-object.ts";
import { ENCODED, isTagged, type Json, type Tagged } from "../../encoding/values/format.ts";
import { DECIMAL, Literal, MAX_REFERENCES, plainCell } from "../../services/object/plain/csv.ts";

/** The cell of a field. @throws RangeError if its shared values are too many or too deep to write out. */
export function valueCell(json: Json, shared: readonly Json[] = []): string {
  return plainCell(isObject(json) ? plainOf(json, shared) : json);
}

/** A value without the tags of values/format.ts, which other programs do not know. */
function plainOf(root: Json, shared: readonly Json[]): unknown {
  const ancestors = new Set([0]);
  let references = 0;
  const follow = (id: number): unknown => {
    if (ancestors.has(id)) return id === 0 ? "<this>" : "<cycle>";
    if (++references > MAX_REFERENCES) throw new RangeError("too many references");
    ancestors.add(id);
    const value = plain(shared[id - 1]);
    ancestors.delete(id);
    return value;
  };
  const plain = (json: Json): unknown => {
    if (!isObject(json)) return json;
    const { $: kind, of, class: name }: Tagged = isTagged(json) ? json : { $: "Object", of: json };
    if (kind === "ref") return follow(of as number);
    if (kind === "number" || kind === "bigint" || kind === "bytes") return new Literal(of as string);
    if (kind === "Date") return of === null ? null : new Date(of as number).toISOString();
    if (!isObject(of)) return of ?? null;
    if (name?.endsWith(ENCODED)) return plainOfEncoded(Reflect.get(of, "encoded"));
    const isRecord = !Array.isArray(of) || (kind === "Map" && of.every(([key]) => typeof key === "string"));
    if (!isRecord) return of.map(plain);
    const entries: [string, Json][] = Array.isArray(of) ? of : Object.entries(of);
    return Object.fromEntries(entries.map(([key, inner]) => [key, plain(inner)]));
  };
  return plain(root);
}

/** What the `encode` of a class has returned. A decimal class returns a string, which must stay a number if it is negative. */
function plainOfEncoded(text: string): unknown {
  const [json, ...shared]: Json[] = JSON.parse(text);
  return typeof json === "string" && DECIMAL.test(json) ? new Literal(json) : plainOf(json, shared);
}
