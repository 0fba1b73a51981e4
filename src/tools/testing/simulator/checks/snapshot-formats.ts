import { inspect, types } from "node:util";
import { DefaultDeserializer } from "node:v8";
import * as zlib from "node:zlib";
import { unlessThrown } from "../../../../base/errors/thrown.ts";
import { append } from "../../../../base/group.ts";
import { isObject } from "../../../../base/is-object.ts";
import { decode } from "../../../../machine/codec/codec.ts";
import { loadStoredState } from "../../../../machine/state-field/instances.ts";
import { isStoredState } from "../../../../machine/state-field/signature.ts";

// The formats that snapshots are commonly written in. Each reader throws if the bytes are in another.

const DECOMPRESSORS: readonly ((bytes: Uint8Array) => Buffer)[] = [
  (bytes) => zlib.unzipSync(bytes),
  (bytes) => Reflect.get(zlib, "zstdDecompressSync")(bytes),
  (bytes) => readWhole(zlib.brotliDecompressSync, bytes),
  (bytes) => readWhole(zlib.inflateRawSync, bytes),
];

const DECODERS: readonly ((bytes: Buffer) => unknown)[] = [
  readStateField,
  (bytes) => JSON.parse(bytes.toString()),
  (bytes) => Array.from(bytes.toString().match(/.+/g) ?? [], (line) => JSON.parse(line)),
  readV8,
  readMessagePack,
];

/** Stands for a content whose objects refer to each other on too many paths to follow. */
export const TOO_MANY_PATHS = Symbol("too many paths");
/** How many paths to objects are followed in a snapshot. A tree has at most one for each byte. */
const MAX_PATHS = { base: 100_000, perByte: 10 } as const;

/** The bytes without their compression, if they have one of `node:zlib`. */
export function decompress(bytes: Uint8Array): Buffer {
  return firstSuccess(DECOMPRESSORS, bytes)?.value ?? Buffer.from(bytes);
}

/** The content of a snapshot of `state`, or in JSON, JSON lines, MessagePack or the format of `node:v8`; undefined for any other. */
export function decodeSnapshot(bytes: Buffer): { readonly value: unknown } | undefined {
  const decoded = firstSuccess(DECODERS, bytes);
  if (decoded === undefined) return undefined;
  const paths = { left: MAX_PATHS.base + MAX_PATHS.perByte * bytes.length };
  const value = toPlain(decoded.value, [], paths);
  return { value: paths.left < 0 ? TOO_MANY_PATHS : value };
}

/** A text that is equal for decoded snapshots that differ only in the order of their items and keys. */
export function withoutOrder(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(withoutOrder).sort()}]`;
  if (!isRecord(value)) return inspect(value, { maxStringLength: null, maxArrayLength: null });
  const fields = Object.entries(value).map(([key, field]) => `${JSON.stringify(key)}:${withoutOrder(field)}`);
  return `{${fields.sort()}}`;
}

/** Reorders the items in `value` to face their counterparts in `pattern`, so that order hides no real difference. */
export function alignedTo(pattern: unknown, value: unknown): unknown {
  if (isRecord(pattern) && isRecord(value)) {
    const fields = Object.entries(value).map(([key, field]) => [key, alignedTo(Reflect.get(pattern, key), field)]);
    return Object.fromEntries(fields);
  }
  if (!Array.isArray(pattern) || !Array.isArray(value)) return value;
  // The counterpart of an item is an equal one, or else one that begins with the same key, or else any.
  const keyOf = (item: unknown) => (isObject(item) ? withoutOrder(Object.values(item)[0]) : "");
  const left = new Map<number, unknown>(value.entries());
  const placed = new Map<number, unknown>();
  for (const identify of [withoutOrder, keyOf, () => ""]) {
    const candidates = new Map<string, number[]>();
    for (const [at, item] of [...left].reverse()) append(candidates, identify(item), at);
    for (const [at, item] of pattern.entries()) {
      const from = placed.has(at) ? undefined : candidates.get(identify(item))?.pop();
      if (from === undefined) continue;
      placed.set(at, alignedTo(item, left.get(from)));
      left.delete(from);
    }
  }
  return [...pattern.flatMap((_, at) => (placed.has(at) ? [placed.get(at)] : [])), ...left.values()];
}

function firstSuccess<In, Out>(readers: readonly ((input: In) => Out)[], input: In): { value: Out } | undefined {
  for (const read of readers) {
    const found = unlessThrown(() => ({ value: read(input) }));
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Decompresses a format without a signature, which the first bytes of other data may happen to fit. */
function readWhole(read: (bytes: Uint8Array, options: object) => unknown, bytes: Uint8Array): Buffer {
  const { buffer, engine } = read(bytes, { info: true }) as { buffer: Buffer; engine: zlib.Zlib };
  if (buffer.length === 0 || engine.bytesWritten < bytes.length) throw new RangeError("bytes are left over");
  return buffer;
}

function readStateField(bytes: Buffer): unknown {
  if (!isStoredState(bytes)) throw new TypeError("the machine has written this snapshot itself");
  return { state: loadStoredState().contentOf(bytes) };
}

function readV8(bytes: Buffer): unknown {
  const deserializer = new DefaultDeserializer(bytes);
  deserializer.readHeader();
  const value: unknown = deserializer.readValue();
  if (firstSuccess([(count: number) => deserializer.readRawBytes(count)], 1))
    throw new RangeError("bytes are left over");
  return value;
}

function readMessagePack(bytes: Buffer): unknown {
  const value = decode(bytes);
  if (!isObject(value)) throw new TypeError("almost any byte is a number in MessagePack");
  return value;
}

/** Turns Maps and Sets into arrays, and cuts cycles. The result is incomplete if `paths.left` ends below 0. */
function toPlain(value: unknown, parents: readonly unknown[], paths: { left: number }): unknown {
  if (!isObject(value)) return value;
  if (parents.includes(value)) return "[Circular]";
  if (--paths.left < 0) return undefined;
  if (Error.isError(value)) return String(value);
  const convert = (inner: unknown) => toPlain(inner, [...parents, value], paths);
  if (Array.isArray(value) || types.isMap(value) || types.isSet(value))
    return Array.from<unknown, unknown>(value, convert);
  return isRecord(value)
    ? Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, convert(inner)]))
    : value;
}

function isRecord(value: unknown): value is object {
  return Object.prototype.toString.call(value) === "[object Object]";
}
