import { types } from "node:util";
import { crc32 } from "../base/bytes/crc32.ts";

/*
 * The hash of a command's result. Hosts on etcd exchange `digestOf`, and a host stops if its own differs. So a change of
 * its values needs a new format of etcd's prefix. Any change of the walk needs a new format of the peers' evidence.
 */

const MAX_DEPTH = 64;
/** Longer strings are hashed with the native CRC-32. */
const MAX_SHORT_TEXT = 64;

const Tag = { number: 1, function: 2, primitive: 3, array: 4, bytes: 5, date: 6, text: 7, record: 8, nan: 9 } as const;

/** How much of a result is read. */
export interface Reading {
  /** The most values in a result that has a hash, including the result itself. This also ends a cycle. */
  readonly maxValues: number;
  readonly hashText: (text: string) => number;
  /** Whether a typed array counts by its bytes, rather than by its numbers. */
  readonly isBytes: (view: ArrayBufferView) => boolean;
  readonly hashBytes: (bytes: Uint8Array) => number;
  /** The keys of the fields that count. */
  readonly keysOf: (record: Record<string, unknown>) => readonly string[];
}

/** Arrays of floats count by their numbers, since the bits of a NaN differ between processors. */
const IN_FULL: Reading = {
  maxValues: 100_000,
  hashText,
  isBytes: types.isUint8Array,
  hashBytes: crc32,
  keysOf: Object.keys,
};

/** Adds a 32-bit word to a running hash. */
export function mix(digest: number, word: number): number {
  const mixed = Math.imul(digest ^ word, 0x9e3779b1) + 1;
  return mixed ^ (mixed >>> 15);
}

const float = new Float64Array(1);
const words = new Int32Array(float.buffer);
/** How many more values the current result may have. Negative once it is too large. */
let budget = 0;

/** A 32-bit hash that is equal for results that a client cannot distinguish, and 0 for those that have none. */
export function digestOf(result: unknown): number {
  return hashResult(result, IN_FULL) ?? 0;
}

/** A 32-bit hash that ignores the order of keys. Undefined if the result is too large or too deep, or a getter throws. */
export function hashResult(result: unknown, reading: Reading): number | undefined {
  budget = reading.maxValues;
  try {
    const digest = hash(result, reading, 0);
    return budget < 0 ? undefined : digest;
  } catch {
    return undefined;
  }
}

function hash(value: unknown, reading: Reading, depth: number): number {
  budget = depth > MAX_DEPTH ? -1 : budget - 1;
  if (budget < 0) return 0;
  if (typeof value === "number") return hashNumber(value);
  if (typeof value === "string") return reading.hashText(value);
  if (typeof value === "function") return Tag.function;
  if (typeof value !== "object" || value === null) return mix(Tag.primitive, reading.hashText(String(value)));
  if (ArrayBuffer.isView(value) && reading.isBytes(value)) return mix(Tag.bytes, reading.hashBytes(bytesOf(value)));
  if (Array.isArray(value)) {
    let digest: number = Tag.array;
    for (let at = 0; at < value.length && budget >= 0; at++) digest = mix(digest, hash(value[at], reading, depth + 1));
    return digest;
  }
  const record = value as Record<string, unknown>;
  const keys = reading.keysOf(record);
  if (keys.length === 0 && types.isDate(value)) return mix(Tag.date, hashNumber(value.getTime()));
  let digest: number = Tag.record;
  for (const key of keys) {
    if (budget < 0) break;
    digest = (digest + mix(reading.hashText(key), hash(record[key], reading, depth + 1))) | 0;
  }
  return digest;
}

function bytesOf(view: ArrayBufferView): Uint8Array {
  return view instanceof Uint8Array ? view : new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
}

function hashNumber(value: number): number {
  // NaN has many bit patterns, and adding 0 turns -0 into 0.
  if (Number.isNaN(value)) return Tag.nan;
  float[0] = value + 0;
  return mix(mix(Tag.number, words[0] as number), words[1] as number);
}

/** A 32-bit hash of a whole string. */
export function hashText(text: string): number {
  if (text.length > MAX_SHORT_TEXT) return crc32(text) | 0;
  let digest: number = Tag.text;
  for (let at = 0; at < text.length; at++) digest = mix(digest, text.charCodeAt(at));
  return digest;
}
