import { inspectShort } from "../inspect-short.ts";
import { invalidAt, MAX_DEPTH, type Scanner } from "./scanner.ts";

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\w.])/y;
const PARTS = /^(-?\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
const WORD = /\w+/y;
const WORDS: Readonly<Record<string, unknown>> = { null: null, true: true, false: false };

/**
 * Reads the next JSON value. Unlike `JSON.parse`, it returns whole numbers beyond 2^53 as bigints, so that no digit is
 * lost. Other numbers are doubles.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line.
 */
export function readJson(scanner: Scanner, depth = 0): unknown {
  scanner.skipSpace(false);
  switch (scanner.next) {
    case '"':
      return readString(scanner);
    case "{":
      return Object.fromEntries(readMembers(scanner, depth));
    case "[": {
      checkDepth(scanner, depth);
      const items: unknown[] = [];
      readBracketed(scanner, "]", () => items.push(readJson(scanner, depth + 1)));
      return items;
    }
    default:
      return readNumber(scanner) ?? readWord(scanner);
  }
}

/** Reads the names and values of the object that begins here, in order. */
export function readMembers(scanner: Scanner, depth = 0): [name: string, value: unknown][] {
  checkDepth(scanner, depth);
  const members: [string, unknown][] = [];
  readBracketed(scanner, "}", () => {
    if (scanner.next !== '"') throw scanner.unexpected("JSON", "a name in quotes");
    const name = readString(scanner);
    scanner.skipSpace(false);
    if (!scanner.take(":")) throw scanner.unexpected("JSON", `a colon after ${inspectShort(name)}`);
    members.push([name, readJson(scanner, depth + 1)]);
  });
  return members;
}

/** Reads items in brackets, with commas between them. The last one may have a comma too, as in JavaScript. */
function readBracketed(scanner: Scanner, end: string, readNext: () => void): void {
  scanner.at++;
  scanner.skipSpace(false);
  while (!scanner.take(end)) {
    readNext();
    scanner.skipSpace(false);
    if (!scanner.take(",") && scanner.next !== end) throw scanner.unexpected("JSON", `a comma or ${end}`);
    scanner.skipSpace(false);
  }
}

function readString(scanner: Scanner): string {
  const { line } = scanner;
  const quoted = scanner.quoted();
  if (quoted === undefined) throw invalidAt(line, "truncated or invalid JSON: unterminated string");
  if (quoted.includes("\n")) throw invalidAt(line, "invalid JSON: a string that does not end on its line");
  if (!quoted.includes("\\")) return quoted.slice(1, -1);
  try {
    return JSON.parse(quoted);
  } catch {
    throw invalidAt(line, `invalid JSON: a string with an unknown escape: ${inspectShort(quoted)}`);
  }
}

function readNumber(scanner: Scanner): number | bigint | undefined {
  const text = scanner.match(NUMBER);
  if (text === undefined) return undefined;
  const double = Number(text);
  if (Number.isSafeInteger(double)) return double === 0 ? 0 : double;
  const whole = wholeNumber(text, double);
  if (whole === undefined && !Number.isFinite(double)) {
    throw invalidAt(scanner.line, `a number too large to compare: ${inspectShort(text)}`);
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

function readWord(scanner: Scanner): unknown {
  const { at } = scanner;
  const word = scanner.match(WORD);
  if (word !== undefined && Object.hasOwn(WORDS, word)) return WORDS[word];
  scanner.at = at;
  throw scanner.unexpected("JSON", "a value");
}

function checkDepth(scanner: Scanner, depth: number): void {
  if (depth >= MAX_DEPTH) throw invalidAt(scanner.line, `values nested more than ${MAX_DEPTH} deep`);
}
