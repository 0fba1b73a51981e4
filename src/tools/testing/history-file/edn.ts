import { inspectShort } from "../inspect-short.ts";
import { invalidAt, MAX_DEPTH, type Scanner } from "./scanner.ts";

// A reader of EDN. The package edn-data reads `5.0` as `5` and rounds 2^53 + 1, so distinct values would be equal.

/**
 * An EDN value that has no counterpart in JavaScript, as text: a keyword, a set, a map, or `5.0`, which EDN
 * distinguishes from `5`. Values that are equal in Clojure have the same text.
 */
export interface EdnText {
  readonly edn: string;
}

const TOKEN = /[^\s,;"()[\]{}]+/y;
const CHARACTER = /\\(?:\w+|[^\s\w])/y;
const WHOLE = /^[+-]?(?:0|[1-9]\d*)N?$/;
const HEXADECIMAL = /^0[xX][\da-fA-F]+$/;
const DOUBLE = /^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?$/;
const DECIMAL = /^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?M$/;
const RATIO = /^[+-]?\d+\/\d+$/;
const BEGINS_AS_NUMBER = /^[+-]?\d/;
const WORDS: Readonly<Record<string, unknown>> = { nil: null, true: true, false: false };
const ESCAPE = /\\(?:u([\da-fA-F]{4})|([0-7]{1,3})|(.))/gs;
const ESCAPES: Readonly<Record<string, string>> = { t: "\t", r: "\r", n: "\n", b: "\b", f: "\f" };

/** Whether a value is an {@link EdnText}. */
export function isEdnText(value: unknown): value is EdnText {
  return typeof value === "object" && value !== null && "edn" in value && typeof value.edn === "string";
}

/** Moves to the next form: past spaces, commas, comments, and forms that `#_` disables. */
export function skipEdn(scanner: Scanner, depth = 0): void {
  for (;;) {
    scanner.skipSpace(true);
    if (scanner.next === ";") scanner.match(/[^\n]*/y);
    else if (scanner.text.startsWith("#_", scanner.at)) {
      scanner.at += 2;
      readEdn(scanner, depth + 1);
    } else return;
  }
}

/**
 * Reads the next form. Nil is returned as null, and vectors and lists as arrays. Strings, booleans and doubles are
 * returned as such, and whole numbers too, as bigints beyond 2^53. Anything else is an {@link EdnText}.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line.
 */
export function readEdn(scanner: Scanner, depth = 0): unknown {
  if (depth >= MAX_DEPTH) throw invalidAt(scanner.line, `values nested more than ${MAX_DEPTH} deep`);
  skipEdn(scanner, depth);
  switch (scanner.next) {
    case '"':
      return unquote(readQuoted(scanner));
    case "[":
      return readForms(scanner, "]", depth);
    case "(":
      return readForms(scanner, ")", depth);
    case "{":
      return { edn: `{${inOrder(readEntries(scanner, depth).map((entry) => entry.map(ednOf).join(" ")))}}` };
    case "\\":
      return { edn: scanner.match(CHARACTER) ?? "\\" };
    case "#":
      return { edn: readDispatched(scanner, depth) };
    default:
      return readToken(scanner);
  }
}

/** Reads the keys and values of the map that begins here. */
export function readEntries(scanner: Scanner, depth = 0): [key: unknown, value: unknown][] {
  const { line } = scanner;
  const forms = readForms(scanner, "}", depth);
  if (forms.length % 2 === 1)
    throw invalidAt(line, `invalid EDN: a map has a key without a value: ${inspectShort(ednOf(forms.at(-1)))}`);
  return Array.from({ length: forms.length / 2 }, (_, at) => [forms[2 * at], forms[2 * at + 1]]);
}

/** Writes a value as EDN. Equal values have the same text, and different ones have different texts. */
export function ednOf(value: unknown): string {
  if (value === null) return "nil";
  if (Array.isArray(value)) return `[${value.map(ednOf).join(" ")}]`;
  if (isEdnText(value)) return value.edn;
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}

function inOrder(texts: readonly string[]): string {
  return [...texts].sort().join(", ");
}

function readForms(scanner: Scanner, end: string, depth: number): unknown[] {
  const forms: unknown[] = [];
  scanner.at++;
  for (;;) {
    skipEdn(scanner, depth);
    if (scanner.take(end)) return forms;
    forms.push(readEdn(scanner, depth + 1));
  }
}

/** Reads what begins with `#`: a set, a tagged value, a regular expression, or an object that cannot be read back. */
function readDispatched(scanner: Scanner, depth: number): string {
  const what = scanner.text.charAt(scanner.at + 1);
  if (what === "{") {
    scanner.at++;
    return `#{${inOrder(readForms(scanner, "}", depth).map(ednOf))}}`;
  }
  if (what === '"') {
    scanner.at++;
    return `#${readQuoted(scanner)}`;
  }
  if (what === "<") return readUnreadable(scanner);
  const tag = scanner.match(TOKEN) ?? "#";
  const isWhole = what === "#" || what === "'";
  return isWhole ? tag : `${tag} ${ednOf(readEdn(scanner, depth + 1))}`;
}

/** Reads an object as Clojure printed it before version 1.7, such as `#<Atom@1f: 5>`. */
function readUnreadable(scanner: Scanner): string {
  const begin = scanner.at;
  let open = 0;
  do {
    const part = scanner.match(/[^<>\n]*[<>]/y);
    if (part === undefined) throw scanner.unexpected("EDN", "a > in this line");
    open += part.endsWith("<") ? 1 : -1;
  } while (open > 0);
  return scanner.text.slice(begin, scanner.at);
}

function readQuoted(scanner: Scanner): string {
  const { line } = scanner;
  const quoted = scanner.quoted();
  if (quoted === undefined) throw invalidAt(line, "truncated or invalid EDN: unterminated string");
  scanner.line += quoted.split("\n").length - 1;
  return quoted;
}

function unquote(quoted: string): string {
  const text = quoted.slice(1, -1);
  if (!text.includes("\\")) return text;
  return text.replace(ESCAPE, (_, unicode?: string, octal?: string, char = "") => {
    if (unicode !== undefined) return String.fromCharCode(Number.parseInt(unicode, 16));
    if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
    return ESCAPES[char] ?? char;
  });
}

function readToken(scanner: Scanner): unknown {
  const { at } = scanner;
  const token = scanner.match(TOKEN);
  if (token === undefined) throw scanner.unexpected("EDN", "a value");
  if (Object.hasOwn(WORDS, token)) return WORDS[token];
  if (!BEGINS_AS_NUMBER.test(token)) return { edn: token };
  if (WHOLE.test(token) || HEXADECIMAL.test(token)) return parseWhole(token.replace(/^\+|N$/g, ""));
  if (DOUBLE.test(token)) {
    const double = Number(token);
    return Number.isInteger(double) ? { edn: `${double === 0 ? 0 : double}.0` } : double;
  }
  // Decimals are equal if they differ only in zeros at the end.
  if (DECIMAL.test(token)) return { edn: token.replace(/(\.\d*?)0*M$/, "$1M").replace(".M", "M") };
  if (RATIO.test(token)) return { edn: token };
  scanner.at = at;
  throw scanner.unexpected("EDN", "a value");
}

/** A number, or a bigint beyond 2^53. */
export function parseWhole(digits: string): number | bigint {
  const number = Number(digits);
  if (!Number.isSafeInteger(number)) return BigInt(digits);
  return number === 0 ? 0 : number;
}
