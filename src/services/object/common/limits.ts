import { inspect } from "node:util";
import { exceedsBytes } from "../../../base/bytes/bytes.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { integerIn } from "../../../base/options/option-types.ts";
import { isWellFormed } from "../../../machine/codec/well-formed.ts";

// The stated limits of objects. Together, a class name, an id and a timer's key fit into a key of the store.

/** The length of an id, of a timer's key and of the name of a class or consumer, in UTF-8 bytes. */
export const MAX_ID_BYTES = 512;
export const MAX_KEY_BYTES = 256;
export const MAX_NAME_BYTES = 64;
/** The stored size of an object of `open`, in characters. */
export const MAX_OBJECT_LENGTH = 64 << 20;
/** How many objects a call may use, and how deeply their methods may nest. */
export const MAX_REACH = 256;
export const MAX_DEPTH = 64;
/** How often a call may be interrupted for loading. Only one that picks other objects in each run gets near this. */
export const MAX_INTERRUPTIONS = 2_048;
/** The arguments of a scheduled call, in bytes. */
export const MAX_TIMER_BYTES = 1 << 20;
/** The result of a task, in bytes as it is stored. With others it must fit into one command. */
export const MAX_RESULT_BYTES = 256 << 10;
/** How many indexes a class may declare, how many fields each may have, and the length of a key in bytes. */
export const MAX_INDEXES = 32;
export const MAX_INDEX_FIELDS = 8;
export const MAX_INDEX_KEY_BYTES = 640;
/** How many distinct elements an index with `each` takes from one object. */
export const MAX_ELEMENTS = 4_096;
/** How many paths a filter may have, and how many values in all. */
export const MAX_FILTER_PATHS = 32;
export const MAX_FILTER_VALUES = 1_000;
/** The ids or items in a page of `list` or `find`. */
export const MAX_PAGE = 1_000;
/** The fields of one object in a page of an index, in characters. A replica reads them without a pause. */
export const MAX_FOUND_LENGTH = 2 << 20;

/** A class name is an identifier, so it has no slash. */
export const CLASS_NAME = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;

/**
 * Validates an id, a key or a name.
 * @throws RaftError `ERR_LIMIT_EXCEEDED` if it is too long; `ERR_INVALID_OPTION` if it is no string, is empty, or
 * contains NUL or a lone surrogate.
 */
export function checkName(what: string, name: unknown, maxBytes: number): string {
  if (typeof name !== "string" || name === "" || name.includes("\0") || !isWellFormed(name)) {
    const expected = typeof name === "string" ? "1 character or more, without NUL or lone surrogates" : "a string";
    throw invalidOption(what, expected, name);
  }
  if (!exceedsBytes(name, maxBytes)) return name;
  const message = `${what}: expected at most ${maxBytes} bytes, got ${Buffer.byteLength(name)}: ${quote(name)}; use its hash`;
  throw new RaftError("ERR_LIMIT_EXCEEDED", message);
}

/** @throws RaftError `ERR_INVALID_OPTION` if the prefix of a search is no string, or contains a lone surrogate. */
export function checkPrefix(prefix: unknown): void {
  if (typeof prefix === "string" && isWellFormed(prefix)) return;
  throw invalidOption("prefix", "a string without lone surrogates", prefix);
}

export function quote(value: unknown): string {
  return inspect(value, { depth: 1, maxStringLength: 60, breakLength: Number.POSITIVE_INFINITY });
}

/** The type of the option `limit`. */
export const PAGE_SIZE = integerIn(1, MAX_PAGE);
