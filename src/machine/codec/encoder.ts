import { setFloat64 } from "../../base/bytes/bytes.ts";
import { unfilledBytes } from "../../base/bytes/unfilled-bytes.ts";
import type { ByteRange } from "../../raft/entry.ts";
import { isWellFormed } from "./well-formed.ts";

/*
 * A MessagePack encoder for common values. It validates and encodes a value in one pass, and writes the same bytes as
 * msgpackr. It bails out on uncommon values and on those that cannot be encoded. codec.ts then validates the value, and
 * either falls back to msgpackr or throws an error that says what is wrong.
 *
 * With validation and msgpackr in place of this file and decoder.ts, a command took 1.3 to 1.5 times the CPU, with 1,000
 * outstanding.
 */

/** The size of a slab: a buffer that consecutive values share. */
const SLAB_BYTES = 64 << 10;
/**
 * A value that does not fit into the rest of the slab moves to a new slab, or to a dedicated buffer if it is longer
 * than this.
 */
const MAX_SHARED_BYTES = SLAB_BYTES / 4;
/** The encoder bails out on values that are nested deeper. */
const MAX_DEPTH = 32;
/** Strings of up to this many UTF-16 units are encoded in JavaScript, which is faster than a call into Node.js. */
const MAX_SHORT_UNITS = 24;
/** For strings of up to this many units, the encoder reserves the worst-case size. It measures longer ones. */
const MAX_UNCOUNTED_UNITS = 256;
/** The maximum number of UTF-8 bytes per UTF-16 unit. */
const MAX_BYTES_PER_UNIT = 3;
/** The maximum by which the space reserved for a string exceeds its actual size. */
const MAX_UNCOUNTED_BYTES = MAX_UNCOUNTED_UNITS * MAX_BYTES_PER_UNIT + 16;
/** The maximum size of the header (type and length) of a string or byte array. */
const MAX_HEAD_BYTES = 5;

const NOT_ASCII = 0x80;
/** The bytes of a float64 in little-endian order. They are written in reverse. */
const littleEndian = new Uint8Array(8);

// Node's own method, called on a Uint8Array, so that no Buffer is created for it.
const { utf8Write } = Buffer.prototype as unknown as {
  utf8Write(this: Uint8Array, text: string, at: number): number;
};

const isOwn = Object.prototype.hasOwnProperty;

/** A value that is encoded already. The encoder copies its bytes. */
export class Encoded {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/** Encodes one value after another into shared buffers. With msgpackr in its place, a cluster takes a fifth fewer puts. */
export class Encoder {
  #slab = unfilledBytes(SLAB_BYTES);
  /** Where the free part of the slab begins. */
  #taken = 0;
  /** The buffer of the current value, which is written from `#start` to `#at`: the slab, or a dedicated buffer. */
  #target = this.#slab;
  #start = 0;
  #at = 0;
  /** The approximate size limit of the current value. */
  #maxBytes = Number.POSITIVE_INFINITY;
  /** Whether a value is being encoded. If one of its getters reenters the encoder, the inner call bails out. */
  #isBusy = false;

  /**
   * @param maxBytes the encoder bails out on a larger value.
   * @returns bytes that may be retained, and that share their buffer with other values. Undefined if the encoder bails
   * out.
   */
  encode(value: unknown, maxBytes = Number.POSITIVE_INFINITY): Uint8Array | undefined {
    const range = this.encodeRange(value, maxBytes, 0);
    return range && viewOf(range);
  }

  /**
   * Like {@link encode}, but creates no view of the bytes.
   * @param apart how many bytes to leave free after the previous value, if both share a buffer.
   */
  encodeRange(value: unknown, maxBytes: number, apart: number): ByteRange | undefined {
    const range = this.#write(value, maxBytes, apart);
    if (range === undefined || range.end - range.start > maxBytes) return undefined;
    if (range.bytes === this.#slab) this.#taken = range.end;
    return range;
  }

  /** Like {@link encode}, but the bytes are valid only until the next value is encoded. */
  encodeTransient(value: unknown): Uint8Array | undefined {
    const range = this.#write(value, Number.POSITIVE_INFINITY, 0);
    return range && viewOf(range);
  }

  #write(value: unknown, maxBytes: number, apart: number): ByteRange | undefined {
    if (this.#isBusy) return undefined;
    this.#start = Math.min(this.#taken + apart, this.#slab.length);
    this.#at = this.#start;
    this.#maxBytes = maxBytes;
    this.#isBusy = true;
    try {
      if (this.#value(value, 0)) return { bytes: this.#target, start: this.#start, end: this.#at };
    } catch {
      // The value is too large, or a getter threw. The check in codec.ts will report it.
    } finally {
      this.#isBusy = false;
      // A comparison is cheaper than a store, which needs a write barrier.
      if (this.#target !== this.#slab) this.#target = this.#slab;
    }
    return undefined;
  }

  /** Writes a value. @returns false if the encoder bails out. */
  #value(value: unknown, depth: number): boolean {
    // Not a `switch`, for which V8 would materialize the type name.
    if (typeof value === "string") return this.#text(value);
    if (typeof value === "number") this.#number(value);
    else if (typeof value === "boolean") this.#byte(value ? 0xc3 : 0xc2);
    else if (value === undefined) this.#uint(0xd4, 0, 2);
    else if (value === null) this.#byte(0xc0);
    else return typeof value === "object" && depth < MAX_DEPTH && this.#object(value, depth + 1);
    return true;
  }

  #object(value: object, depth: number): boolean {
    if (Array.isArray(value)) {
      // Read once, since a getter may change the length of the array while it is encoded.
      const { length } = value;
      this.#head(length, 0x90, 16, 0xdc);
      for (let at = 0; at < length; at++) if (!this.#value(value[at], depth)) return false;
      return true;
    }
    const prototype: unknown = Object.getPrototypeOf(value);
    if (prototype === Object.prototype) return this.#map(value as Record<string, unknown>, depth);
    if (prototype === Uint8Array.prototype || prototype === Buffer.prototype) return this.#bytes(value as Uint8Array);
    if (prototype !== Encoded.prototype) return false;
    this.#copy((value as Encoded).bytes);
    return true;
  }

  #copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#target.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #map(value: Record<string, unknown>, depth: number): boolean {
    const head = this.#at - this.#start;
    this.#byte(0);
    let count = 0;
    // V8 reads values fastest in `for...in`, where it knows the answer of `hasOwnProperty` without calling it.
    for (const key in value) {
      if (!isOwn.call(value, key) || key === "__proto__") return false;
      if (!this.#text(key) || !this.#value(value[key], depth)) return false;
      count++;
    }
    if (count < 16) this.#target[this.#start + head] = 0x80 | count;
    else this.#lengthenHead(head, count);
    return true;
  }

  /** Widens the one-byte header of a map with 16 keys or more. @param head the header's offset from `#start`. */
  #lengthenHead(head: number, count: number): void {
    const more = count < 0x1_0000 ? 2 : 4;
    this.#reserve(more);
    const end = this.#at;
    this.#at = this.#start + head;
    this.#target.copyWithin(this.#at + more, this.#at, end);
    this.#head(count, 0x80, 16, 0xde);
    this.#at = end + more;
  }

  #bytes(value: Uint8Array): boolean {
    // An own property `length` hides the real length.
    if (Object.hasOwn(value, "length")) return false;
    const { length } = value;
    this.#reserve(length + MAX_HEAD_BYTES);
    if (length < 0x100) this.#uint(0xc4, length, 1);
    else if (length < 0x1_0000) this.#uint(0xc5, length, 2);
    else this.#uint(0xc6, length, 4);
    this.#target.set(value, this.#at);
    this.#at += length;
    return true;
  }

  #text(text: string): boolean {
    if (text.length <= MAX_SHORT_UNITS && this.#shortText(text)) return true;
    const counted = text.length > MAX_UNCOUNTED_UNITS;
    if (counted && text.length > this.#maxBytes) return false;
    this.#reserve((counted ? Buffer.byteLength(text) : text.length * MAX_BYTES_PER_UNIT) + MAX_HEAD_BYTES);
    const begin = this.#at + headBytes(text.length);
    const length = utf8Write.call(this.#target, text, begin);
    // If there are as many bytes as units, the text is ASCII. Otherwise it may contain a lone surrogate, which was
    // written as a replacement character.
    if (length !== text.length && !isWellFormed(text)) return false;
    const moved = this.#at + headBytes(length);
    if (moved > begin) this.#target.copyWithin(moved, begin, begin + length);
    if (length < 0x20) this.#byte(0xa0 | length);
    else if (length < 0x100) this.#uint(0xd9, length, 1);
    else if (length < 0x1_0000) this.#uint(0xda, length, 2);
    else this.#uint(0xdb, length, 4);
    this.#at = moved + length;
    return true;
  }

  /** Writes a short string. @returns false if it is not ASCII; then nothing was written. */
  #shortText(text: string): boolean {
    const { length } = text;
    this.#reserve(length + 1);
    const target = this.#target;
    const begin = this.#at + 1;
    let all = 0;
    for (let at = 0; at < length; at++) {
      const unit = text.charCodeAt(at);
      all |= unit;
      target[begin + at] = unit;
    }
    if (all >= NOT_ASCII) return false;
    target[begin - 1] = 0xa0 | length;
    this.#at = begin + length;
    return true;
  }

  /** Writes the type and length of an array or map: in one byte if it has fewer than `few` items. */
  #head(count: number, short: number, few: number, long: number): void {
    if (count < few) this.#byte(short | count);
    else if (count < 0x1_0000) this.#uint(long, count, 2);
    else this.#uint(long + 1, count, 4);
  }

  #number(value: number): void {
    if (value >>> 0 === value) {
      if (value < 0x80) this.#byte(value);
      else if (value < 0x100) this.#uint(0xcc, value, 1);
      else if (value < 0x1_0000) this.#uint(0xcd, value, 2);
      else this.#uint(0xce, value, 4);
    } else if (value >> 0 === value) {
      if (value >= -0x20) this.#byte(value);
      else if (value >= -0x80) this.#uint(0xd0, value, 1);
      else if (value >= -0x8000) this.#uint(0xd1, value, 2);
      else this.#uint(0xd2, value, 4);
    } else {
      this.#byte(0xcb);
      setFloat64(littleEndian, 0, value);
      for (let byte = 7; byte >= 0; byte--) this.#byte(littleEndian[byte] as number);
    }
  }

  #uint(type: number, value: number, size: 1 | 2 | 4): void {
    this.#reserve(1 + size);
    const target = this.#target;
    const at = this.#at;
    target[at] = type;
    for (let byte = size, rest = value; byte > 0; byte--, rest >>>= 8) target[at + byte] = rest;
    this.#at = at + 1 + size;
  }

  #byte(byte: number): void {
    if (this.#at === this.#target.length) this.#reserve(1);
    this.#target[this.#at++] = byte;
  }

  /** Ensures capacity for this many more bytes, in a new buffer if necessary. */
  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#target.length) this.#move(bytes);
  }

  /** Moves the partly written value to a buffer with capacity for this many more bytes. */
  #move(bytes: number): void {
    const written = this.#target.subarray(this.#start, this.#at);
    const needed = written.length + bytes;
    if (needed > this.#maxBytes + MAX_UNCOUNTED_BYTES) throw new RangeError("the value exceeds its size limit");
    const isShared = needed <= MAX_SHARED_BYTES;
    this.#target = unfilledBytes(isShared ? SLAB_BYTES : Math.max(needed, 2 * written.length));
    this.#target.set(written);
    this.#start = 0;
    this.#at = written.length;
    if (!isShared) return;
    this.#slab = this.#target;
    this.#taken = 0;
  }
}

function viewOf({ bytes, start, end }: ByteRange): Uint8Array {
  return new Uint8Array(bytes.buffer, start, end - start);
}

/** The header size (type and length) of a string of `length` bytes. */
function headBytes(length: number): number {
  return length < 0x20 ? 1 : length < 0x100 ? 2 : length < 0x1_0000 ? 3 : 5;
}
