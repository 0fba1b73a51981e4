import { unlessThrown } from "../../../../base/errors/thrown.ts";
import { periodOf, TIME_EXAMPLES, textsAround, timeDoubtOf, timeOfText } from "../../../../base/time/parse-time.ts";
import type { IndexValue } from "../../../../index.ts";
import { HttpError } from "../../http/errors.ts";
import { parseBigInt, parseNumber } from "../value-types.ts";
import {
  compare,
  complementOf,
  includes,
  KINDS,
  type Kind,
  keyOf,
  kindOf,
  type Span,
  spanOf,
  spanOfType,
} from "./keys.ts";

// A form has only text, so a stored value is compared with what the text means in that value's type.

/** The labels of the tests, by their names in a URL. */
export const TESTS = {
  is: "is",
  not: "is not",
  min: "is at least",
  above: "is more than",
  max: "is at most",
  below: "is less than",
  has: "contains",
  empty: "is empty",
  filled: "is not empty",
} as const;

type Test = keyof typeof TESTS;

export interface Condition {
  readonly path: string;
  readonly test: Test;
  readonly text: string;
  /** The types of the values that it can be compared with. */
  readonly kinds: readonly Kind[];
  /** The keys that pass. For a time, they include more texts than pass. Undefined if they form no spans. */
  readonly spans: readonly Span[] | undefined;
  /** The index that has all values that pass. Set if null passes and a missing value does not, which spans cannot express. */
  readonly index?: string | undefined;
  passes(value: unknown): boolean;
}

const WORDS = new Map<string, IndexValue>(
  Object.entries({ true: true, yes: true, false: false, no: false, null: null }),
);
const ORDERED: readonly Kind[] = ["number", "bigint", "date", "string"];
const BOUNDS = {
  min: ({ from }: Span) => ({ ...spanOfType(from), from }),
  above: ({ from, to }: Span) => ({ ...spanOfType(from), from: to ?? from }),
  max: ({ from, to }: Span) => ({ ...spanOfType(from), to }),
  below: ({ from }: Span) => ({ ...spanOfType(from), to: from }),
};

/** @throws HttpError if the parts do not fit together. */
export function conditionOf(path: string, name: string, text: string): Condition {
  if (!Object.hasOwn(TESTS, name)) throw new HttpError(400, `There is no test ${JSON.stringify(name)}.`);
  const test = name as Test;
  const needsText = test !== "empty" && test !== "filled";
  if (needsText !== (text.trim() !== "")) {
    const advice = needsText ? 'needs a value. Type one, or choose "is empty"' : "takes no value. Remove it";
    throw new HttpError(400, `"${path} ${TESTS[test]}" ${advice}.`);
  }
  const base = { path, test, text };
  const equal = needsText ? [spanOf(text), ...meaningsOf(text.trim())] : [spanOf(null), spanOf("")];
  const period = periodOf(text);
  const texts = period ? [textsAround(period.from, period.to)] : [];
  const keyAt = (value: unknown) => {
    const key = keyOf(value);
    const time = period && timeOfText(key);
    return time === undefined ? key : new Date(time);
  };
  const isAmong = (spans: readonly Span[], value: unknown) => includes(spans, keyAt(value));
  if (test === "has") {
    const passes = contains(text, (element) => isAmong(equal, element));
    return { ...base, kinds: ["string", "other"], spans: undefined, passes };
  }
  const kindsOf = (spans: readonly Span[]) => (needsText ? spans.map(({ from }) => kindOf(from)) : KINDS);
  if (test === "is" || test === "not" || test === "empty" || test === "filled") {
    const isNegated = test === "not" || test === "filled";
    const isEqual = (value: unknown) => isAmong(equal, value) || (!needsText && isEmptyList(value));
    const spans = isNegated ? complementOf(equal) : [...equal, ...texts];
    // Every type has null, which a missing value equals.
    const kinds = includes(equal, null) ? KINDS : kindsOf(equal);
    return { ...base, kinds, spans, passes: (value) => isEqual(value) !== isNegated };
  }
  const spans = ORDERED.flatMap((kind) => {
    const some = meaningsOf(text.trim()).filter(({ from }) => kindOf(from) === kind);
    const [first] = some.sort((one, other) => compare(one.from, other.from));
    return first === undefined ? [] : [BOUNDS[test]({ from: first.from, to: some.at(-1)?.to })];
  });
  const kinds = meaningsOf(text.trim()).map(({ from }) => kindOf(from));
  return {
    ...base,
    kinds: kinds.filter((kind) => ORDERED.includes(kind)),
    spans: [...spans, ...texts],
    // An empty text is no early time.
    passes: (value) => isAmong(spans, value) && !(period && value === ""),
  };
}

/** Why a stored value may not be compared as the user intends. */
export function doubtOf({ path, test, text }: Condition, value: unknown): string | undefined {
  const isOrdered = Object.hasOwn(BOUNDS, test);
  if (!value || !(isOrdered || test === "is" || test === "not") || /^\s*("|null\s*$)/i.test(text)) return undefined;
  if (timeOfText(value) !== undefined) {
    const advice = `Type one such as ${TIME_EXAMPLES}`;
    return periodOf(text) ? undefined : `${path} holds times, but ${JSON.stringify(text)} is none. ${advice}.`;
  }
  if (typeof value === "string" && isOrdered && Number.isFinite(Number(text)))
    return `${path} holds texts, which sort letter by letter: "9" is more than "10".`;
  return timeDoubtOf(path, text, value);
}

/** What a text means in each type in which it means anything. In double quotes, it is only a text. */
function meaningsOf(text: string): Span[] {
  if (/^".*"$/s.test(text)) return [spanOf(text.slice(1, -1))];
  const word = WORDS.get(text.toLowerCase());
  const keys = [text, word, unlessThrown(() => parseNumber(text)), unlessThrown(() => parseBigInt(text))];
  const spans = keys.flatMap((key) => (key === undefined || Number.isNaN(key) ? [] : [spanOf(key)]));
  const period = periodOf(text);
  if (period === undefined) return spans;
  const { from, to, isYear } = period;
  // Times are also stored as milliseconds.
  return [...spans, { from: new Date(from), to: new Date(to) }, ...(isYear ? [] : [{ from, to }])];
}

/** Whether a text has this part, in any letter case, or a list has this element. */
function contains(text: string, isEqual: (element: unknown) => boolean): (value: unknown) => boolean {
  const folded = (any: string) => any.normalize().toLowerCase();
  const part = folded(text.trim());
  const isElement = (key: IndexValue | undefined) => isEqual(key) || (typeof key === "string" && folded(key) === part);
  return (value) => {
    if (value instanceof Set || value instanceof Map) return [...value.keys()].map(keyOf).some(isElement);
    if (Array.isArray(value)) return Object.values(value).map(keyOf).some(isElement);
    const key = keyOf(value);
    return typeof key === "string" && folded(key).includes(part);
  };
}

function isEmptyList(value: unknown): boolean {
  return Array.isArray(value) ? value.length === 0 : (value instanceof Set || value instanceof Map) && value.size === 0;
}
