/*
 * Reads and writes little-endian numbers in a byte array like a DataView, including the RangeError when out of bounds.
 * Creating a DataView for a few numbers takes ten times as long as reading them.
 */

const scratch = new Uint8Array(8);
const float = new Float64Array(scratch.buffer);
/** Reverses the order of eight bytes on a big-endian machine. */
const FLIP = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1 ? 0 : 7;

function outside(bytes: Uint8Array, at: number, size: number): RangeError {
  return new RangeError(`${size} bytes at ${at} are not within ${bytes.length}`);
}

export function getUint32(bytes: Uint8Array, at: number): number {
  if (at < 0 || at + 4 > bytes.length) throw outside(bytes, at, 4);
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8) | ((bytes[at + 2] as number) << 16);
  return (low | ((bytes[at + 3] as number) << 24)) >>> 0;
}

export function setUint32(bytes: Uint8Array, at: number, value: number): void {
  if (at < 0 || at + 4 > bytes.length) throw outside(bytes, at, 4);
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

export function getFloat64(bytes: Uint8Array, at: number): number {
  if (at < 0 || at + 8 > bytes.length) throw outside(bytes, at, 8);
  for (let byte = 0; byte < 8; byte++) scratch[byte ^ FLIP] = bytes[at + byte] as number;
  return small(float[0] as number);
}

/**
 * Returns the number as a small integer (Smi) if it is one, as most indexes and terms are. V8 stores those without
 * allocating.
 */
export function small(value: number): number {
  const integer = value | 0;
  return integer === value ? integer : value;
}

export function setFloat64(bytes: Uint8Array, at: number, value: number): void {
  if (at < 0 || at + 8 > bytes.length) throw outside(bytes, at, 8);
  float[0] = value;
  for (let byte = 0; byte < 8; byte++) bytes[at + byte] = scratch[byte ^ FLIP] as number;
}

/** The length from which the call into Node.js pays for itself. */
const MIN_FILLED_BYTES = 512;

/**
 * Like `target.set(source, at)`, where either array may be in shared memory. V8 copies shared memory byte by byte,
 * which takes twelve times as long.
 */
export function copyShared(source: Uint8Array, target: Uint8Array, at: number): void {
  if (source.length < MIN_FILLED_BYTES) target.set(source, at);
  else Buffer.prototype.fill.call(target, source, at, at + source.length);
}

/**
 * V8 keeps arrays of up to this length in its heap. Node.js 26.15 can abort if a fast API call has to move one out, so
 * such arrays are passed neither to `Buffer.compare`, which `equals` also calls, nor to zlib's `crc32`.
 */
export const MAX_HEAP_BYTES = 64;

/** Like `Buffer.compare`: -1 if the first array sorts first, 1 if the second does, and 0 if they are equal. */
export function compareBytes(one: Uint8Array, other: Uint8Array): number {
  const length = Math.min(one.length, other.length);
  if (length > MAX_HEAP_BYTES) return Buffer.compare(one, other);
  for (let at = 0; at < length; at++) {
    if (one[at] !== other[at]) return Math.sign((one[at] as number) - (other[at] as number));
  }
  return Math.sign(one.length - other.length);
}

/** Whether two arrays hold the same bytes. */
export function equalBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && compareBytes(one, other) === 0;
}

/** Whether a text is longer than this in UTF-8. A UTF-16 code unit takes at most 3 bytes, so short ones are not counted. */
export function exceedsBytes(text: string, maxBytes: number): boolean {
  return text.length * 3 > maxBytes && Buffer.byteLength(text) > maxBytes;
}
