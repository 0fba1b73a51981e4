import { EtcdError } from "../errors.ts";
import type { Fields, MessageName } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import { safeInteger } from "../proto/protobuf-fields.ts";
import { JsonReader } from "./json-reader.ts";
import { quoted } from "./responses.ts";
import { type Field, schemaOf } from "./schema.ts";

/*
 * Requests in the JSON mapping of Protocol Buffers: bytes in base64, integers as numbers or strings, enums by name or number. A field may
 * be named as in rpc.proto or in camel case. Unknown fields are ignored, since clients may be newer.
 */

/**
 * Converts a request from JSON to protobuf, in linear time. Empty input is an empty message.
 * @throws EtcdError (INVALID_ARGUMENT) if the text is not exactly one such message in JSON.
 */
export function fromJson(type: MessageName, text: string): Buffer {
  const reader = new JsonReader(text);
  const message = reader.peek() === "" || takeNull(reader) ? {} : readMessage(reader, type);
  if (reader.peek() !== "") throw reader.unexpected("the end of the request");
  return encode(type, message as Fields<MessageName>);
}

function takeNull(reader: JsonReader): boolean {
  return reader.peek() === "n" && reader.literal() === "null";
}

function readMessage(reader: JsonReader, type: MessageName): object {
  const { byName } = schemaOf(type);
  const message: Record<string, unknown> = {};
  let chosen: Field | undefined;
  reader.object((name) => {
    const field = byName.get(name);
    if (field === undefined) return reader.skip();
    if (takeNull(reader)) return;
    if (field.isOneof) {
      chosen ??= field;
      if (chosen !== field)
        throw invalid(`${type} has both "${chosen.name}" and "${field.name}": set only one of them`);
    }
    message[field.name] = field.isRepeated ? readItems(reader, field) : readValue(reader, field);
  });
  return message;
}

function readItems(reader: JsonReader, field: Field): unknown[] {
  const items: unknown[] = [];
  reader.array(() => items.push(readValue(reader, field)));
  return items;
}

function readValue(reader: JsonReader, field: Field): unknown {
  switch (field.kind) {
    case "message":
      return readMessage(reader, field.type as MessageName);
    case "enum":
      return readEnum(reader, field);
    case "id":
      return BigInt.asUintN(64, readInteger(reader, field));
    case "int":
      return safeInteger(readInteger(reader, field));
    case "bool":
      if (reader.peek() !== "t" && reader.peek() !== "f") throw reader.unexpected(`true or false for "${field.name}"`);
      return reader.literal() === "true";
    case "string":
      return reader.string();
    case "bytes":
      return fromBase64(reader.string());
    case "key":
      return fromBase64(reader.string()).toString("latin1");
  }
}

function readEnum(reader: JsonReader, { name, names }: Field): string {
  const isName = reader.peek() === '"';
  const literal = isName ? reader.string() : reader.literal();
  const found = isName ? names.find((one) => one === literal) : names[Number(literal)];
  if (found === undefined) throw invalid(`"${name}" must be one of ${names.join(", ")}, got ${quoted(literal)}`);
  return found;
}

function readInteger(reader: JsonReader, { name, integer }: Field): bigint {
  const isString = reader.peek() === '"';
  const literal = isString ? reader.string() : reader.literal();
  // The number of digits is limited first, since BigInt does not parse in linear time.
  if (/^-?\d{1,20}$/.test(literal)) {
    const value = BigInt(literal);
    if (value === (integer === "int64" ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value))) return value;
  } else if (!isString && Number.isSafeInteger(Number(literal)) && Number(literal) >= 0) {
    // Such as 10.0 or 1e3.
    return BigInt(Number(literal));
  }
  throw invalid(`"${name}" must be an integer in the range of ${integer}, got ${quoted(literal)}`);
}

/**
 * Decodes as etcd 3.5 does: the standard alphabet with padding, and line breaks anywhere. Node would accept any input.
 */
function fromBase64(encoded: string): Buffer {
  const text = encoded.replace(/[\r\n]+/g, "");
  const found = text.search(/[^A-Za-z0-9+/]/);
  const padding = found < 0 ? "" : text.slice(found);
  if (text.length % 4 === 0 && ["", "=", "=="].includes(padding)) return Buffer.from(text, "base64");
  const at = found < 0 ? text.length - (text.length % 4) : found;
  throw new EtcdError("INVALID_ARGUMENT", `illegal base64 data at input byte ${at}: ${quoted(encoded)}`);
}

function invalid(reason: string): EtcdError {
  return new EtcdError("INVALID_ARGUMENT", `json: ${reason}`);
}
