import { crc32 } from "../../../base/bytes/crc32.ts";
import type { Applied } from "../../../machine/apply.ts";
import { hashResult, hashText, mix, type Reading } from "../../../machine/result-hash.ts";

/**
 * A result with more values counts only by its type, and an array also by its length. Every peer digests every result,
 * so the cost must be bounded.
 */
const MAX_VALUES = 64;
/** Of a longer string or byte array, only the length and this many units at each end count. */
const END_LENGTH = 2_048;
/** A longer string counts only by its length. Reading any part of a concatenated string would copy all of it. */
const MAX_TEXT_LENGTH = 65_536;

const Tag = { error: 1, large: 2 } as const;

const BOUNDED: Reading = {
  maxValues: 1 + MAX_VALUES,
  hashText: hashEndsOfText,
  isBytes: () => true,
  hashBytes: hashEndsOfBytes,
  keysOf,
};

/** For each record that has had more than {@link MAX_VALUES} fields, the keys of one more than that. */
const largeRecords = new WeakMap<object, readonly string[]>();

/**
 * A 32-bit digest of a command's outcome. An error counts by its name, and the order of keys is ignored. Never throws.
 */
export function digestOutcome({ result, threw }: Applied): number {
  if (threw !== undefined) return mix(Tag.error, hashEndsOfText(threw.name));
  return hashResult(result, BOUNDED) ?? (Array.isArray(result) ? mix(Tag.large, result.length) : Tag.large);
}

/**
 * The keys of a record, or enough of them to make it too large. A field that is undefined counts as absent, since a
 * snapshot in JSON drops it.
 *
 * Listing keys takes time in proportion to their number, so a large record is listed once. Its remembered keys are
 * verified at each use: the record may have shrunk, and must then get the same digest as in a replay that has not seen it
 * before.
 */
function keysOf(fields: Record<string, unknown>): readonly string[] {
  const isSet = (key: string) => Object.hasOwn(fields, key) && fields[key] !== undefined;
  const remembered = largeRecords.get(fields);
  if (remembered?.every(isSet)) return remembered;
  const keys = Object.keys(fields);
  if (keys.length <= MAX_VALUES) return keys.filter((key) => fields[key] !== undefined);
  // The last keys are the newest, and so the least likely to be deleted from a queue or a cache.
  const last: string[] = [];
  for (let at = keys.length - 1; at >= 0 && last.length <= MAX_VALUES; at--) {
    if (isSet(keys[at] as string)) last.push(keys[at] as string);
  }
  if (last.length > MAX_VALUES) largeRecords.set(fields, last);
  return last;
}

function hashEndsOfText(text: string): number {
  if (text.length > MAX_TEXT_LENGTH) return text.length;
  if (text.length <= 2 * END_LENGTH) return hashText(text);
  return mix(text.length, hashText(text.slice(0, END_LENGTH) + text.slice(-END_LENGTH)));
}

function hashEndsOfBytes(bytes: Uint8Array): number {
  if (bytes.length <= 2 * END_LENGTH) return crc32(bytes);
  return mix(mix(bytes.length, crc32(bytes.subarray(0, END_LENGTH))), crc32(bytes.subarray(-END_LENGTH)));
}
