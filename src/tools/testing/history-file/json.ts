import { extentOf, parseExactJson } from "../../../base/bytes/exact-json.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { inspectShort } from "../inspect-short.ts";
import { invalidAt, MAX_DEPTH, type Scanner } from "./scanner.ts";

const PARTS = /^(-?\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/**
 * Reads the names and values of the object that begins here. Whole numbers beyond 2^53 become bigints, so that no digit
 * is lost. Other numbers are doubles.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line in which the object begins.
 */
export function readMembers(scanner: Scanner): [name: string, value: unknown][] {
  if (scanner.next !== "{") throw scanner.unexpected("JSON", "an object");
  const { text, at, line } = scanner;
  const { end, depth } = extentOf(text, at);
  if (depth > MAX_DEPTH) throw invalidAt(line, `values nested more than ${MAX_DEPTH} deep`);
  try {
    return Object.entries(parseExactJson(scanner.takeUntil(end), parseNumber) as object);
  } catch (error) {
    const kind = error instanceof SyntaxError ? "truncated or invalid JSON in the object that begins here: " : "";
    throw invalidAt(line, kind + messageOf(error));
  }
}

function parseNumber(text: string): number | bigint {
  const double = Number(text);
  if (Number.isSafeInteger(double)) return double === 0 ? 0 : double;
  const whole = wholeNumber(text, double);
  if (whole === undefined && !Number.isFinite(double)) {
    throw new RangeError(`a number too large to compare: ${inspectShort(text)}`);
  }
  return whole ?? double;
}

/**
 * The whole number that a text stands for; undefined if it has a fraction. `5`, `5.0` and `50e-1` are equal in JSON,
 * which has only one kind of number.
 */
function wholeNumber(text: string, double: number): bigint | undefined {
  const [, digits = "", fraction = "", exponent = "0"] = PARTS.exec(text) ?? [];
  if (fraction === "" && exponent === "0") return BigInt(digits);
  if (!Number.isFinite(double)) return undefined;
  const zeros = Number(exponent) - fraction.length;
  if (zeros >= 0) return BigInt(digits + fraction + "0".repeat(zeros));
  const all = digits + fraction;
  return /^0*$/.test(all.slice(zeros)) ? BigInt(all.slice(0, zeros)) : undefined;
}
