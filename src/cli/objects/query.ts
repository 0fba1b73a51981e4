import type { IndexValue, PageOptions } from "../../object/classes/index-types.ts";
import { STAND_INS } from "../../object/data/stand-ins.ts";
import type { StoredObjects } from "../../object/data/stored-objects.ts";
import { type AskIndex, countAll, findPage } from "../../object/indexes/queries.ts";
import { parseWhole } from "../../object/state/whole.ts";
import { Decoder } from "../../object/values/decoder.ts";
import { jsonOf, printable } from "./printable.ts";

/** The options of `flotilla objects` that define a query. */
export const QUERY_OPTIONS = {
  index: { type: "string" },
  where: { type: "string", multiple: true },
  from: { type: "string" },
  to: { type: "string" },
  prefix: { type: "string" },
  reverse: { type: "boolean" },
  limit: { type: "string" },
  after: { type: "string" },
  select: { type: "string", multiple: true },
  count: { type: "boolean" },
} as const;

/** The parsed values of `QUERY_OPTIONS`. */
export interface QueryValues
  extends Partial<Record<"index" | "from" | "to" | "prefix" | "limit" | "after", string | undefined>>,
    Partial<Record<"where" | "select", string[] | undefined>>,
    Partial<Record<"reverse" | "count" | "json", boolean | undefined>> {}

const ISO_DATE = /^\d{4}-\d\d-\d\d(T[\d:.]+(Z|[+-]\d\d:\d\d))?$/;

/** One page of an index, or the number of its entries. @throws RaftError as `find` does. */
export async function* showQuery(
  stored: StoredObjects,
  className: string,
  values: QueryValues,
): AsyncGenerator<string> {
  const { index = "", where = [], from, to, prefix, reverse, limit, after, select } = values;
  const ask: AskIndex = (query) => stored.ask(query);
  const options: PageOptions = {
    prefix,
    reverse,
    after,
    select,
    where: where.map(parseValue),
    from: from === undefined ? undefined : parseValue(from),
    to: to === undefined ? undefined : parseValue(to),
    limit: limit === undefined ? undefined : Number(limit),
  };
  if (values.count) return yield `${await countAll(ask, className, index, options)}\n`;
  const page = await findPage(ask, className, index, options);
  const items = page.items.map(([id, text]) => {
    const { fields, shared } = parseWhole(text);
    const selected = Object.entries(fields).filter(([name]) => select?.includes(name) !== false);
    return { id, fields: Object.fromEntries(selected), shared };
  });
  for (const name of select ?? []) {
    if (items.length === 0 || items.some(({ fields }) => Object.hasOwn(fields, name))) continue;
    process.stderr.write(
      `no object of this page has the field ${printable(name)}. --select takes whole fields, not paths\n`,
    );
  }
  if (values.json) return yield `${jsonOf({ items, next: page.next })}\n`;
  for (const { id, fields } of items) yield `${printable(id)}\t${jsonOf(fields)}\n`;
  if (page.next !== undefined) process.stderr.write(`for the next page add: --after ${page.next}\n`);
  if (items.length === 0) process.stderr.write(`no objects. To give 5 or a date as a string, quote it: '"5"'\n`);
}

/** A date, a bigint such as `5n`, JSON, or else the text itself. */
function parseValue(text: string): IndexValue {
  if (ISO_DATE.test(text)) return new Date(text);
  if (/^-?\d+n$/.test(text)) return BigInt(text.slice(0, -1));
  try {
    return new Decoder(STAND_INS, () => ({})).parse(text) as IndexValue;
  } catch {
    return text;
  }
}
