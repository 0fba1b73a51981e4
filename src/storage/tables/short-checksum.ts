import { crc32 } from "node:zlib";

// CRC-32 as zlib computes it. For the short keys and values of a state machine, a call into zlib costs several times as
// much as the checksum itself, and was a sixth of a save.

/** Longer values are left to zlib. */
const MAX_BYTES = 128;
const POLYNOMIAL = 0xedb8_8320;

const TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let remainder = byte;
  for (let bit = 0; bit < 8; bit++) remainder = (remainder >>> 1) ^ (remainder & 1 ? POLYNOMIAL : 0);
  return remainder;
});

/** Equals `crc32(value.subarray(from), crc32(key, initial))`. */
export function keyedChecksum(initial: number, key: string, value: Uint8Array, from = 0): number {
  let state = ~initial;
  let units = 0;
  for (let at = 0; at < key.length; at++) {
    const unit = key.charCodeAt(at);
    units |= unit;
    state = (TABLE[(state ^ unit) & 0xff] as number) ^ (state >>> 8);
  }
  if (units >= 0x80) state = ~crc32(key, initial);
  const { length } = value;
  if (length - from > MAX_BYTES) return crc32(value.subarray(from), ~state >>> 0);
  for (let at = from; at < length; at++)
    state = (TABLE[(state ^ (value[at] as number)) & 0xff] as number) ^ (state >>> 8);
  return ~state >>> 0;
}
