import { RaftError } from "../../../base/errors/errors.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import {
  looksLikeTime,
  periodOf,
  TIME_EXAMPLES,
  textsAround,
  timeDoubtOf,
  timeOfText,
} from "../../../base/time/parse-time.ts";
import { elementsOf, valueAt } from "./value-at.ts";

// Turns typed texts into a range of an index, for the command line and the dashboard. An index never converts types, so it
// is asked how it holds times: as Dates, as milliseconds or as texts.

type Key = string | number | bigint | boolean | Date | null;
type Side = "from" | "to";
type Range = { where: Key[]; from?: Key | undefined; to?: Key | undefined };
type Page = Range & { select: string[]; limit: number; reverse: boolean; after: string | undefined };

/** How many entries near a bound are read to check that their texts sort as their times do. */
const MAX_CHECKED = 5_000;
const DATES = { from: new Date(-8.64e15), to: new Date(8.64e15) };
const NUMBERS = { from: -Number.MAX_VALUE, to: Number.MAX_VALUE };

export interface SearchedIndex {
  readonly fields: readonly string[];
  /** Is called once at a time, as a store that the command line reads requires. */
  find(page: Page): Promise<{ items: readonly { fields: Record<string, unknown> }[]; next?: string | undefined }>;
  /** The key of a text that is not compared as a time. */
  keyOf(text: string, where: readonly Key[], isBound: boolean): Key | Promise<Key>;
  warn(message: string): void;
}

/**
 * A time as a bound stands for its beginning. As the last value, it stands for its whole period, such as a month.
 * @throws RaftError `ERR_INVALID_OPTION` if no range of the index has just those times; what `index` throws.
 */
export async function typedRange(
  index: SearchedIndex,
  typed: { where: readonly string[] } & Partial<Record<"from" | "to" | "prefix", string | undefined>>,
): Promise<Range> {
  const where: Key[] = [];
  for (const text of typed.where) {
    const times = await timesOf(index, where, text, true);
    const range = times && { where, from: await times.at("from"), to: await times.at("to") };
    if (range === undefined) where.push(await index.keyOf(text, where, false));
    else if (where.length === typed.where.length - 1 && (typed.from ?? typed.to ?? typed.prefix) === undefined)
      return range;
    else {
      const [[first = text], [last = text]] = [await keysIn(index, range, 1), await keysIn(index, range, 1, true)];
      if (first < last || first > last)
        throw invalidOption(index.fields[where.length] ?? "", "one exact time, since a later field is given", text);
      where.push(first);
    }
  }
  const bound = async (text: string | undefined) => {
    if (text === undefined) return {};
    const times = await timesOf(index, where, text, false);
    return { key: await (times ? times.at("from") : index.keyOf(text, where, true)), end: times?.end };
  };
  const [from, to] = [await bound(typed.from), await bound(typed.to)];
  return { where, from: from.key, to: typed.to === undefined ? from.end : to.key };
}

/**
 * The keys at which a typed time begins and ends in the field after `where`, and the end of all times.
 * @returns undefined if the text is not compared as a time there.
 */
async function timesOf(index: SearchedIndex, where: Key[], text: string, isValue: boolean) {
  const [path, period] = [index.fields[where.length], periodOf(text)];
  if (path === undefined || /^\s*(["{]|(null|true|false)?\s*$)/.test(text)) return undefined;
  const [date] = await keysIn(index, { where, ...DATES }, 1);
  // The largest, since 0 often stands for no time.
  const [number] = await keysIn(index, { where, ...NUMBERS }, 1, true);
  const [string] = await keysIn(index, { where, from: "0", to: "\uffff" }, 1);
  const timeText = timeOfText(string) === undefined ? undefined : string;
  const [first, other] = [date, timeText, number].filter((key) => key !== undefined);
  const doubt = timeDoubtOf(path, text, first ?? string);
  if (doubt !== undefined) index.warn(doubt);
  if (first === undefined || (Number.isFinite(Number(text)) && (period ? first === number : number !== undefined)))
    return undefined;
  if (period === undefined) {
    if (string !== timeText || (first === number && !looksLikeTime(Number(number)))) return undefined;
    throw invalidOption(path, `a time such as ${TIME_EXAMPLES}, or a text in double quotes`, text);
  }
  const { from, to } = period;
  const held = (isValue && other !== undefined && (await keysIn(index, { where, from, to }, 1))[0]) || first;
  const type = typeof held === "string" ? "texts" : typeof held === "number" ? "numbers" : "Dates";
  if (other !== undefined) index.warn(`${path} holds several types, and only its ${type} are compared as times.`);
  if (typeof held === "string") return { at: (side: Side) => textAt(index, where, period[side]), end: ":" };
  if (typeof held === "number") return { at: (side: Side) => period[side], end: NUMBERS.to };
  return { at: (side: Side) => new Date(period[side]), end: DATES.to };
}

/** The text that separates the earlier times from the others. With different offsets, there may be none. */
async function textAt(index: SearchedIndex, where: Key[], time: number): Promise<string> {
  const [path, around, iso] = [index.fields[where.length], textsAround(time, time), new Date(time).toISOString()];
  const keys = await keysIn(index, { where, ...around }, MAX_CHECKED);
  const texts = keys.filter((key) => timeOfText(key) !== undefined) as string[];
  const isEarlier = (text: string) => (timeOfText(text) as number) < time;
  const [lastEarlier = "", firstLater] = [texts.findLast(isEarlier), texts.find((text) => !isEarlier(text))];
  if (firstLater !== undefined && firstLater < lastEarlier) {
    const problem = `${path} holds texts that do not sort as their times do: "${firstLater}" is after "${lastEarlier}"`;
    throw new RaftError("ERR_INVALID_OPTION", `${problem}. Use the dashboard's filter, or store Dates`);
  }
  if (keys.length < MAX_CHECKED) return firstLater ?? around.to;
  index.warn(`${path} has too many texts near ${iso} to check them. The result is right if all are in UTC.`);
  // Without its trailing zeros, it also precedes the shorter forms of the same time.
  return iso.replace(/(T00:00:00\.000|:00\.000|\.000)?Z$/, "");
}

/** The keys of about the first `count` entries in a range of one type, in their order. */
async function keysIn(index: SearchedIndex, range: Range & { from: Key; to: Key }, count: number, reverse = false) {
  const path = index.fields[range.where.length] as string;
  const page = { ...range, select: [path.replace(/\..*/s, "")], limit: Math.min(count, 1_000), reverse };
  const [from, to] = [range.from, range.to] as [string, string];
  const keys: string[] = [];
  let after: string | undefined;
  do {
    const { items, next } = await index.find({ ...page, after });
    // With `each`, an object also has elements outside the range.
    const values = items.flatMap(({ fields }) => elementsOf(valueAt(fields, path))) as string[];
    keys.push(...values.filter((key) => key !== null && typeof key === typeof from && key >= from && key < to));
    after = next;
  } while (after !== undefined && keys.length < count);
  return keys.sort((one, other) => (one < other === reverse ? 1 : -1)) as NonNullable<Key>[];
}
