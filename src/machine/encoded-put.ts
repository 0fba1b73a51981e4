import { pack } from "./codec.ts";
import type { KeyValueWrite } from "./key-value-types.ts";
import { endOfPlain, textHead, textLength } from "./msgpack.ts";

/** Bytes that are compared four at a time. There are none, or four or more. */
interface Pattern {
  readonly length: number;
  /** For each word where it begins, and its value. The last word may overlap the one before it. */
  readonly words: Int32Array;
}

/** An encoding of a put: the bytes before, between and after its key and its value. */
interface Form {
  /** Whether the command is a `set`, whose result has the version. */
  readonly wantsVersion: boolean;
  readonly beforeKey: Pattern;
  readonly beforeValue: Pattern;
  readonly afterValue: Pattern;
}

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

const EMPTY_TEXT = 0xa0;
const EMPTY = { key: "", value: "" };
const FORMS = [
  formOf({ op: "put", ...EMPTY }),
  formOf({ op: "set", ...EMPTY }),
  formOf({ op: "set", ...EMPTY, version: undefined }),
];
/** Puts with longer keys are decoded. A shorter key is certainly within the limit of the map. */
const MAX_KEY_BYTES = 255;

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
   * in the order of {@link KeyValueWrite}, its key is valid, and its value is no array, object, date or undefined.
   */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#buffer = bytes.buffer;
      this.#offset = bytes.byteOffset;
      this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    }
    const view = this.#view;
    const form = formAt(view, start, end);
    if (form === undefined) return false;
    const { wantsVersion, beforeKey, beforeValue, afterValue } = form;
    const key = start + beforeKey.length;
    const head = textHead(bytes, key);
    const length = textLength(bytes, key, head);
    if (head === 0 || length === 0 || length > MAX_KEY_BYTES) return false;
    const keyEnd = key + head + length;
    const value = keyEnd + beforeValue.length;
    const valueEnd = end - afterValue.length;
    if (value >= valueEnd || !isAt(beforeValue, view, keyEnd)) return false;
    if (endOfPlain(bytes, value) !== valueEnd) return false;
    if (!isAt(afterValue, view, valueEnd)) return false;
    this.key = key;
    this.text = key + head;
    this.keyEnd = keyEnd;
    this.value = value;
    this.end = valueEnd;
    this.wantsVersion = wantsVersion;
    return true;
  }

  copyValue(target: Uint8Array, at: number): void {
    // `subarray` takes half as long again.
    target.set(new Uint8Array(this.#buffer, this.#offset + this.value, this.end - this.value), at);
  }
}

/** Makes a form from an example. @param sample a command whose key and value are empty strings. */
function formOf(sample: KeyValueWrite & { op: "put" | "set" }): Form {
  const bytes = pack(sample);
  const key = bytes.indexOf(EMPTY_TEXT);
  const value = bytes.indexOf(EMPTY_TEXT, key + 1);
  return {
    wantsVersion: sample.op === "set",
    beforeKey: patternOf(bytes.subarray(0, key)),
    beforeValue: patternOf(bytes.subarray(key + 1, value)),
    afterValue: patternOf(bytes.subarray(value + 1)),
  };
}

function patternOf({ buffer, byteOffset, length }: Uint8Array): Pattern {
  const view = new DataView(buffer, byteOffset, length);
  const starts = Array.from({ length: Math.ceil(length / 4) }, (_, word) => Math.min(4 * word, length - 4));
  return { length, words: Int32Array.from(starts.flatMap((start) => [start, view.getInt32(start, true)])) };
}

/** The form with which the command from `start` to `end` begins. */
function formAt(view: DataView, start: number, end: number): Form | undefined {
  for (let at = 0; at < FORMS.length; at++) {
    const form = FORMS[at] as Form;
    if (start + form.beforeKey.length < end && isAt(form.beforeKey, view, start)) return form;
  }
  return undefined;
}

/** Whether the pattern stands at `at`. There must be room for it. */
function isAt({ words }: Pattern, view: DataView, at: number): boolean {
  for (let word = 0; word < words.length; word += 2) {
    if (view.getInt32(at + (words[word] as number), true) !== words[word + 1]) return false;
  }
  return true;
}
