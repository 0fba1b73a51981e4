import { isObject } from "../../base/is-object.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { Decoder } from "../../encoding/values/decoder.ts";
import { isTagged, type Json, type Tagged } from "../../encoding/values/format.ts";
import type { IndexValue, PageOptions } from "../../services/object/classes/index-types.ts";
import { MAX_PAGE, PAGE_SIZE } from "../../services/object/common/limits.ts";
import { indexesOf } from "../../services/object/data/export.ts";
import { STAND_INS } from "../../services/object/data/stand-ins.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import { type AskIndex, countAll, findPage } from "../../services/object/indexes/queries.ts";
import { type SearchedIndex, typedRange } from "../../services/object/plain/typed-range.ts";
import { decodeFields, parseWhole, type Whole } from "../../services/object/state/whole.ts";
import { stderr } from "../output.ts";
import { checkMigrated } from "./migrated.ts";
import { jsonOf, printable } from "./printable.ts";

/** The options of `flotilla objects` that define a query. */
export interface QueryValues
  extends Partial<Record<"index" | "from" | "to" | "prefix" | "limit" | "after", string | undefined>>,
    Partial<Record<"where" | "select", string[] | undefined>>,
    Partial<Record<"reverse" | "count" | "json", boolean | undefined>> {}

/** An object with its encoded fields. */
export interface Item extends Pick<Whole, "fields" | "shared"> {
  readonly id: string;
}

const PAGE = strictOptions("", { limit: PAGE_SIZE });

/** The hint for a query that finds nothing. */
export const NO_MATCH = `no objects. To give 5 or a date as a string, quote it: '"5"'\n`;

/** One page of an index, or the number of its entries. @throws RaftError as `find` does. */
export async function* showQuery(
  stored: StoredObjects,
  className: string,
  values: QueryValues,
): AsyncGenerator<string> {
  const { index = "", select } = values;
  const ask: AskIndex = (query) => stored.ask(query);
  const options = await optionsOf(stored, className, values);
  if (values.count) return yield `${await countAll(ask, className, index, options)}\n`;
  PAGE.checkValues(options);
  const page = await findPage(ask, className, index, options);
  const items = page.items.map(([id, text]) => itemOf(id, text, select));
  for (const name of select ?? []) {
    if (items.length === 0 || items.some(({ fields }) => Object.hasOwn(fields, name))) continue;
    stderr.write(`no object of this page has the field ${printable(name)}. --select takes whole fields, not paths\n`);
  }
  if (values.json) return yield `${jsonOf({ items, next: page.next })}\n`;
  for (const item of items) yield `${printable(item.id)}\t${jsonOf(withReadableDates(item))}\n`;
  if (page.next !== undefined) stderr.write(`for the next page add: --after ${page.next}\n`);
  if (items.length === 0) stderr.write(NO_MATCH);
}

/** The objects of all pages of a query, up to its limit. @throws RaftError as `find` does. */
export async function* allItems(stored: StoredObjects, className: string, values: QueryValues): AsyncGenerator<Item> {
  const { index = "", select } = values;
  const options = await optionsOf(stored, className, values);
  let { after, limit: left = Number.POSITIVE_INFINITY } = options;
  do {
    const limit = Math.min(left, MAX_PAGE);
    PAGE.checkValues({ limit });
    const page = await findPage((query) => stored.ask(query), className, index, { ...options, after, limit });
    for (const [id, text] of page.items) yield itemOf(id, text, select);
    left -= page.items.length;
    after = page.next;
  } while (after !== undefined && left > 0);
}

async function optionsOf(stored: StoredObjects, className: string, values: QueryValues): Promise<PageOptions> {
  const { index = "", where = [], from, to, prefix, reverse, limit, after, select } = values;
  const { fields = [] } = (await indexesOf(stored)).find((one) => one.class === className && one.name === index) ?? {};
  if (fields.length > 0) await checkMigrated(stored, className, [...fields, ...(select ?? [])]);
  const find: SearchedIndex["find"] = async (page) => {
    const { items, next } = await findPage((query) => stored.ask(query), className, index, page);
    const found = items.map(([, text]) => parseWhole(text));
    return { items: found.map((whole) => ({ fields: decodeFields(whole, whole.fields, STAND_INS) })), next };
  };
  const warn = (message: string) => stderr.write(`${printable(message)}\n`);
  const range = await typedRange({ fields, find, keyOf: parseValue, warn }, { where, from, to, prefix });
  return { ...range, prefix, reverse, after, select, limit: limit === undefined ? undefined : Number(limit) };
}

function itemOf(id: string, text: string, select: readonly string[] | undefined): Item {
  const { fields, shared } = parseWhole(text);
  const selected = Object.entries(fields).filter(([name]) => select?.includes(name) !== false);
  return { id, fields: Object.fromEntries(selected), shared };
}

/** The fields as they are stored, except that dates are in ISO 8601. */
function withReadableDates({ fields, shared = [] }: Item): Json {
  const within = (parts: object): Json =>
    Array.isArray(parts)
      ? parts.map(convert)
      : Object.fromEntries(Object.entries(parts).map(([key, part]) => [key, convert(part)]));
  const convert = (json: Json): Json => {
    if (!isObject(json)) return json;
    if (!isTagged(json)) return within(json);
    const target = json.$ === "ref" ? (shared[(json.of as number) - 1] as Tagged | undefined) : json;
    if (target?.$ === "Date") return target.of === null ? "Invalid Date" : new Date(target.of as number).toISOString();
    return isObject(json.of) ? { ...json, of: within(json.of) } : json;
  };
  return within(fields);
}

/** A bigint such as `5n`, JSON, or else the text itself. */
function parseValue(text: string): IndexValue {
  if (/^-?\d+n$/.test(text)) return BigInt(text.slice(0, -1));
  try {
    return new Decoder(STAND_INS, () => ({})).parse(text) as IndexValue;
  } catch {
    return text;
  }
}
