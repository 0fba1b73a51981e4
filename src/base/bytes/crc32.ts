import { crc32 as zlibCrc32 } from "node:zlib";
import { MAX_HEAP_BYTES } from "./bytes.ts";

// CRC-32 as zlib computes it. zlib is nearly as fast for the short keys and values of a state machine, but a short
// array can abort Node.js 26.15 there: see `MAX_HEAP_BYTES`.

/** Longer ranges are left to zlib. */
const MAX_BYTES = 2 * MAX_HEAP_BYTES;
const POLYNOMIAL = 0xedb8_8320;

/**
 * The remainder of each byte. It is the XOR of the remainders of the byte's bits. Dividing each byte instead takes eight
 * times as many steps, enough to start V8's optimizing compiler in every thread.
 */
const TABLE = new Int32Array(256);
for (let bit = 128, remainder = 1; bit > 0; bit >>= 1) {
  remainder = (remainder >>> 1) ^ (remainder & 1 ? POLYNOMIAL : 0);
  for (let higher = 0; higher < 256; higher += 2 * bit) TABLE[higher + bit] = remainder ^ (TABLE[higher] as number);
}

/**
 * The CRC-32 of bytes, or of a text in UTF-8, as an unsigned integer. Short arrays never reach zlib.
 * @param initial the checksum of the preceding data.
 */
export function crc32(data: Uint8Array | string, initial = 0): number {
  if (typeof data === "string" || data.length > MAX_HEAP_BYTES) return zlibCrc32(data, initial);
  return checksumOfRange(initial, data, 0, data.length);
}

/** Equals `crc32(value.subarray(from), crc32(key, initial))`. */
export function keyedChecksum(initial: number, key: string, value: Uint8Array, from = 0): number {
  if (key.length > MAX_BYTES) return checksumOfRange(crc32(key, initial), value, from, value.length);
  let state = ~initial;
  let units = 0;
  for (let at = 0; at < key.length; at++) {
    const unit = key.charCodeAt(at);
    units |= unit;
    state = (TABLE[(state ^ unit) & 0xff] as number) ^ (state >>> 8);
  }
  return checksumOfRange(units < 0x80 ? ~state >>> 0 : crc32(key, initial), value, from, value.length);
}

/** Equals `crc32(bytes.subarray(from, to), initial)`. */
export function checksumOfRange(initial: number, bytes: Uint8Array, from: number, to: number): number {
  if (to - from > MAX_BYTES) return crc32(bytes.subarray(from, to), initial);
  let state = ~initial;
  for (let at = from; at < to; at++) state = (TABLE[(state ^ (bytes[at] as number)) & 0xff] as number) ^ (state >>> 8);
  return ~state >>> 0;
}
