import { equalBytes } from "../../base/bytes/bytes.ts";

/*
 * Reads and writes parts of MessagePack in place, without decoding whole values. It supports only the encodings that
 * flotilla's encoder writes.
 */

/** The header size (type and length) of the string at `at`; 0 if no string starts there. */
export function textHead(bytes: Uint8Array, at: number): number {
  const type = bytes[at] as number;
  if (type >= 0xa0 && type < 0xc0) return 1;
  switch (type) {
    case 0xd9:
      return 2;
    case 0xda:
      return 3;
    case 0xdb:
      return 5;
    default:
      return 0;
  }
}

/** The size in bytes of the text of the string at `at`. `head` is the result of `textHead`. */
export function textLength(bytes: Uint8Array, at: number, head: number): number {
  return head === 1 ? (bytes[at] as number) & 0x1f : bigEndian(bytes, at + 1, head - 1);
}

/** Whether all bytes from `start` to `end` are ASCII. */
export function isAscii(bytes: Uint8Array, start: number, end: number): boolean {
  let all = 0;
  for (let at = start; at < end; at++) all |= bytes[at] as number;
  return all < 0x80;
}

/** The end of the value that starts at `at`; 0 for undefined, dates, arrays and objects, which are not supported. */
export function endOfPlain(bytes: Uint8Array, at: number): number {
  const type = bytes[at] as number;
  const head = textHead(bytes, at);
  if (head > 0) return at + head + textLength(bytes, at, head);
  if (type < 0x80 || type >= 0xe0) return at + 1;
  switch (type) {
    case 0xc0:
    case 0xc2:
    case 0xc3:
      return at + 1;
    case 0xc4:
      return at + 2 + bigEndian(bytes, at + 1, 1);
    case 0xc5:
      return at + 3 + bigEndian(bytes, at + 1, 2);
    case 0xc6:
      return at + 5 + bigEndian(bytes, at + 1, 4);
    case 0xcc:
    case 0xd0:
      return at + 2;
    case 0xcd:
    case 0xd1:
      return at + 3;
    case 0xce:
    case 0xd2:
      return at + 5;
    case 0xcb:
    case 0xcf:
    case 0xd3:
      return at + 9;
    default:
      return 0;
  }
}

/** The end of the value that starts at `at`, with all that it contains; 0 if a part of it is not supported. */
export function endOfValue(bytes: Uint8Array, at: number): number {
  let end = at;
  for (let left = 1; left > 0; left--) {
    const type = bytes[end] as number;
    if (type >= 0x80 && type < 0xa0) {
      left += (type & 0x0f) * (type < 0x90 ? 2 : 1);
      end++;
    } else if (type >= 0xdc && type <= 0xdf) {
      const size = type & 1 ? 4 : 2;
      left += bigEndian(bytes, end + 1, size) * (type >= 0xde ? 2 : 1);
      end += 1 + size;
    } else if (type >= 0xd4 && type <= 0xd8) end += 2 + (1 << (type - 0xd4));
    else if (type === 0xc7) end += 3 + bigEndian(bytes, end + 1, 1);
    else end = endOfPlain(bytes, end);
    if (!(end > at)) return 0;
  }
  return end;
}

/** {@link endOfDecodable} gives up on values that are nested deeper. */
const MAX_DEPTH = 32;
const PROTO = Buffer.from("__proto__");
/** The extension type of dates. */
const DATE = 0xff;

/**
 * The end of the value that starts at `at`, if the decoder is sure to accept it and it ends by `end`. Otherwise 0. Unlike
 * {@link endOfValue}, it takes bytes that were never decoded.
 */
export function endOfDecodable(bytes: Uint8Array, at: number, end: number, depth = 0): number {
  if (at >= end) return 0;
  const type = bytes[at] as number;
  const isShort = type >= 0x80 && type < 0xa0;
  if (!isShort && (type < 0xdc || type > 0xdf)) {
    const after = endOfPlain(bytes, at) || endOfExtension(bytes, at);
    return after <= end ? after : 0;
  }
  if (depth === MAX_DEPTH) return 0;
  const isRecord = isShort ? type < 0x90 : type >= 0xde;
  const head = isShort ? 0 : type & 1 ? 4 : 2;
  let next = at + 1 + head;
  if (next > end) return 0;
  for (let left = isShort ? type & 0x0f : bigEndian(bytes, at + 1, head); left > 0 && next > 0; left--) {
    if (isRecord) next = endOfKey(bytes, next);
    if (next > 0) next = endOfDecodable(bytes, next, end, depth + 1);
  }
  return next;
}

/** The end of a record's key; 0 unless that is a string other than `__proto__`. */
function endOfKey(bytes: Uint8Array, at: number): number {
  const head = textHead(bytes, at);
  if (head === 0) return 0;
  const [start, length] = [at + head, textLength(bytes, at, head)];
  const isProto = length === PROTO.length && equalBytes(PROTO, bytes.subarray(start, start + length));
  return isProto ? 0 : start + length;
}

/** The end of undefined, or of a date between 1970 and 2514; 0 for any other value. */
function endOfExtension(bytes: Uint8Array, at: number): number {
  const [type, extension] = [bytes[at], bytes[at + 1]];
  if (type === 0xd4 && extension === 0) return at + 3;
  if (type === 0xd6 && extension === DATE) return at + 6;
  return type === 0xd7 && extension === DATE ? at + 10 : 0;
}

/*
 * Integers are read and written through lookup tables, so that all sizes take the same code path. Versions grow slowly,
 * and V8 would deoptimize the whole put path each time one of them took a new branch.
 */

/** The size of an encoded number, by the count of its leading zero bits. */
const UINT_BYTES = Uint8Array.from({ length: 33 }, (_, zeros) =>
  zeros > 24 ? 1 : zeros > 23 ? 2 : zeros > 15 ? 3 : 5,
);
/** The first byte of an encoded number, by its size. 0: that byte is the number itself. */
const UINT_TYPES = Uint8Array.of(0, 0, 0xcc, 0xcd, 0, 0xce);
/** The bits of its last four bytes that are the number, by its size. */
const UINT_MASKS = Int32Array.of(0, 0xff, 0xff, 0xffff, 0, -1);
/** The size of an encoded number, by its first byte. 0: no such number begins with that byte. */
const UINT_SIZES = Uint8Array.from({ length: 256 }, (_, type) =>
  type < 0x80 ? 1 : Math.max(0, UINT_TYPES.indexOf(type)),
);

/** The encoded size of an integer from 0 to 2^32 - 1. */
export function uintBytes(value: number): number {
  return UINT_BYTES[Math.clz32(value)] as number;
}

/** The integer from 0 to 2^32 - 1 at `at`; undefined if another kind of value starts there. */
export function uintAt(bytes: Uint8Array, at: number): number | undefined {
  const type = bytes[at] as number;
  const size = UINT_SIZES[type];
  const head = type >> 7;
  return size ? bigEndian(bytes, at + head, size - head) : undefined;
}

/** Like {@link uintAt}, but 0 for another value. There must be four bytes before `at`. */
export function uintIn(view: DataView, at: number): number {
  const size = UINT_SIZES[view.getUint8(at)] as number;
  return (view.getInt32(at + size - 4) & (UINT_MASKS[size] as number)) >>> 0;
}

/** Writes a whole number from 0 to 2^32 - 1 so that it ends at `end`. Up to three bytes before it change too. */
export function writeUintBefore(view: DataView, end: number, value: number): void {
  const size = uintBytes(value);
  view.setUint32(end - 4, value);
  view.setUint8(end - size, UINT_TYPES[size] || value);
}

function bigEndian(bytes: Uint8Array, at: number, size: number): number {
  let value = 0;
  for (let byte = 0; byte < size; byte++) value = value * 256 + (bytes[at + byte] as number);
  return value;
}
