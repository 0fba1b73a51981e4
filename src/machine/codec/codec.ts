import { types } from "node:util";
import { Packr, RESET_BUFFER_MODE } from "msgpackr/pack";
import { RaftError } from "../../base/errors/errors.ts";
import { isObject } from "../../base/is-object.ts";
import { isPlainDate } from "../../base/is-plain-date.ts";
import { isPlain, pathStep } from "../../base/plain-data.ts";
import { type ByteRange, ENTRY_HEADER_BYTES, wholeOf } from "../../raft/entry.ts";
import { type Applied, stackOf, type Thrown } from "../applied.ts";
import { Decoder } from "./decoder.ts";
import { Encoded, Encoder } from "./encoder.ts";
import { isWellFormed } from "./well-formed.ts";

// "msgpackr/pack" is msgpackr without its native addon: a peer's thread may run native code only while it holds its
// gate. It stays at version 2.1.3: later ones encode some dates differently, so a replay could reach another state.
const packr = new Packr({ useRecords: false, variableMapSize: true, useToJSON: false, copyBuffers: true });

const encoder = new Encoder();
const decoder = new Decoder((bytes, start, end) => packr.unpack(bytes, { start, end }));

/** The class whose instances msgpackr encodes as dates. An app's test may replace the global one by a fake. */
const OwnDate = Date;

/**
 * How deep values may nest. The threads' stacks differ in size, and every thread must be able to decode what any other
 * has encoded.
 */
export const MAX_DEPTH = 256;
/** How much deeper results and answers may nest, so that one can wrap any value that a command has stored. */
const WRAPPING_DEPTH = 8;

/** Thrown for a value that would not survive a round trip. `path` locates it, such as `.value[3]`. */
class Unencodable extends Error {
  path = "";
}

/** Ends a walk at the size limit. A value with shared parts may be exponentially larger than its memory. */
class TooLarge extends Error {}

/**
 * Walks a value, and throws if any part of it would not survive a round trip. This takes a quarter of the time of
 * encoding it.
 */
class Inspection {
  /** The encoded value will take at least this many bytes. */
  minBytes = 0;
  /** Whether the value has dates or byte arrays of another realm, which msgpackr would encode as plain objects. */
  hasForeign = false;
  readonly #maxBytes: number;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** @throws Unencodable, TooLarge, and what the getters of the value throw. */
  add(value: unknown, depth: number): void {
    this.#count(1);
    switch (typeof value) {
      case "string":
        this.#text(value);
        break;
      case "number":
      case "boolean":
      case "undefined":
        break;
      case "bigint":
        if (BigInt.asIntN(64, value) !== value && BigInt.asUintN(64, value) !== value) {
          throw new Unencodable(`a bigint of more than 64 bits cannot be encoded: ${value.toString().slice(0, 40)}`);
        }
        this.#count(8);
        break;
      case "object":
        if (value !== null) this.#object(value, depth);
        break;
      default:
        throw new Unencodable(`a ${typeof value} cannot be encoded`);
    }
  }

  #object(value: object, depth: number): void {
    if (depth === MAX_DEPTH) {
      throw new Unencodable(`values nested more than ${MAX_DEPTH} deep, or circular ones, cannot be encoded`);
    }
    if (Array.isArray(value)) {
      for (let at = 0; at < value.length; at++) this.#within(at, value[at], depth + 1);
    } else if (isPlain(Object.getPrototypeOf(value))) {
      for (const key of Object.keys(value)) {
        if (key === "__proto__") throw new Unencodable('a key "__proto__" cannot be encoded');
        this.#text(key);
        this.#within(key, (value as Record<string, unknown>)[key], depth + 1);
      }
    } else if (types.isUint8Array(value)) {
      this.#count(value.byteLength);
      this.hasForeign ||= !(value instanceof Uint8Array);
    } else if (isPlainDate(value)) {
      this.hasForeign ||= !(value instanceof OwnDate);
    } else {
      const name = (value.constructor as { name?: unknown } | undefined)?.name;
      throw new Unencodable(`an instance of ${String(name || "a class")} cannot be encoded`);
    }
  }

  #within(key: string | number, value: unknown, depth: number): void {
    try {
      this.add(value, depth);
    } catch (error) {
      if (error instanceof Unencodable) error.path = pathStep(key) + error.path;
      throw error;
    }
  }

  #text(value: string): void {
    this.#count(value.length);
    if (!isWellFormed(value)) {
      throw new Unencodable("a string with a lone surrogate cannot be encoded");
    }
  }

  #count(bytes: number): void {
    this.minBytes += bytes;
    if (this.minBytes > this.#maxBytes) throw new TooLarge();
  }
}

/** Checks that a result or an answer can be encoded. @throws as {@link Inspection.add} does. */
function inspectResult(result: unknown): Inspection {
  const inspection = new Inspection(Number.POSITIVE_INFINITY);
  inspection.add(result, -WRAPPING_DEPTH);
  return inspection;
}

/** Copies a value, with all dates and byte arrays as instances of this realm's classes. */
function toThisRealm(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return Array.from(value, toThisRealm);
  if (types.isUint8Array(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (types.isDate(value)) return new OwnDate(value.getTime());
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, toThisRealm(inner)]));
}

/**
 * Encodes a value as MessagePack. The value may consist of undefined, null, booleans, numbers, well-formed strings,
 * bigints of 64 bits, Date, Uint8Array, and arrays and plain objects of these, of any realm. It is decoded as an equal
 * value, with four exceptions: a Buffer becomes a Uint8Array, -0 becomes 0, a hole in an array becomes undefined, and
 * symbol keys are dropped.
 *
 * Anything else is refused, not changed into something similar: functions, symbols, class instances, Map, Set, other
 * typed arrays, and circular references.
 *
 * The caller may keep the bytes. They share their buffer with other values, so copy them before you post them to
 * another thread: posting a view copies its whole buffer.
 * @param maxBytes the most bytes that the encoded value may take.
 * @throws RaftError `ERR_INVALID_COMMAND` if the value is too large or cannot be encoded. The message says what cannot
 * be encoded and where it is.
 */
export function encode(value: unknown, what: "command" | "query" | "value", maxBytes: number): Uint8Array {
  return encoder.encode(value, maxBytes) ?? encodeChecked(value, what, maxBytes);
}

/**
 * Like {@link encode}, for a command or query that goes into a batch of log entries. Consecutive values are spaced in
 * their buffer as in a batch, so that `packRanges` can copy them together.
 */
export function encodeRange(value: unknown, what: "command" | "query", maxBytes: number): ByteRange {
  const range = encoder.encodeRange(value, maxBytes, ENTRY_HEADER_BYTES);
  return range ?? wholeOf(encodeChecked(value, what, maxBytes));
}

/** Like {@link encodeRange}, but reserves `headroom` bytes before the range, which the caller may write to. */
export function encodeWithHeadroom(headroom: number, value: unknown, what: "command", maxBytes: number): ByteRange {
  const range = encoder.encodeRange(value, maxBytes, ENTRY_HEADER_BYTES + headroom);
  // A value at the start of a buffer has no headroom.
  if (range !== undefined && range.start > headroom) return range;
  const { bytes, start, end } = range ?? wholeOf(encodeChecked(value, what, maxBytes));
  const moved = new Uint8Array(headroom + end - start);
  moved.set(bytes.subarray(start, end), headroom);
  return { bytes: moved, start: headroom, end: moved.length };
}

/** Encodes a value that {@link Encoder} did not, or throws an error that says why it cannot be encoded. */
function encodeChecked(value: unknown, what: "command" | "query" | "value", maxBytes: number): Uint8Array {
  const inspection = new Inspection(maxBytes);
  try {
    inspection.add(value, 0);
  } catch (cause) {
    // Such a value is never packed: msgpackr keeps its buffer, which grows to three times the length of the longest string.
    if (cause instanceof TooLarge) throw tooLarge(what, `${inspection.minBytes} bytes or more`, maxBytes);
    throw new RaftError("ERR_INVALID_COMMAND", describe(what, cause), { cause });
  }
  const bytes = packByMsgpackr(inspection.hasForeign ? toThisRealm(value) : value);
  if (bytes.byteLength > maxBytes) throw tooLarge(what, `${bytes.byteLength} bytes`, maxBytes);
  return bytes;
}

function tooLarge(what: string, size: string, maxBytes: number): RaftError {
  return new RaftError("ERR_INVALID_COMMAND", `${what}: ${size}, expected at most ${maxBytes}`);
}

function describe(what: string, error: unknown): string {
  if (error instanceof Unencodable) return `${what}${error.path}: ${error.message}`;
  return `${what}: reading it failed`;
}

/** Like {@link encode}, but without its checks, for values that are known to be encodable. */
export function pack(value: unknown): Uint8Array {
  return encoder.encode(value) ?? packByMsgpackr(value);
}

function packByMsgpackr(value: unknown): Uint8Array {
  // Copied, because msgpackr returns a slice of a buffer that all its users in this thread share.
  return Buffer.from(packr.pack(value, RESET_BUFFER_MODE));
}

/**
 * Like {@link pack}, but the bytes are valid only until another value is encoded. The caller must copy them at once.
 */
export function packTransient(value: unknown): Uint8Array {
  return encoder.encodeTransient(value) ?? packr.pack(value);
}

/**
 * Decodes the output of `encode` or `pack`. The value shares no memory with the bytes.
 * @throws RaftError `ERR_INVALID_COMMAND` if the bytes are not a valid encoding.
 */
export function decode(bytes: Uint8Array): unknown {
  return decodeWithin(bytes, 0, bytes.byteLength);
}

/**
 * Decodes the bytes from `start` to `end`, like {@link decode}.
 * @param isBorrowed whether the byte arrays in the value are views of these bytes, and not copies.
 */
export function decodeWithin(bytes: Uint8Array, start: number, end: number, isBorrowed = false): unknown {
  try {
    return decoder.decode(bytes, start, end, isBorrowed);
  } catch (cause) {
    throw new RaftError("ERR_INVALID_COMMAND", `${end - start} bytes are not a valid encoded value`, { cause });
  }
}

/** An error among encoded results. `at` is the position of its result. */
type PackedThrow = readonly [
  at: number,
  name: string,
  message: string,
  stack: string | undefined,
  refusal?: Thrown["refusal"],
  fields?: Uint8Array,
];

/**
 * Encodes an outcome's result now if it is an object, which may be a part of a state that changes later.
 * {@link encodeResults} then only copies its bytes. Never throws: a result that cannot be encoded becomes an error.
 */
export function capture(applied: Applied, what: "result" | "answer"): Applied {
  return isObject(applied.result) ? toEncoded(applied.result, what) : applied;
}

/** A result that is encoded in fewer bytes stays as it is. */
const LARGE_RESULT_BYTES = 1 << 10;

/** Like {@link capture}, for a result that never changes. It moves a large one out of V8's heap, which is limited. */
export function captureIfLarge(applied: Applied): Applied {
  if (applied.threw !== undefined) return applied;
  const captured = toEncoded(applied.result, "result");
  const isLarge = captured.result instanceof Encoded && captured.result.bytes.length >= LARGE_RESULT_BYTES;
  return isLarge ? captured : applied;
}

/** The value of a result, which may have been captured. */
export function valueOfResult(result: unknown): unknown {
  return result instanceof Encoded ? decode(result.bytes) : result;
}

/**
 * Encodes the outcomes of commands or queries, in order. The bytes have a dedicated buffer, which can be transferred to
 * another thread. Never throws: a result that cannot be encoded is replaced by an error that says so.
 */
export function encodeResults(
  results: readonly Applied[],
  what: "result" | "answer" = "result",
): Uint8Array<ArrayBuffer> {
  return encodePlainResults(results) ?? encodeAnyResults(results, what);
}

/**
 * The fast path of `encodeResults`. Undefined if there is an error, or a value that {@link Encoder} does not support.
 */
function encodePlainResults(results: readonly Applied[]): Uint8Array<ArrayBuffer> | undefined {
  const values: unknown[] = [];
  for (const { result, threw } of results) {
    if (threw !== undefined) return undefined;
    values.push(result);
  }
  const bytes = encoder.encodeTransient(values);
  return bytes && new Uint8Array(bytes);
}

function encodeAnyResults(results: readonly Applied[], what: "result" | "answer"): Uint8Array<ArrayBuffer> {
  const values: unknown[] = [];
  const throws: PackedThrow[] = [];
  results.forEach((applied, at) => {
    const { result, threw } = applied.threw === undefined ? toEncoded(applied.result, what) : applied;
    values.push(threw === undefined ? result : undefined);
    if (threw === undefined) return;
    const { name, message, refusal, fields } = threw;
    const stack = stackOf(threw);
    if (fields !== undefined) throws.push([at, name, message, stack, refusal, fields]);
    else throws.push(refusal === undefined ? [at, name, message, stack] : [at, name, message, stack, refusal]);
  });
  return new Uint8Array(joinResults(values, throws));
}

/** @param values are encoded already, or undefined. */
function joinResults(values: readonly unknown[], throws: readonly PackedThrow[]): Uint8Array {
  // An error's message may have a lone surrogate, which only msgpackr accepts.
  const whole = throws.length === 0 ? values : { values, throws: new Encoded(packByMsgpackr(throws)) };
  const bytes = encoder.encodeTransient(whole);
  if (bytes !== undefined) return bytes;
  const message = "the results together cannot be encoded: they exceed the maximum size of a buffer";
  const all = values.map((_, at): PackedThrow => [at, "RangeError", message, undefined]);
  return packByMsgpackr({ values: values.map(() => undefined), throws: all });
}

/** Returns a result as {@link Encoded}, or an error that says why it cannot be encoded. */
function toEncoded(result: unknown, what: "result" | "answer"): Applied {
  if (result instanceof Encoded) return { result, threw: undefined };
  try {
    const bytes =
      encoder.encodeTransient(result) ??
      packr.pack(inspectResult(result).hasForeign ? toThisRealm(result) : result, RESET_BUFFER_MODE);
    // A copy, since both encoders reuse their buffers.
    return { result: new Encoded(new Uint8Array(bytes)), threw: undefined };
  } catch (error) {
    const message = `${what === "result" ? "it was applied, but " : ""}${describe(what, error)}`;
    return { result: undefined, threw: { name: "TypeError", message } };
  }
}

/** Decodes the bytes of `encodeResults`. @param isBorrowed as for {@link decodeWithin}. */
export function decodeResults(bytes: Uint8Array, isBorrowed = false): Applied[] {
  const packed = decodeWithin(bytes, 0, bytes.length, isBorrowed) as
    | unknown[]
    | { values: unknown[]; throws: PackedThrow[] };
  if (Array.isArray(packed)) return packed.map((result) => ({ result, threw: undefined }));
  const results = packed.values.map((result): Applied => ({ result, threw: undefined }));
  for (const [at, name, message, stack, refusal, fields] of packed.throws) {
    const threw = {
      name,
      message,
      ...(stack === undefined ? {} : { stack }),
      ...(refusal && { refusal }),
      ...(fields && { fields }),
    };
    results[at] = { result: undefined, threw };
  }
  return results;
}
