import type { MessageName } from "../proto/messages.ts";
import { decode } from "../proto/protobuf.ts";
import { LENGTH_DELIMITED } from "../proto/protobuf-fields.ts";
import type { LongMessage } from "../transport/call.ts";
import { base64, type Decoded, fieldJson } from "./json-out.ts";
import { PartReader } from "./part-reader.ts";
import { type Field, schemaOf } from "./schema.ts";

/*
 * A streaming transcoder from protobuf to JSON. It slides a window over the message, and converts the fields that fit
 * in it. A field longer than the window is converted recursively. The items of a repeated field must be contiguous.
 */

/** How many bytes are converted in one step. A multiple of 3, so that pieces of base64 can be concatenated. */
export const WINDOW_BYTES = 48 << 10;

/**
 * Yields a message's JSON in pieces, each from at most one window. Parts are pulled lazily.
 * @throws whatever the parts throw; an Error if they are shorter than the message's length.
 */
export async function* longJson(type: MessageName, { length, parts }: LongMessage): AsyncGenerator<string> {
  const reader = new PartReader(parts);
  try {
    yield* messagePieces(reader, type, length);
  } finally {
    await reader.close();
  }
}

async function* messagePieces(reader: PartReader, type: MessageName, length: number): AsyncGenerator<string> {
  const { byNumber } = schemaOf(type);
  const object = new Punctuation();
  for (let left = length; left > 0;) {
    const window = await reader.peek(Math.min(left, WINDOW_BYTES));
    const { numbers, bytes } = completeFields(window);
    if (bytes > 0) {
      const message: Decoded = decode(type, window.subarray(0, bytes));
      reader.skip(bytes);
      left -= bytes;
      for (const field of numbers.flatMap((number) => byNumber.get(number) ?? [])) {
        const json = fieldJson(field, message[field.name]);
        if (json !== "") yield object.before(field) + json;
      }
    } else {
      const { number, start, end } = extentAt(window, 0);
      const field = byNumber.get(number);
      if (field === undefined || end > left) throw new Error(`${type} has a malformed field ${number}`);
      reader.skip(start);
      left -= end;
      yield object.before(field);
      yield* valuePieces(reader, field, end - start);
    }
  }
  yield object.end();
}

async function* valuePieces(reader: PartReader, field: Field, length: number): AsyncGenerator<string> {
  if (field.kind === "message") yield* messagePieces(reader, field.type as MessageName, length);
  else if (field.kind === "string") yield JSON.stringify(Buffer.from(await reader.read(length)).toString());
  else {
    yield '"';
    for (let left = length; left > 0; left -= WINDOW_BYTES)
      yield base64(await reader.read(Math.min(left, WINDOW_BYTES)));
    yield '"';
  }
}

/** The braces, names, commas and brackets of an object that is written in pieces. */
class Punctuation {
  #last: Field | undefined;

  /** The text before a value, or before further items, of a field. */
  before(field: Field): string {
    const last = this.#last;
    this.#last = field;
    if (field === last && field.isRepeated) return ",";
    const separator = last === undefined ? "{" : last.isRepeated ? "]," : ",";
    return `${separator}"${field.name}":${field.isRepeated ? "[" : ""}`;
  }

  end(): string {
    return this.#last === undefined ? "{}" : this.#last.isRepeated ? "]}" : "}";
  }
}

/** The fields that end within a window: their distinct numbers in wire order, and their total length. */
function completeFields(window: Uint8Array): { readonly numbers: number[]; readonly bytes: number } {
  const numbers: number[] = [];
  for (let bytes = 0; ;) {
    const { number, end } = extentAt(window, bytes);
    if (end > window.length) return { numbers, bytes };
    if (!numbers.includes(number)) numbers.push(number);
    bytes = end;
  }
}

/** Where the value of the field at a position starts and ends. The end is beyond the window if the field is cut off. */
function extentAt(window: Uint8Array, position: number): { number: number; start: number; end: number } {
  let at = position;
  const varint = () => {
    let value = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const byte = window[at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  };
  const tag = varint();
  // etcd's messages have only two wire types, and a varint follows the tag in both.
  const value = varint();
  return { number: tag >>> 3, start: at, end: (tag & 7) === LENGTH_DELIMITED ? at + value : at };
}
