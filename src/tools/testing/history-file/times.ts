import type { ExactTime, LocatedCall } from "./operation.ts";
import { invalidAt } from "./scanner.ts";

/** How many digits of a time are kept, if some times do not fit into a number. */
const DIGITS = 15n;

/**
 * Returns a function that converts a file's times to numbers without loss. If all of them fit into numbers, they are
 * unchanged. Otherwise, as with nanoseconds since 1970, their common leading digits are dropped, so that the rest can
 * still be found in the file.
 */
export function timesToNumbers(times: Iterable<ExactTime>): (time: ExactTime, line: number) => number {
  let first: ExactTime | undefined;
  let isLarge = false;
  for (const time of times) {
    isLarge ||= typeof time === "bigint";
    if (first === undefined || time < first) first = time;
  }
  if (!isLarge || first === undefined) return (time) => Number(time);
  const unit = 10n ** DIGITS;
  const rest = BigInt(first) % unit;
  const base = BigInt(first) - (rest < 0n ? rest + unit : rest);
  return (time, line) => {
    const number = Number(BigInt(time) - base);
    if (Number.isSafeInteger(number)) return number;
    throw invalidAt(line, `the time ${time} is at least 2^53 ns (104 days) after the earliest time, ${first}`);
  };
}

/** Turns the times of all calls into numbers, see {@link timesToNumbers}. */
export function withNumbers(calls: readonly LocatedCall<ExactTime>[]): readonly LocatedCall[] {
  if (calls.every(hasNumbers)) return calls;
  const toNumber = timesToNumbers(
    calls.flatMap(({ operation }) => [operation.call, operation.return ?? operation.call]),
  );
  return calls.map(({ line, operation }) => {
    const end = operation.return;
    return {
      line,
      operation: {
        ...operation,
        call: toNumber(operation.call, line),
        return: end === undefined ? undefined : toNumber(end, line),
      },
    };
  });
}

function hasNumbers(call: LocatedCall<ExactTime>): call is LocatedCall {
  return typeof call.operation.call === "number" && typeof call.operation.return !== "bigint";
}
