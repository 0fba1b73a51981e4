import { messageOf } from "../../../../base/errors/thrown.ts";
import { isObject } from "../../../../base/is-object.ts";
import type { ClassCodec, ClassInfo } from "../../../../index.ts";
import { DECIMAL, headerOf, Literal, MAX_REFERENCES, plainCell, textCell } from "../../../object/plain/csv.ts";
import { HttpError } from "../../http/errors.ts";
import type { AnyObjects } from "../app.ts";
import { allIds, choosePlan, indexSteps, START } from "./plan.ts";
import { type ListQuery, matches } from "./query.ts";
import { type Item, readerOf } from "./read.ts";

/** The most ids that a download takes from an index, since it holds them in memory. */
const MAX_IDS = 100_000;

/**
 * The header, and a line for each match. It reads the objects twice, first for the columns, so that it needs neither a
 * temporary file nor memory for the rows.
 */
export async function* csvLines(
  objects: AnyObjects,
  info: ClassInfo,
  query: ListQuery,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const indexed = await indexedIds(objects, info, query, signal);
  // Nobody waits for a page, so a read may wait for a long method.
  const read = readerOf(objects, { signal });
  async function* allMatches(): AsyncGenerator<Item> {
    for await (const ids of indexed ? [indexed] : allIds(objects, query.prefix, signal))
      for await (const { items } of read(ids)) yield* items.filter(({ fields }) => matches(query, fields));
  }
  const columns = new Set<string>();
  for await (const { fields } of allMatches()) for (const name of Object.keys(fields)) columns.add(name);
  yield `${headerOf([...columns])}\n`;
  for await (const { id, fields } of allMatches()) {
    if (!Object.keys(fields).every((name) => columns.has(name)))
      throw new HttpError(409, "An object got a new field during the download.");
    const cells = Array.from(columns, (name) => {
      try {
        return Object.hasOwn(fields, name) ? cellOf(fields[name], info.codecs, fields) : "";
      } catch (error) {
        throw new HttpError(400, `The column ${name} of ${JSON.stringify(id)} cannot be shown: ${messageOf(error)}`);
      }
    });
    yield `${[textCell(id), ...cells].join()}\n`;
  }
}

/**
 * The candidates in the order of their ids, if an index narrows them. An object whose key changes may move behind a
 * cursor, so the ranges are read until they have no new id.
 */
async function indexedIds(objects: AnyObjects, info: ClassInfo, query: ListQuery, signal: AbortSignal) {
  const { plan } = (await choosePlan(objects, info, query)) ?? {};
  if (plan === undefined) return undefined;
  const ids = new Set<string>();
  for (let pass = 0, known = -1; pass < 3 && ids.size > known; pass++) {
    known = pass === 0 ? -1 : ids.size;
    for await (const { items } of indexSteps(objects, plan, [], START)) {
      signal.throwIfAborted();
      for (const { id } of items) ids.add(id);
      if (ids.size > MAX_IDS) return undefined;
    }
  }
  return [...ids].sort();
}

/** The cell that `flotilla objects --csv` writes, from a decoded value. @param owner the fields that the value is one of. */
export function cellOf(root: unknown, codecs: readonly ClassCodec[] = [], owner?: object): string {
  if (typeof root === "string") return textCell(root);
  const ancestors = new Set<unknown>([owner]);
  const visited = new Set<unknown>();
  let references = 0;
  const plain = (value: unknown): unknown => {
    if (typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value)))
      return new Literal(`${value}`);
    if (!isObject(value)) return Object.is(value, -0) ? new Literal("-0") : (value ?? null);
    if (value instanceof Date) return value.toJSON();
    if (ArrayBuffer.isView(value))
      return new Literal(Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64"));
    if (ancestors.has(value)) return value === owner ? "<this>" : "<cycle>";
    const prototype = Object.getPrototypeOf(value);
    // The placeholder of an encoded instance has only the stored text.
    if (Object.hasOwn(prototype ?? {}, "encoded") && !Object.hasOwn(prototype, "constructor"))
      return "<cannot be shown: `static classes` does not list its class>";
    const codec = codecs.find((one) => one.class.prototype === prototype);
    if (visited.has(value) && ++references > MAX_REFERENCES)
      throw new HttpError(400, "The value is too deeply linked to fit into a cell.");
    visited.add(value);
    ancestors.add(value);
    const result = codec ? plain(codec.encode(value)) : plainParts(value, plain);
    ancestors.delete(value);
    return typeof result === "string" && DECIMAL.test(result) ? new Literal(result) : result;
  };
  return plainCell(plain(root));
}

function plainParts(value: object, plain: (value: unknown) => unknown): unknown {
  const recordOf = (entries: [string, unknown][]) =>
    Object.fromEntries(entries.map(([key, part]) => [key, plain(part)]));
  if (value instanceof Map)
    return [...value.keys()].every((key) => typeof key === "string") ? recordOf([...value]) : [...value].map(plain);
  const isDense = Array.isArray(value) && Object.keys(value).length === value.length;
  return value instanceof Set || isDense
    ? Array.from(value as Iterable<unknown>, plain)
    : recordOf(Object.entries(value));
}
