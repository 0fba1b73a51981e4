import type { RaftError } from "../../../base/errors/errors.ts";
import type { ClientId } from "../history.ts";
import { inspectShort } from "../inspect-short.ts";
import { isEdnText, parseWhole } from "./edn.ts";
import { invalidAt } from "./scanner.ts";

/** The fields of calls, and those of Jepsen's events. */
const FIELD_NAMES = [
  ...["client", "op", "key", "value", "version", "expected", "ttlMs", "expiresAt", "applied", "output"],
  ...["call", "return", "outcome"],
  ...["process", "type", "f", "time", "index"],
] as const;
/** The fields by their names in lower case. */
const NAMES = new Map(FIELD_NAMES.map((name) => [name.toLowerCase(), name]));

/** Jepsen's names for operations of the key-value map. */
const SYNONYMS: Readonly<Record<string, string>> = { read: "get", write: "put" };

/** The most characters of a value that an error message shows. */
const MAX_SHOWN = 100;

/** The name of a field that is read. */
export type FieldName = (typeof FIELD_NAMES)[number];

/**
 * An item of a history file: a JSON object, an EDN map, or a line of a log. It is a call, or one of Jepsen's events.
 */
export interface HistoryItem {
  /** The line in which it begins, from 1. */
  readonly line: number;
  /** By name, whatever its case in the file, and without Clojure's colon. Unknown fields are left out. */
  readonly fields: Readonly<Partial<Record<FieldName, unknown>>>;
}

/** Picks the known fields. If several names differ only in case or in a colon, the one that needs no change wins. */
export function toFields(entries: Iterable<readonly [name: string, value: unknown]>): HistoryItem["fields"] {
  const fields: Partial<Record<FieldName, unknown>> = {};
  for (const [name, value] of entries) {
    const plain = NAMES.get(name.replace(/^:/, "").toLowerCase());
    if (plain !== undefined && (name === plain || fields[plain] === undefined)) fields[plain] = value;
  }
  return fields;
}

/**
 * Reads a word with a fixed meaning, such as an outcome, from a string or an EDN keyword. Returns it in lower case,
 * without colon or spaces; undefined if the value is neither.
 */
export function toWord(value: unknown): string | undefined {
  const text = isEdnText(value) ? value.edn : value;
  return typeof text === "string" ? text.trim().replace(/^:/, "").toLowerCase() : undefined;
}

/** Reads the name of an operation. Returns the name that the key-value map uses. */
export function toOp(value: unknown): string | undefined {
  const word = toWord(value);
  return word === undefined ? undefined : (SYNONYMS[word] ?? word);
}

/** Reads the name of a client. A number beyond 2^53 becomes a string of its digits. */
export function toClient(value: unknown): ClientId | undefined {
  if (typeof value === "bigint") return String(value);
  return typeof value === "string" || typeof value === "number" ? value : undefined;
}

/** Reads an integer. It may be a string, which is how the JSON of Protocol Buffers writes 64-bit numbers. */
export function toWhole(value: unknown): number | bigint | undefined {
  if (typeof value === "string" && /^-?\d+$/.test(value)) return parseWhole(value);
  return typeof value === "bigint" || Number.isSafeInteger(value) ? (value as number | bigint) : undefined;
}

/** The error for a field that is missing or has a wrong value. */
export function wrongField(line: number, name: string, expected: string, value: unknown): RaftError {
  if (value === undefined) return invalidAt(line, `${name}: missing`);
  return invalidAt(line, `${name}: expected ${expected}, got ${show(value)}`);
}

/** Formats a value for an error message, cut to {@link MAX_SHOWN} characters. */
export function show(value: unknown): string {
  const text = isEdnText(value) ? value.edn : inspectShort(value);
  return text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}…` : text;
}
