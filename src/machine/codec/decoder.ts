import { getFloat64 } from "../../base/bytes/bytes.ts";
import { isAscii } from "./msgpack.ts";

/*
 * A MessagePack decoder for the output of codec.ts, which uses neither msgpackr's records nor its references. It keeps
 * a U+FEFF at the start of a long string, which msgpackr 2.1.3 drops, and is faster: see encoder.ts. Only dates are left
 * to msgpackr.
 */

/** Decodes the date in `source` from `start` to `end`. Dates have several encodings. */
type ReadDate = (source: Uint8Array, start: number, end: number) => unknown;

/** The total length of a fixed-size extension, indexed by its first byte: 0xd4 to 0xd8. */
const EXTENSION_BYTES = [3, 4, 6, 10, 18] as const;

/** The size of the cache of short object keys. Many values have the same keys, so the cache avoids creating strings. */
const KNOWN_STRINGS = 256;
const MAX_KNOWN_BYTES = 16;
/** The cached keys, as bytes and as strings. A key's slot depends on its length, its first byte and its last byte. */
const knownBytes = Array.from({ length: KNOWN_STRINGS }, () => new Uint8Array());
const known = new Array<string>(KNOWN_STRINGS).fill("");

/** Strings of up to this many bytes are decoded in JavaScript, which is faster than a call into Node.js. */
const MAX_SHORT_BYTES = 12;

/** The bytes of a float64, reversed from big-endian to little-endian. */
const reversed = new Uint8Array(8);

// Node's own method, called on a Uint8Array, so that no Buffer is created for it. A TextDecoder takes twice as long.
const { utf8Slice } = Buffer.prototype as unknown as {
  utf8Slice(this: Uint8Array, start: number, end: number): string;
};

export class Decoder {
  /** The bytes being decoded. Never a Buffer, because `slice` would then return Buffers for byte arrays. */
  #source: Uint8Array = new Uint8Array();
  #isBorrowed = false;
  #at = 0;
  #end = 0;
  readonly #readDate: ReadDate;

  constructor(readDate: ReadDate) {
    this.#readDate = readDate;
  }

  /**
   * Decodes the value in `bytes` from `start` to `end`.
   * @param isBorrowed whether its byte arrays are views of `bytes`. Otherwise the value shares no memory with them.
   * @throws RangeError if the bytes are not exactly one value; also whatever `readDate` throws.
   */
  decode(bytes: Uint8Array, start: number, end: number, isBorrowed = false): unknown {
    this.#isBorrowed = isBorrowed;
    this.#source =
      bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#at = start;
    this.#end = Math.min(end, bytes.length);
    const value = this.#value();
    if (this.#at !== end) throw new RangeError(`a value ends at ${this.#at}, and its bytes at ${end}`);
    return value;
  }

  #value(): unknown {
    const type = this.#byte();
    if (type < 0x80) return type;
    if (type < 0x90) return this.#map(type & 0x0f);
    if (type < 0xa0) return this.#array(type & 0x0f);
    if (type < 0xc0) return this.#text(type & 0x1f);
    if (type >= 0xe0) return type - 0x100;
    switch (type) {
      case 0xc0:
        return null;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc4:
        return this.#bytes(this.#uint(1));
      case 0xc5:
        return this.#bytes(this.#uint(2));
      case 0xc6:
        return this.#bytes(this.#uint(4));
      case 0xcb:
        return this.#float();
      case 0xcc:
        return this.#uint(1);
      case 0xcd:
        return this.#uint(2);
      case 0xce:
        return this.#uint(4);
      case 0xcf:
        return this.#bigint();
      case 0xd0:
        return (this.#uint(1) << 24) >> 24;
      case 0xd1:
        return (this.#uint(2) << 16) >> 16;
      case 0xd2:
        return this.#uint(4) | 0;
      case 0xd3:
        return BigInt.asIntN(64, this.#bigint());
      case 0xd9:
        return this.#text(this.#uint(1));
      case 0xda:
        return this.#text(this.#uint(2));
      case 0xdb:
        return this.#text(this.#uint(4));
      case 0xdc:
        return this.#array(this.#uint(2));
      case 0xdd:
        return this.#array(this.#uint(4));
      case 0xde:
        return this.#map(this.#uint(2));
      case 0xdf:
        return this.#map(this.#uint(4));
      default:
        return this.#extension(type);
    }
  }

  #map(size: number): Record<string, unknown> {
    this.#require(2 * size);
    const object: Record<string, unknown> = {};
    for (let left = size; left > 0; left--) {
      const key = this.#key();
      // An assignment to this key would set the object's prototype.
      if (key === "__proto__") throw new RangeError('a key "__proto__"');
      object[key] = this.#value();
    }
    return object;
  }

  /** Reads a key of an object. */
  #key(): string {
    const type = this.#source[this.#at] as number;
    const length = type & 0x1f;
    if ((type & 0xe0) === 0xa0 && length <= MAX_KNOWN_BYTES) {
      this.#take(1);
      return this.#known(this.#take(length), length);
    }
    const key = this.#value();
    if (typeof key !== "string") throw new RangeError(`a key is not a string: ${String(key)}`);
    return key;
  }

  #array(length: number): unknown[] {
    this.#require(length);
    const array: unknown[] = [];
    for (let left = length; left > 0; left--) array.push(this.#value());
    return array;
  }

  #text(length: number): string {
    const start = this.#take(length);
    const source = this.#source;
    if (length <= MAX_SHORT_BYTES && isAscii(source, start, this.#at)) return shortText(source, start, this.#at);
    return utf8Slice.call(source, start, this.#at);
  }

  /** Returns a short key from the cache, or decodes and caches it. */
  #known(start: number, length: number): string {
    const source = this.#source;
    // A cheap hash of the length and both ends. A collision only costs a decoding.
    const place =
      (length * 31 + (source[start] as number) * 7 + (source[start + length - 1] as number)) % KNOWN_STRINGS;
    const bytes = knownBytes[place] as Uint8Array;
    if (bytes.length === length) {
      let same = 0;
      while (same < length && bytes[same] === source[start + same]) same++;
      if (same === length) return known[place] as string;
    }
    const text = utf8Slice.call(source, start, this.#at);
    knownBytes[place] = source.slice(start, this.#at);
    known[place] = text;
    return text;
  }

  #bytes(length: number): Uint8Array {
    const start = this.#take(length);
    return this.#isBorrowed ? this.#source.subarray(start, this.#at) : this.#source.slice(start, this.#at);
  }

  #float(): number {
    const start = this.#take(8);
    for (let byte = 0; byte < 8; byte++) reversed[7 - byte] = this.#source[start + byte] as number;
    return getFloat64(reversed, 0);
  }

  #bigint(): bigint {
    const high = this.#uint(4);
    return (BigInt(high) << 32n) | BigInt(this.#uint(4));
  }

  /** Reads an extension: undefined or a date. */
  #extension(type: number): unknown {
    const start = this.#at - 1;
    const fixed = EXTENSION_BYTES[type - 0xd4];
    if (fixed === undefined && type !== 0xc7) throw new RangeError(`no value begins with the byte ${type}`);
    this.#take(fixed === undefined ? 1 + this.#uint(1) : fixed - 1);
    if (type === 0xd4 && this.#source[start + 1] === 0) return undefined;
    return this.#readDate(this.#source, start, this.#at);
  }

  #uint(size: 1 | 2 | 4): number {
    let value = 0;
    for (let at = this.#take(size); at < this.#at; at++) value = value * 256 + (this.#source[at] as number);
    return value;
  }

  #byte(): number {
    return this.#source[this.#take(1)] as number;
  }

  /** Moves past the next `size` bytes. @returns where they begin. */
  #take(size: number): number {
    this.#require(size);
    const start = this.#at;
    this.#at += size;
    return start;
  }

  /** @throws RangeError if fewer than `size` bytes are left. */
  #require(size: number): void {
    if (size > this.#end - this.#at)
      throw new RangeError(`${size} bytes at ${this.#at}, and the end is at ${this.#end}`);
  }
}

/** Decodes a short ASCII string. */
function shortText(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  let at = start;
  for (; at + 4 <= end; at += 4)
    text += String.fromCharCode(unit(bytes, at), unit(bytes, at + 1), unit(bytes, at + 2), unit(bytes, at + 3));
  switch (end - at) {
    case 1:
      return text + String.fromCharCode(unit(bytes, at));
    case 2:
      return text + String.fromCharCode(unit(bytes, at), unit(bytes, at + 1));
    case 3:
      return text + String.fromCharCode(unit(bytes, at), unit(bytes, at + 1), unit(bytes, at + 2));
    default:
      return text;
  }
}

function unit(bytes: Uint8Array, at: number): number {
  return bytes[at] as number;
}
