import { endOfPlain, textHead, textLength } from "./msgpack.ts";

/** Where the key and the value of a put lie in the bytes of its encoded command. */
export interface EncodedPut {
  /** Where the encoded key begins. */
  readonly key: number;
  /** Where the text of the key begins, and where it ends. */
  readonly text: number;
  readonly keyEnd: number;
  /** Where the encoded value begins. */
  readonly value: number;
  /** Where the encoded value ends. */
  readonly end: number;
  /** Copies the encoded value. */
  copyValue(target: Uint8Array, at: number): void;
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
/** The name of the field `value`, as two words that overlap. */
const VALUE_BEGIN = wordOf("\xa5val");
const VALUE_END = wordOf("alue");
const BYTES_BEFORE_VALUE = 6;
/** The fourth field that a `set` may have: `version: undefined`. */
const NO_VERSION = Buffer.from("\xa7version\xd4\0\0", "latin1");
/** Puts with longer keys are decoded. A shorter key is certainly within the limit of the map. */
const MAX_KEY_BYTES = 255;

/** V8 would look this method up for each call. */
const setBytes = Uint8Array.prototype.set;

/** Finds the key and the value in the bytes of one put after another, without decoding them. */
export class PutReader implements EncodedPut {
  key = 0;
  text = 0;
  keyEnd = 0;
  value = 0;
  end = 0;
  /** Whether the command is a `set`, whose result has the version. */
  wantsVersion = false;
  /** The bytes of the last command, and what follows from them. The commands of a batch lie in the same bytes. */
  #bytes: Uint8Array = new Uint8Array();
  #buffer = this.#bytes.buffer;
  #offset = 0;
  #view = new DataView(this.#buffer);

  /**
   * Reads the command that lies from `start` to `end`.
   * @returns whether it is a put, or a set without a version, that can be applied without decoding it: its fields are
   * in the order of `KeyValueWrite`, its key is valid, and its value is no array, object, date or undefined.
   */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    if (bytes !== this.#bytes) this.#turnTo(bytes);
    const view = this.#view;
    const key = start + BYTES_BEFORE_KEY;
    if (key >= end || view.getInt32(start + 8, true) !== KEY) return false;
    const op = view.getInt32(start + 4, true);
    if (op !== PUT && op !== SET) return false;
    const head = textHead(bytes, key);
    const length = textLength(bytes, key, head);
    if (head === 0 || length === 0 || length > MAX_KEY_BYTES) return false;
    const keyEnd = key + head + length;
    const value = keyEnd + BYTES_BEFORE_VALUE;
    // `value` is NaN if the bytes end within the length of the key.
    if (!(value < end) || view.getInt32(keyEnd, true) !== VALUE_BEGIN) return false;
    if (view.getInt32(value - 4, true) !== VALUE_END) return false;
    const valueEnd = endOfPlain(bytes, value);
    const fields = view.getInt32(start, true);
    const isWhole =
      fields === THREE_FIELDS
        ? valueEnd === end
        : fields === FOUR_FIELDS && op === SET && isNoVersion(bytes, valueEnd, end);
    if (!isWhole) return false;
    this.key = key;
    this.text = key + head;
    this.keyEnd = keyEnd;
    this.value = value;
    this.end = valueEnd;
    this.wantsVersion = op === SET;
    return true;
  }

  copyValue(target: Uint8Array, at: number): void {
    // `subarray` takes half as long again.
    setBytes.call(target, new Uint8Array(this.#buffer, this.#offset + this.value, this.end - this.value), at);
  }

  #turnTo(bytes: Uint8Array): void {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#offset = bytes.byteOffset;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}

function wordOf(fourBytes: string): number {
  return Buffer.from(fourBytes, "latin1").readInt32LE();
}

function isNoVersion(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start !== NO_VERSION.length) return false;
  for (let at = start; at < end; at++) if (bytes[at] !== NO_VERSION[at - start]) return false;
  return true;
}
