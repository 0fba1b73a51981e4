/*
 * The form in which the cache of reads keeps a value, so that its memory has a known bound. A record becomes two arrays:
 * as an object it may have hidden classes of its own, and `{ 1000: true }` takes 12 KB.
 *
 * The value must come from the decoder, whose strings are never slices that keep a longer text alive.
 *
 * Measured gain over keeping the encoded bytes, whose strings each hit must decode: a hit takes half the time.
 */

// Upper bounds in bytes, for V8 with pointers of 8 bytes.
/** A pointer to a value, and a boxed number, a bigint, or the header and padding of a string. */
const ITEM_BYTES = 32;
/** An array without its items. */
const ARRAY_BYTES = 48;
/** What a name takes in V8's table of names. */
const NAME_BYTES = 24;
const DATE_BYTES = 128;
/** A `Uint8Array` without its bytes: 200 on the heap, and about 350 for the records of its buffer outside it. */
const BUFFER_BYTES = 768;

class KeptRecord {
  readonly names: readonly string[];
  readonly values: readonly unknown[];

  constructor(record: object) {
    this.names = Object.keys(record);
    this.values = Object.values(record).map(toKept);
  }
}

/** The most memory that `toKept` takes for a value, in bytes. */
export function keptBytes(value: unknown): number {
  if (typeof value === "string") return ITEM_BYTES + textBytes(value);
  if (typeof value !== "object" || value === null) return ITEM_BYTES;
  if (Array.isArray(value)) return value.reduce((sum, item) => sum + keptBytes(item), ITEM_BYTES + ARRAY_BYTES);
  if (value instanceof Uint8Array) return BUFFER_BYTES + value.length;
  if (!isRecord(value)) return DATE_BYTES;
  const names = Object.keys(value);
  return keptBytes(names) + NAME_BYTES * names.length + keptBytes(Object.values(value));
}

/** The decoder makes strings with one byte for each character if they are ASCII, and with at most two otherwise. */
function textBytes(text: string): number {
  return Buffer.byteLength(text) === text.length ? text.length : 2 * text.length;
}

/** Converts a value. The result shares only strings with it. */
export function toKept(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(toKept);
  return isRecord(value) ? new KeptRecord(value) : copyOf(value);
}

/** The inverse of {@link toKept}. The result shares only strings with the kept form. */
export function fromKept(kept: unknown): unknown {
  if (typeof kept !== "object" || kept === null) return kept;
  if (Array.isArray(kept)) return kept.map(fromKept);
  if (!(kept instanceof KeptRecord)) return copyOf(kept);
  const { names, values } = kept;
  const record: Record<string, unknown> = {};
  for (let at = 0; at < names.length; at++) record[names[at] as string] = fromKept(values[at]);
  return record;
}

/** Copies a byte array, without the rest of its buffer, or a date. */
function copyOf(value: object): object {
  return value instanceof Uint8Array ? new Uint8Array(value) : structuredClone(value);
}

function isRecord(value: object): boolean {
  return Object.getPrototypeOf(value) === Object.prototype;
}
