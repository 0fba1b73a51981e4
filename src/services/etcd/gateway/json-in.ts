import { extentOf, parseExactJson } from "../../../base/bytes/exact-json.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { EtcdError } from "../errors.ts";
import type { Fields, MessageName } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import { safeInteger } from "../proto/protobuf-fields.ts";
import { quoted } from "./responses.ts";
import { type Field, schemaOf } from "./schema.ts";

/*
 * Requests in the JSON mapping of Protocol Buffers: bytes in base64, integers as numbers or strings, enums by name or number. A field may
 * be named as in rpc.proto or in camel case. Unknown fields are ignored, since clients may be newer.
 */

/** The deepest nesting of objects and arrays. A nested transaction takes three levels. */
const MAX_DEPTH = 1_000;
/** The most characters of a parser's message that an error repeats, since it may quote the request. */
const MAX_REASON = 200;
/** The number of digits is limited, since BigInt does not parse in linear time. */
const INTEGER = /^-?\d{1,20}$/;

/**
 * Converts a request from JSON to protobuf, in linear time. Empty input is an empty message, and a byte order mark
 * is ignored.
 * @throws EtcdError (INVALID_ARGUMENT) if the text is not exactly one such message in JSON.
 */
export function fromJson(type: MessageName, text: string): Buffer {
  const json = parseRequest(text.trim() || "{}") ?? {};
  return encode(type, readMessage(json, type, type) as Fields<MessageName>);
}

function parseRequest(text: string): unknown {
  if (extentOf(text, 0).depth > MAX_DEPTH) throw invalid(`expected at most ${MAX_DEPTH} levels of nesting`);
  try {
    return parseExactJson(text, parseNumber);
  } catch (error) {
    throw invalid(messageOf(error).slice(0, MAX_REASON));
  }
}

function parseNumber(text: string): number | bigint {
  const double = Number(text);
  return !Number.isSafeInteger(double) && INTEGER.test(text) ? BigInt(text) : double;
}

/** @param place what an error calls the message: its field's name, or the type of the request. */
function readMessage(json: unknown, type: MessageName, place: string): object {
  if (typeof json !== "object" || json === null || Array.isArray(json)) throw mismatch(place, "an object", json);
  const { byName } = schemaOf(type);
  const message: Record<string, unknown> = {};
  let chosen: Field | undefined;
  for (const [name, value] of Object.entries(json)) {
    const field = byName.get(name);
    if (field === undefined || value === null) continue;
    if (field.isOneof) {
      chosen ??= field;
      if (chosen !== field)
        throw invalid(`${type} has both "${chosen.name}" and "${field.name}": set only one of them`);
    }
    message[field.name] = field.isRepeated ? readItems(value, field) : readValue(value, field);
  }
  return message;
}

function readItems(json: unknown, field: Field): unknown[] {
  if (!Array.isArray(json)) throw mismatch(field.name, "an array", json);
  return json.map((item) => readValue(item, field));
}

function readValue(json: unknown, field: Field): unknown {
  switch (field.kind) {
    case "message":
      return readMessage(json, field.type as MessageName, field.name);
    case "enum":
      return readEnum(json, field);
    case "id":
      return BigInt.asUintN(64, readInteger(json, field));
    case "int":
      return safeInteger(readInteger(json, field));
    case "bool":
      if (typeof json !== "boolean") throw mismatch(field.name, "true or false", json);
      return json;
    case "string":
      return readString(json, field);
    case "bytes":
      return fromBase64(readString(json, field));
    case "key":
      return fromBase64(readString(json, field)).toString("latin1");
  }
}

function readString(json: unknown, { name }: Field): string {
  if (typeof json !== "string") throw mismatch(name, "a string", json);
  return json;
}

function readEnum(json: unknown, { name, names }: Field): string {
  const found = typeof json === "number" ? names[json] : names.find((one) => one === json);
  if (found === undefined) throw mismatch(name, `one of ${names.join(", ")}`, json);
  return found;
}

function readInteger(json: unknown, { name, integer }: Field): bigint {
  if (typeof json === "bigint" || Number.isSafeInteger(json) || (typeof json === "string" && INTEGER.test(json))) {
    const value = BigInt(json as bigint | number | string);
    if (value === (integer === "int64" ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value))) return value;
  }
  throw mismatch(name, `an integer in the range of ${integer}`, json);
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

function mismatch(name: string, expected: string, json: unknown): EtcdError {
  return invalid(`"${name}" must be ${expected}, got ${describe(json)}`);
}

function describe(json: unknown): string {
  if (typeof json === "string") return quoted(json);
  if (typeof json !== "object" || json === null) return String(json);
  return Array.isArray(json) ? "an array" : "an object";
}

function invalid(reason: string): EtcdError {
  return new EtcdError("INVALID_ARGUMENT", `json: ${reason}`);
}
