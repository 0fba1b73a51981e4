import { isObject } from "../../../base/is-object.ts";
import { strictOptions } from "../../../base/option-names.ts";
import { quote } from "../common/limits.ts";

/** A limit on the attempts of a queue's tasks. */
export interface Rate {
  /** The most attempts in any period of `perMs`, from 1 to 10,000. */
  readonly max: number;
  /** The length of that period in milliseconds, from 1 to that of a year. */
  readonly perMs: number;
}

/** The store keeps a record for each command in the period, so up to `max` of them. */
const MAX_ATTEMPTS = 10_000;
const MAX_PERIOD_MS = 366 * 86_400_000;

const RATE = strictOptions<Rate>("rate.", { max: true, perMs: true });

/** A copy of a valid rate. @throws Error, which says what is wrong. */
export function readRate(rate: unknown): Rate {
  if (isObject(rate)) RATE.check(rate);
  const { max, perMs } = isObject(rate) ? (rate as Rate) : ({} as Rate);
  const isUpTo = (value: number, limit: number) => Number.isInteger(value) && value >= 1 && value <= limit;
  if (isUpTo(max, MAX_ATTEMPTS) && isUpTo(perMs, MAX_PERIOD_MS)) return { max, perMs };
  const expected = `{ max, perMs } with whole numbers from 1 to ${MAX_ATTEMPTS} and from 1 to ${MAX_PERIOD_MS}`;
  throw new Error(`rate: expected ${expected}, got ${quote(rate)}`);
}
