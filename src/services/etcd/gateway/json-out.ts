import type { MessageName } from "../proto/messages.ts";
import { decode } from "../proto/protobuf.ts";
import { type Field, schemaOf } from "./schema.ts";

/*
 * Responses in the JSON mapping of Protocol Buffers: bytes in base64, 64-bit integers as strings, and default values
 * omitted.
 */

/** A message as `decode` returns it. */
export type Decoded = Readonly<Record<string, unknown>>;

/** Converts a message that fits into memory from protobuf to JSON. */
export function toJson(type: MessageName, bytes: Uint8Array): string {
  return messageJson(type, decode(type, bytes));
}

function messageJson(type: MessageName, message: Decoded): string {
  let members = "";
  for (const field of schemaOf(type).fields) {
    const json = fieldJson(field, message[field.name]);
    if (json === "") continue;
    members += `${members === "" ? '"' : ',"'}${field.name}":${field.isRepeated ? `[${json}]` : json}`;
  }
  return `{${members}}`;
}

/** The JSON of a field's value, or of its items without the brackets; "" if the field has its default. */
export function fieldJson(field: Field, value: unknown): string {
  if (field.isRepeated) return (value as readonly unknown[]).map((item) => valueJson(field, item)).join(",");
  const isDefault =
    !value || value === field.names[0] || (field.kind === "bytes" && (value as Uint8Array).length === 0);
  return isDefault ? "" : valueJson(field, value);
}

function valueJson({ kind, type, integer }: Field, value: unknown): string {
  switch (kind) {
    case "message":
      return messageJson(type as MessageName, value as Decoded);
    case "key":
      return `"${Buffer.from(value as string, "latin1").toString("base64")}"`;
    case "bytes":
      return `"${base64(value as Uint8Array)}"`;
    case "id":
      return `"${integer === "int64" ? BigInt.asIntN(64, value as bigint) : value}"`;
    case "int":
      return integer === "uint32" ? String(value) : `"${value}"`;
    default:
      return JSON.stringify(value);
  }
}

/** Encodes bytes without copying them first. */
export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}
