import { strictOptions } from "../../../base/options/option-names.ts";
import { integerIn, required } from "../../../base/options/option-types.ts";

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

const RATE = strictOptions<Rate>("rate.", {
  max: required(integerIn(1, MAX_ATTEMPTS)),
  perMs: required(integerIn(1, MAX_PERIOD_MS)),
});

/** A copy of a valid rate. @throws RaftError `ERR_INVALID_OPTION` */
export function readRate(rate: unknown): Rate {
  RATE.check(rate);
  const { max, perMs } = rate as Rate;
  return { max, perMs };
}
