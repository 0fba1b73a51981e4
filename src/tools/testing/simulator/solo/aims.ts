import { types } from "node:util";
import { isObject } from "../../../../base/is-object.ts";
import { timeOfText } from "../../../../base/time/parse-time.ts";

// The times at which a machine may change its behaviour. All are in milliseconds since 1970.

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/**
 * The durations that people choose for a timeout, of which the commonest are listed again. A run keeps to one scale,
 * and jumps no farther than its longest duration, since a few long jumps use up its span.
 */
export const SCALES = {
  none: [],
  seconds: [0.1, 0.5, 1, 2, 3, 5, 10, 15, 20, 30, 45, 60, 90].map((count) => count * SECOND),
  minutes: [1, 2, 3, 5, 10, 15, 20, 25, 30, 40, 45, 60, 90, 120, 5, 10, 15, 30, 60].map((count) => count * MINUTE),
  hours: [1, 2, 3, 4, 6, 8, 12, 24, 36, 48, 72, 96, 24, 24, 24].map((count) => count * HOUR),
} as const satisfies Record<string, readonly number[]>;

/** How many values of one call are searched for numbers. */
const MAX_VALUES = 64;

/** A command or a query that has returned. */
export interface TimedCall {
  readonly time: number;
  /** The numbers in its input and its output. */
  readonly numbers: readonly number[];
}

/** The kinds of aims. Each lists the times that a call suggests, of which most may lie in the past. */
export const AIMS = {
  named: ({ numbers }) => numbers.flatMap((number) => [number, number * SECOND]),
  milliseconds: ({ time, numbers }) => numbers.map((number) => time + number),
  "larger unit": ({ time, numbers }) =>
    numbers.flatMap((number) => [SECOND, MINUTE, HOUR, DAY].map((unit) => time + number * unit)),
  round: ({ time }, scale) => scale.map((duration) => time + duration),
  calendar: ({ time }) => [MINUTE, HOUR, DAY].map((unit) => (Math.floor(time / unit) + 1) * unit),
} as const satisfies Record<string, (call: TimedCall, scale: readonly number[]) => number[]>;

/** The first numbers in some values, breadth first. A `Date` or a text in ISO 8601 counts as its time. */
export function numbersIn(...values: unknown[]): number[] {
  const numbers: number[] = [];
  // The loop also visits what it appends.
  for (const value of values) {
    const number = numberOf(value);
    if (number !== undefined) numbers.push(number);
    else if (values.length < MAX_VALUES) values.push(...membersOf(value).slice(0, MAX_VALUES - values.length));
  }
  return numbers;
}

function numberOf(value: unknown): number | undefined {
  if (typeof value === "number" || typeof value === "bigint" || types.isDate(value)) return Number(value);
  return timeOfText(value);
}

function membersOf(value: unknown): unknown[] {
  if (!isObject(value) || ArrayBuffer.isView(value)) return [];
  if (types.isMap(value) || types.isSet(value)) return [...value.values()];
  return Array.isArray(value) ? value : Object.values(value);
}
