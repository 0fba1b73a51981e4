import { EtcdError } from "../errors.ts";
import { ENUMS, type Fields, MESSAGES, type Message, type MessageName } from "../proto/messages.ts";

/*
 * Messages as JSON, in the way of Protocol Buffers: bytes in base64, numbers of 64 bits as strings, and no field that has its default.
 * A field may be given by its name here, or in camel case. Unknown fields are ignored, since clients may be newer.
 */

type Json = Readonly<Record<string, unknown>>;
type Table = Readonly<Record<string, readonly [number, string | readonly [string]]>>;

export function toJson<Name extends MessageName>(name: Name, message: Message<Name>): Json {
  const json: Record<string, unknown> = {};
  for (const [field, [, type]] of Object.entries(MESSAGES[name] as Table)) {
    const value = (message as Json)[field];
    if (typeof type !== "string") {
      const items = (value as readonly unknown[]).map((item) => valueToJson(type[0], item) ?? defaultOf(type[0]));
      if (items.length > 0) json[field] = items;
    } else {
      const written = value === undefined ? undefined : valueToJson(type, value);
      if (written !== undefined) json[field] = written;
    }
  }
  return json;
}

/** undefined for the default. */
function valueToJson(type: string, value: unknown): unknown {
  if (type in MESSAGES) return toJson(type as MessageName, value as Message<MessageName>);
  if (type in ENUMS) return value === defaultOf(type) ? undefined : value;
  switch (type) {
    case "key":
      return value === "" ? undefined : Buffer.from(value as string, "latin1").toString("base64");
    case "bytes":
      return (value as Uint8Array).length === 0 ? undefined : Buffer.from(value as Uint8Array).toString("base64");
    case "int":
    case "id":
      return String(value) === "0" ? undefined : String(value);
    default:
      return value === "" || value === false ? undefined : value;
  }
}

function defaultOf(type: string): unknown {
  return (ENUMS as Readonly<Record<string, readonly string[]>>)[type]?.[0] ?? "";
}

/** @throws EtcdError when the JSON is not that of such a message. */
export function fromJson<Name extends MessageName>(name: Name, json: unknown): Fields<Name> {
  if (typeof json !== "object" || json === null || Array.isArray(json)) throw invalid(name, json);
  const table = MESSAGES[name] as Table;
  const message: Record<string, unknown> = {};
  for (const [given, value] of Object.entries(json)) {
    const field = given in table ? given : given.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    const type = table[field]?.[1];
    if (type === undefined || value === null) continue;
    if (typeof type === "string") message[field] = valueFromJson(type, value);
    else if (Array.isArray(value)) message[field] = value.map((item) => valueFromJson(type[0], item));
    else throw invalid(given, value);
  }
  return message as Fields<Name>;
}

function valueFromJson(type: string, value: unknown): unknown {
  if (type in MESSAGES) return fromJson(type as MessageName, value);
  const names = (ENUMS as Readonly<Record<string, readonly string[]>>)[type];
  if (names !== undefined) {
    const found = typeof value === "number" ? names[value] : names.find((name) => name === value);
    if (found === undefined) throw invalid(type, value);
    return found;
  }
  const isNumber = /^-?\d+$/.test(String(value));
  if (type === "int" && isNumber) return Number(value);
  if (type === "id" && isNumber) return BigInt(String(value));
  if (type === "bool" && typeof value === "boolean") return value;
  if (typeof value !== "string" || type === "int" || type === "id" || type === "bool") throw invalid(type, value);
  if (type === "string") return value;
  const bytes = fromBase64(value);
  return type === "key" ? bytes.toString("latin1") : bytes;
}

/** @throws EtcdError for text that is not in base64, which would otherwise be stored as other bytes. */
function fromBase64(text: string): Buffer {
  const bytes = Buffer.from(text, "base64");
  if (bytes.toString("base64") === text) return bytes;
  const wrong = text.search(/[^A-Za-z0-9+/]/);
  const at = wrong < 0 ? text.length - (text.length % 4) : wrong;
  throw new EtcdError("INVALID_ARGUMENT", `illegal base64 data at input byte ${at}: "${text.slice(0, 100)}"`);
}

function invalid(what: string, value: unknown): EtcdError {
  return new EtcdError("INVALID_ARGUMENT", `${what}: unexpected ${JSON.stringify(value)}`);
}
