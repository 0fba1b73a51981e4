import { types } from "node:util";
import { crc32 } from "../base/crc32.ts";

/** The most values hashed per result, since a result may be circular. */
const MAX_PARTS = 100_000;
const MAX_DEPTH = 64;
/** Longer strings are hashed with the native CRC-32. */
const MAX_SHORT_TEXT = 64;

/** Adds a 32-bit word to a running hash. */
export function mix(digest: number, word: number): number {
  const mixed = Math.imul(digest ^ word, 0x9e3779b1) + 1;
  return mixed ^ (mixed >>> 15);
}

const float = new Float64Array(1);
const words = new Int32Array(float.buffer);
let parts = 0;

/** A 32-bit hash that is equal for results that a client cannot distinguish. Key order is ignored. */
export function digestOf(result: unknown): number {
  parts = 0;
  try {
    return hash(result, 0);
  } catch {
    // A getter threw, or the result is too large to hash.
    return 0;
  }
}

function hash(value: unknown, depth: number): number {
  if (++parts > MAX_PARTS || depth > MAX_DEPTH) throw new RangeError("too large");
  if (typeof value === "number") {
    // NaN has many bit patterns, and adding 0 turns -0 into 0.
    if (Number.isNaN(value)) return 9;
    float[0] = value + 0;
    return mix(mix(1, words[0] as number), words[1] as number);
  }
  if (typeof value === "string") return hashText(value);
  if (typeof value === "function") return 2;
  if (typeof value !== "object" || value === null) return mix(3, hashText(String(value)));
  let digest = Array.isArray(value) ? 4 : 8;
  if (Array.isArray(value)) for (const item of value) digest = mix(digest, hash(item, depth + 1));
  else if (types.isUint8Array(value)) digest = mix(5, crc32(value));
  else if (types.isDate(value)) digest = mix(6, hash(value.getTime(), depth));
  else
    for (const [key, item] of Object.entries(value)) digest = (digest + mix(hashText(key), hash(item, depth + 1))) | 0;
  return digest;
}

function hashText(text: string): number {
  if (text.length > MAX_SHORT_TEXT) return crc32(text) | 0;
  let digest = 7;
  for (let at = 0; at < text.length; at++) digest = mix(digest, text.charCodeAt(at));
  return digest;
}
