import { decodeWithin } from "../../../machine/codec/codec.ts";
import { endOfDecodable } from "../../../machine/codec/msgpack.ts";
import type { Source } from "../../../machine/codec/source.ts";
import { isTtl } from "./expiry.ts";
import { hashOfText } from "./key-hash.ts";

/** The offsets of a put's key and value in the bytes of its encoded command. */
export interface EncodedPut {
  /** Where the encoded key begins. */
  key: number;
  /** Where the text of the key begins, and where it ends. */
  text: number;
  keyEnd: number;
  /** The hash of the key. */
  hash: number;
  /** Where the encoded value begins, and where it ends. */
  value: number;
  end: number;
  /** Whether the command is a `set`, whose result has the version. */
  wantsVersion: boolean;
  /** Its `ttlMs`; 0 if it has none. */
  ttlMs: number;
  /** The deadline that follows from that, which the map must fill in; 0 for none. */
  expiresAt: number;
  /** Once it is applied: the key's new version, and where its row begins. */
  version: number;
  row: number;
}

/*
 * A put is compared four bytes at a time with this MessagePack, in which \x83 begins an object with three fields, and
 * \xa2 a string of two bytes:
 *
 *     \x83 \xa2 op \xa3 put \xa3 key <key> \xa5 value <value>
 */
const THREE_FIELDS = wordOf("\x83\xa2op");
const FOUR_FIELDS = wordOf("\x84\xa2op");
const PUT = wordOf("\xa3put");
const SET = wordOf("\xa3set");
const KEY = wordOf("\xa3key");
const BYTES_BEFORE_KEY = 12;
/** The field name `value`, as two overlapping words. */
const VALUE_BEGIN = wordOf("\xa5val");
const VALUE_END = wordOf("alue");
const BYTES_BEFORE_VALUE = 6;
/** The fourth field that a `set` may have: `version: undefined`. */
const NO_VERSION = Buffer.from("\xa7version\xd4\0\0", "latin1");
/** The name of the fourth field that either may have instead. */
const TTL = Buffer.from("\xa5ttlMs", "latin1");
/** The type bytes of a string of up to 31 bytes (fixstr, with the length in the low bits) and of up to 255 (str 8). */
const SHORT_TEXT = 0xa0;
const TEXT = 0xd9;
/** The type byte of undefined. */
const UNDEFINED = 0xd4;

/** An object for {@link readPut} to fill. */
export function emptyPut(): EncodedPut {
  return {
    key: 0,
    text: 0,
    keyEnd: 0,
    hash: 0,
    value: 0,
    end: 0,
    wantsVersion: false,
    ttlMs: 0,
    expiresAt: 0,
    version: 0,
    row: 0,
  };
}

/**
 * Locates the key and value of the command from `start` to `end`, and records them in `put`.
 * @returns whether the command can be applied without decoding it: a put, or a set without a version, whose fields are
 * in the order of `KeyValueWrite`, whose key is 1 to 255 ASCII characters, and whose value can be decoded, and is
 * not undefined. It may have a valid `ttlMs`.
 */
export function readPut({ bytes, view }: Source, start: number, end: number, put: EncodedPut): boolean {
  const key = start + BYTES_BEFORE_KEY;
  if (key + 1 >= end || view.getInt32(start + 8, true) !== KEY) return false;
  const op = view.getInt32(start + 4, true);
  const type = bytes[key] as number;
  if ((op !== PUT && op !== SET) || ((type & 0xe0) !== SHORT_TEXT && type !== TEXT)) return false;
  const text = key + (type === TEXT ? 2 : 1);
  const keyEnd = text + (type === TEXT ? (bytes[key + 1] as number) : type - SHORT_TEXT);
  const value = keyEnd + BYTES_BEFORE_VALUE;
  if (keyEnd === text || value >= end) return false;
  if (view.getInt32(keyEnd, true) !== VALUE_BEGIN || view.getInt32(value - 4, true) !== VALUE_END) return false;
  const valueEnd = bytes[value] === UNDEFINED ? 0 : endOfDecodable(bytes, value, end);
  const fields = view.getInt32(start, true);
  const ttlMs = fields === FOUR_FIELDS && valueEnd > 0 ? ttlOf(bytes, valueEnd, end) : 0;
  const isWhole =
    fields === THREE_FIELDS
      ? valueEnd === end
      : ttlMs > 0 || (fields === FOUR_FIELDS && op === SET && isNoVersion(bytes, valueEnd, end));
  const hash = hashOfText(bytes, text, keyEnd);
  if (!isWhole || hash === undefined) return false;
  put.key = key;
  put.text = text;
  put.keyEnd = keyEnd;
  put.hash = hash;
  put.value = value;
  put.end = valueEnd;
  put.wantsVersion = op === SET;
  put.ttlMs = ttlMs;
  return true;
}

function wordOf(fourBytes: string): number {
  return Buffer.from(fourBytes, "latin1").readInt32LE();
}

/** The value of the field from `start` to `end`, if that is a valid `ttlMs`. Otherwise 0. */
function ttlOf(bytes: Uint8Array, start: number, end: number): number {
  const at = start + TTL.length;
  if (!hasAt(bytes, start, TTL) || endOfDecodable(bytes, at, end) !== end) return 0;
  const ttlMs = decodeWithin(bytes, at, end);
  return isTtl(ttlMs) ? ttlMs : 0;
}

function isNoVersion(bytes: Uint8Array, start: number, end: number): boolean {
  return end - start === NO_VERSION.length && hasAt(bytes, start, NO_VERSION);
}

function hasAt(bytes: Uint8Array, start: number, part: Uint8Array): boolean {
  for (let at = 0; at < part.length; at++) if (bytes[start + at] !== part[at]) return false;
  return true;
}
