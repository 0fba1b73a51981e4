import { crc32 } from "node:zlib";

// CRC-32 as zlib computes it. For the short keys and values of a state machine, a call into zlib costs several times as
// much as the checksum itself, and was a sixth of a save.

/** Longer values are left to zlib. */
const MAX_BYTES = 128;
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

/** The remainders of each byte followed by 0 to 3 zeros ("slicing by four"). A start needs too few checksums for it to pay. */
let slices: Int32Array | undefined;
let checksums = 0;
const CHECKSUMS_BEFORE_SLICING = 1_000;

function createSlices(): Int32Array {
  const created = new Int32Array(4 * 256);
  created.set(TABLE);
  for (let at = 256; at < created.length; at++) {
    const before = created[at - 256] as number;
    created[at] = (TABLE[before & 0xff] as number) ^ (before >>> 8);
  }
  return created;
}

/** Equals `crc32(value.subarray(from), crc32(key, initial))`. */
export function keyedChecksum(initial: number, key: string, value: Uint8Array, from = 0): number {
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
  let at = from;
  if (slices === undefined && ++checksums === CHECKSUMS_BEFORE_SLICING) slices = createSlices();
  for (const table = slices; table !== undefined && at + 4 <= to; at += 4) {
    state =
      (table[768 + ((state ^ (bytes[at] as number)) & 0xff)] as number) ^
      (table[512 + (((state >>> 8) ^ (bytes[at + 1] as number)) & 0xff)] as number) ^
      (table[256 + (((state >>> 16) ^ (bytes[at + 2] as number)) & 0xff)] as number) ^
      (table[(state >>> 24) ^ (bytes[at + 3] as number)] as number);
  }
  for (; at < to; at++) state = (TABLE[(state ^ (bytes[at] as number)) & 0xff] as number) ^ (state >>> 8);
  return ~state >>> 0;
}
