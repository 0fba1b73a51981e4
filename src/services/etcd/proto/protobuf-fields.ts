import { EtcdError } from "../errors.ts";

/* Reads and writes individual protobuf fields. Each begins with a tag: its number and wire type. */

/** The wire type of numbers. */
export const VARINT = 0;
/** The wire type of bytes, strings and messages, which are prefixed with their length. */
export const LENGTH_DELIMITED = 2;

/** No bytes: an empty value, or a message without fields. */
export const EMPTY = Buffer.alloc(0);

/** Keys of up to this many bytes are written in JavaScript, which is faster than a call into Node.js. */
const MAX_SHORT_KEY = 32;
/** The size of the buffer that many messages share. */
const SHARED_BYTES = 64 << 10;
/** The space left in front of a long value, for the fields still to be written. */
const SPARE_BYTES = 4 << 10;

// Node's own methods, called on a Uint8Array, so that no Buffer is created for it.
const { latin1Slice, utf8Slice } = Buffer.prototype as unknown as Record<
  "latin1Slice" | "utf8Slice",
  (this: Uint8Array, start: number, end: number) => string
>;

/** Fields that are left out of an encoded message, to be filled in while it is sent. The lengths of the enclosing messages include them. */
export class Gap {
  /** The length of the fields, with their tags. */
  readonly bytes: number;
  /** How many bytes of the encoded message follow the gap. Set when the message is written. */
  fromEnd = 0;

  constructor(bytes: number) {
    this.bytes = bytes;
  }
}

/** The length of a field of `bytes` bytes, with its length and a tag of one byte. */
export function fieldBytes(bytes: number): number {
  let total = bytes + 2;
  for (let rest = bytes >> 7; rest > 0; rest >>= 7) total++;
  return total;
}

/** The error for bytes that are not the expected message. */
export function unreadable(reason: string): EtcdError {
  return new EtcdError("INTERNAL", `grpc: error unmarshalling request: ${reason}`);
}

/** Reads tags and values sequentially. Each method throws an EtcdError on malformed input. */
export class FieldReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Whether the message that ends at `end` has more fields. */
  isBefore(end: number): boolean {
    if (this.#at > end) throw unreadable("a field is longer than its message");
    return this.#at < end;
  }

  /** Reads a length. @returns the offset at which the value of that length ends. */
  end(): number {
    const length = this.int();
    const end = this.#at + length;
    if (length < 0 || end > this.#bytes.length) throw unreadable("a field is longer than its message");
    return end;
  }

  /** The result shares memory with the message. */
  bytes(): Uint8Array {
    const start = this.#pass();
    return start === this.#at ? EMPTY : this.#bytes.subarray(start, this.#at);
  }

  /** Reads bytes as a string with one character per byte. */
  key(): string {
    return latin1Slice.call(this.#bytes, this.#pass(), this.#at);
  }

  string(): string {
    return utf8Slice.call(this.#bytes, this.#pass(), this.#at);
  }

  int(): number {
    let value = 0;
    // Four bytes hold 28 bits, which V8 keeps as a small integer.
    for (let at = this.#at, shift = 0; shift < 28; at++, shift += 7) {
      const byte = this.#byte(at);
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.#at = at + 1;
        return value;
      }
    }
    return safeInteger(BigInt.asIntN(64, this.id()));
  }

  id(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.#byte(this.#at++);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asUintN(64, value);
    }
    throw unreadable("a number has more than 64 bits");
  }

  /** Skips the value that follows a tag. */
  skip(tag: number): void {
    const wireType = tag & 7;
    if (tag < 8) throw unreadable(`invalid tag ${tag}`);
    if (wireType === VARINT) this.id();
    else if (wireType === 1) this.#at += 8;
    else if (wireType === LENGTH_DELIMITED) this.#pass();
    else if (wireType === 5) this.#at += 4;
    else throw unreadable(`invalid wire type ${wireType}`);
  }

  /** Skips a length-delimited value. @returns the offset of its first byte. */
  #pass(): number {
    const end = this.end();
    const start = this.#at;
    this.#at = end;
    return start;
  }

  #byte(at: number): number {
    const byte = this.#bytes[at];
    if (byte === undefined) throw unreadable("the message ends within a field");
    return byte;
  }
}

/**
 * Writes back to front, so that a submessage's length is known by the time it must be written. Each message lies in
 * front of the previous one in the buffer.
 */
class FieldWriter {
  #buffer = Buffer.allocUnsafeSlow(SHARED_BYTES);
  #memory = this.#buffer.buffer;
  /** Where the current message ends. */
  #end = SHARED_BYTES;
  #at = SHARED_BYTES;
  #gapBytes = 0;

  begin(): void {
    // A large buffer is not reused, since retaining one short message would retain all of it.
    if (this.#buffer.length > SHARED_BYTES) this.#at = 0;
    this.#end = this.#at;
    this.#gapBytes = 0;
  }

  /** The bytes written of the current message, including its gaps. */
  get length(): number {
    return this.#end - this.#at + this.#gapBytes;
  }

  /** The current message, which the caller owns. */
  toBuffer(): Buffer {
    return this.length === 0 ? EMPTY : this.#buffer.subarray(this.#at, this.#end);
  }

  /** Like {@link toBuffer}, but as a Uint8Array, which is cheaper to create. */
  toBytes(): Uint8Array {
    return new Uint8Array(this.#memory, this.#at, this.#end - this.#at);
  }

  gap(gap: Gap): void {
    gap.fromEnd = this.#end - this.#at;
    this.#gapBytes += gap.bytes;
  }

  /** Reserves capacity up front, so that a long message is not moved repeatedly. */
  reserve(bytes: number): void {
    if (bytes > this.#at) this.#move(bytes);
  }

  /** Wraps the last `length` bytes written in a field. */
  enclose(tag: number, length: number): void {
    this.int(tag, length);
  }

  bytes(tag: number, bytes: Uint8Array): void {
    if (bytes.length > 0) this.#claim(bytes.length).set(bytes, this.#at);
    this.enclose(tag, bytes.length);
  }

  key(tag: number, key: string): void {
    const buffer = this.#claim(key.length);
    if (key.length > MAX_SHORT_KEY) buffer.write(key, this.#at, "latin1");
    else for (let at = 0; at < key.length; at++) buffer[this.#at + at] = key.charCodeAt(at);
    this.enclose(tag, key.length);
  }

  string(tag: number, text: string): void {
    const length = Buffer.byteLength(text);
    this.#claim(length).write(text, this.#at);
    this.enclose(tag, length);
  }

  int(tag: number, value: number): void {
    if (value < 0 || value >= 2 ** 31) this.#long(BigInt(Math.trunc(value)));
    else this.#short(value);
    this.#short(tag);
  }

  id(tag: number, value: bigint): void {
    this.#long(value);
    this.#short(tag);
  }

  /** Writes a number from 0 to 2^31 - 1. */
  #short(value: number): void {
    let bytes = 1;
    for (let rest = value >> 7; rest > 0; rest >>= 7) bytes++;
    const buffer = this.#claim(bytes);
    let at = this.#at;
    let rest = value;
    for (; rest >= 0x80; rest >>= 7) buffer[at++] = rest | 0x80;
    buffer[at] = rest;
  }

  #long(value: bigint): void {
    const bytes: number[] = [];
    let rest = BigInt.asUintN(64, value);
    for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
    bytes.push(Number(rest));
    this.#claim(bytes.length).set(bytes, this.#at);
  }

  /** Claims `bytes` bytes in front of what is written, and moves the cursor there. */
  #claim(bytes: number): Buffer {
    this.reserve(bytes);
    this.#at -= bytes;
    return this.#buffer;
  }

  /** Moves the current message to a buffer with capacity for `bytes` more bytes. */
  #move(bytes: number): void {
    const written = this.toBytes();
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(SHARED_BYTES, 2 * written.length + bytes + SPARE_BYTES));
    this.#memory = this.#buffer.buffer;
    this.#end = this.#buffer.length;
    this.#at = this.#end - written.length;
    this.#buffer.set(written, this.#at);
  }
}

/** The writer of this thread. */
export const writer = new FieldWriter();

/** The nearest safe integer. The nearest double could be 2^63, which becomes negative when it is encoded again. */
export function safeInteger(value: bigint): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(value), Number.MAX_SAFE_INTEGER));
}
