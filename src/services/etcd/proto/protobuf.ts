import { ENUMS, type Fields, MESSAGES, type Message, type MessageName, ONEOFS } from "./messages.ts";
import { EMPTY, FieldReader, Gap, LENGTH_DELIMITED, unreadable, VARINT, writer } from "./protobuf-fields.ts";

/*
 * Encodes and decodes the messages of `messages.ts` as protobuf. protobufjs took 1.8 µs instead of 0.9 to decode a put and
 * encode a range, and is a package of 4 MB that every peer of the etcd server would load.
 */

/** A field as the functions below need it. */
interface Field {
  readonly name: string;
  readonly number: number;
  readonly type: string;
  readonly isRepeated: boolean;
  /** The field's number and wire type. */
  readonly tag: number;
  /** The names of the values of an enum. */
  readonly names: readonly string[] | undefined;
  /** The type of a submessage. */
  readonly message: MessageType | undefined;
  /** Whether it belongs to the message's `oneof`. */
  readonly isOneof: boolean;
}

interface MessageType {
  readonly fields: readonly Field[];
  readonly byNumber: ReadonlyMap<number, Field>;
  /** The values of absent fields. */
  readonly defaults: Readonly<Record<string, unknown>>;
  readonly repeated: readonly string[];
}

const DEFAULTS: Readonly<Record<string, unknown>> = { key: "", bytes: EMPTY, string: "", bool: false, int: 0, id: 0n };

const types = new Map<string, MessageType>();

function typeOf(name: string): MessageType {
  const known = types.get(name);
  if (known !== undefined) return known;
  const fields: Field[] = [];
  const byNumber = new Map<number, Field>();
  const defaults: Record<string, unknown> = {};
  const repeated: string[] = [];
  const type = { fields, byNumber, defaults, repeated };
  // Register it before resolving its fields, since a message type may be recursive.
  types.set(name, type);
  for (const [field, [number, declared]] of Object.entries(MESSAGES[name as MessageName]) as [
    string,
    [number, unknown],
  ][]) {
    const isRepeated = Array.isArray(declared);
    const item = String(isRepeated ? declared[0] : declared);
    const names = (ENUMS as Readonly<Record<string, readonly string[]>>)[item];
    const message = item in MESSAGES ? typeOf(item) : undefined;
    const isVarint = names !== undefined || item === "int" || item === "id" || item === "bool";
    const tag = (number << 3) | (isVarint ? VARINT : LENGTH_DELIMITED);
    const isOneof = (ONEOFS[name as MessageName] as readonly string[] | undefined)?.includes(field) === true;
    const added = { name: field, number, type: item, isRepeated, tag, names, message, isOneof };
    fields.push(added);
    byNumber.set(number, added);
    defaults[field] = message === undefined ? (names?.[0] ?? DEFAULTS[item]) : undefined;
    if (isRepeated) repeated.push(field);
  }
  return type;
}

/** The tags of a message's fields. */
export function tagsOf<Name extends MessageName>(name: Name): Readonly<Record<keyof Message<Name>, number>> {
  const tags = Object.fromEntries(typeOf(name).fields.map((field) => [field.name, field.tag]));
  return tags as Record<keyof Message<Name>, number>;
}

// ---- reading

/**
 * Decodes a message. Its bytes fields share memory with `bytes`.
 * @throws EtcdError if the message is malformed.
 */
export function decode<Name extends MessageName>(name: Name, bytes: Uint8Array): Message<Name> {
  return readMessage(new FieldReader(bytes), typeOf(name), bytes.length, 0) as Message<Name>;
}

/** How deep messages may nest. It bounds the recursion of everything that walks a transaction. */
const MAX_DEPTH = 1_000;

type Decoded = Record<string, unknown>;

function emptyMessage({ defaults, repeated }: MessageType): Decoded {
  const message = { ...defaults };
  for (const name of repeated) message[name] = [];
  return message;
}

/** @param message what was decoded so far: a submessage that occurs twice is merged. */
function readMessage(
  reader: FieldReader,
  type: MessageType,
  end: number,
  depth: number,
  message = emptyMessage(type),
): unknown {
  if (depth > MAX_DEPTH) throw unreadable(`messages are nested more than ${MAX_DEPTH} deep`);
  /** The field of the `oneof` that is set. */
  let chosen: string | undefined;
  while (reader.isBefore(end)) {
    const tag = reader.int();
    const field = type.byNumber.get(tag >>> 3);
    if (field === undefined) reader.skip(tag);
    else if (field.isRepeated) readItems(reader, field, tag, message[field.name] as unknown[], depth);
    else if (field.tag !== tag) throw wrongWireType(field.name, tag);
    else {
      if (field.isOneof) {
        if (chosen !== undefined) message[chosen] = type.defaults[chosen];
        chosen = field.name;
      }
      message[field.name] = readValue(reader, field, depth, message[field.name]);
    }
  }
  return message;
}

/** Reads the next item of a repeated field, or several numbers that are packed into one field. */
function readItems(reader: FieldReader, field: Field, tag: number, items: unknown[], depth: number): void {
  if (field.tag === tag) items.push(readValue(reader, field, depth));
  else if ((tag & 7) !== LENGTH_DELIMITED) throw wrongWireType(field.name, tag);
  else for (const end = reader.end(); reader.isBefore(end);) items.push(readValue(reader, field, depth));
}

function wrongWireType(name: string, tag: number): Error {
  return unreadable(`wrong wire type ${tag & 7} for the field ${name}`);
}

function readValue(reader: FieldReader, { type, names, message }: Field, depth: number, earlier?: unknown): unknown {
  if (message !== undefined)
    return readMessage(reader, message, reader.end(), depth + 1, earlier as Decoded | undefined);
  if (names !== undefined) {
    const number = reader.int();
    return names[number] ?? String(number);
  }
  switch (type) {
    case "int":
      return reader.int();
    case "id":
      return reader.id();
    case "bool":
      return reader.int() !== 0;
    case "bytes":
      return reader.bytes();
    case "key":
      return reader.key();
    default:
      return reader.string();
  }
}

// ---- writing

/**
 * Encodes a message. The caller owns the result.
 * @param expectedBytes a size hint for long messages.
 */
export function encode<Name extends MessageName>(name: Name, message: Fields<Name>, expectedBytes = 0): Buffer {
  writer.begin();
  writer.reserve(expectedBytes);
  writeMessage(typeOf(name), message as Readonly<Record<string, unknown>>);
  return writer.toBuffer();
}

function writeMessage({ fields }: MessageType, message: Readonly<Record<string, unknown>>): void {
  for (let number = fields.length - 1; number >= 0; number--) {
    const field = fields[number] as Field;
    const value = message[field.name];
    if (value === undefined) continue;
    if (field.isRepeated) {
      const items = value as readonly unknown[];
      for (let at = items.length - 1; at >= 0; at--) writeField(field, items[at]);
    } else if (!isDefault(field, value)) writeField(field, value);
  }
}

function writeField({ type, tag, names, message }: Field, value: unknown): void {
  if (names !== undefined) writer.int(tag, names.indexOf(value as string));
  else if (type === "int") writer.int(tag, value as number);
  else if (type === "id") writer.id(tag, value as bigint);
  else if (type === "bool") writer.int(tag, value ? 1 : 0);
  else if (typeof value === "string") writer[type === "key" ? "key" : "string"](tag, value);
  else if (message === undefined || ArrayBuffer.isView(value)) writer.bytes(tag, value as Uint8Array);
  else if (value instanceof Gap) writer.gap(value);
  else {
    const before = writer.length;
    writeMessage(message, value as Readonly<Record<string, unknown>>);
    writer.enclose(tag, writer.length - before);
  }
}

function isDefault({ type, names, message }: Field, value: unknown): boolean {
  if (message !== undefined) return false;
  return type === "bytes" ? (value as Uint8Array).length === 0 : value === (names?.[0] ?? DEFAULTS[type]);
}
