import { constants, isUtf8 } from "node:buffer";
import { getHeapStatistics } from "node:v8";
import { gunzipSync } from "node:zlib";
import { RaftError } from "../../../base/errors.ts";
import { invalidAt } from "./scanner.ts";

/** A quarter of the memory of this process, since checking a history takes up to four times the memory of its text. */
const MAX_AFFORDABLE_BYTES = Math.floor(getHeapStatistics().heap_size_limit / 4);
/** The largest text that is read, in bytes. It is limited by the maximum string length and by the available memory. */
export const MAX_TEXT_BYTES = Math.min(constants.MAX_STRING_LENGTH, MAX_AFFORDABLE_BYTES);

/** The magic bytes of binary formats, with advice for each. */
const BINARIES: readonly (readonly [first: string, message: string])[] = [
  ["JEPSEN", "Jepsen's binary file: check history.edn, which is in the same folder"],
  ["PK\x03\x04", "a zip archive, such as a spreadsheet: unpack it, or save the history as JSON"],
  ["\x28\xb5\x2f\xfd", "compressed by zstd: unpack it, or use gzip"],
  ["BZh", "compressed by bzip2: unpack it, or use gzip"],
  ["\xfd7zXZ", "compressed by xz: unpack it, or use gzip"],
];

/**
 * Decodes a history file: UTF-8 or UTF-16, with or without a byte order mark, optionally gzipped. Every line of the
 * result ends with LF or CRLF.
 * @throws RaftError `ERR_INVALID_HISTORY` if the file is not text, or is too long.
 */
export function toText(input: string | Uint8Array): string {
  const text = typeof input === "string" ? input.replace(/^\ufeff/, "") : decode(unzip(input));
  return /\r(?!\n)/.test(text) ? text.replace(/\r\n?/g, "\n") : text;
}

/** The error for a file larger than {@link MAX_TEXT_BYTES}. */
export function tooLong(): RaftError {
  const limit = `larger than ${Math.floor(MAX_TEXT_BYTES / 2 ** 20)} MiB`;
  const isShort = MAX_TEXT_BYTES === MAX_AFFORDABLE_BYTES;
  const more = isShort ? ", or give Node.js more memory, as NODE_OPTIONS=--max-old-space-size=4096 does" : "";
  return invalid(`${limit}: check a subset of its keys at a time${more}`);
}

function invalid(message: string): RaftError {
  return new RaftError("ERR_INVALID_HISTORY", message);
}

function unzip(bytes: Uint8Array): Uint8Array {
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes;
  try {
    return gunzipSync(bytes, { maxOutputLength: MAX_TEXT_BYTES });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE") throw tooLong();
    throw invalid(`corrupt gzip data: ${cause instanceof Error ? cause.message : String(cause)}`);
  }
}

function decode(bytes: Uint8Array): string {
  if (bytes.length > MAX_TEXT_BYTES) throw tooLong();
  const first = Buffer.from(bytes.subarray(0, 8)).toString("latin1");
  const binary = BINARIES.find(([begin]) => first.startsWith(begin));
  if (binary !== undefined) throw invalid(binary[1]);
  const encoding = encodingOf(first);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    if (encoding !== "utf-8") throw invalid(`invalid ${encoding.toUpperCase()}, although it begins like it`);
    throw notUtf8(bytes);
  }
}

/**
 * Recognizes the encoding by the first bytes. The first character of a history is ASCII, so a zero byte beside it
 * belongs to a character of UTF-16.
 */
function encodingOf(first: string): "utf-8" | "utf-16le" | "utf-16be" {
  if (/^(?:\xff\xfe\0\0|\0\0\xfe\xff|[^\0]\0\0\0|\0\0\0[^\0])/.test(first)) throw invalid("UTF-32: save it as UTF-8");
  if (/^(?:\xff\xfe|[^\0]\0)/.test(first)) return "utf-16le";
  return /^(?:\xfe\xff|\0[^\0])/.test(first) ? "utf-16be" : "utf-8";
}

/** The error for invalid UTF-8. It names the first invalid line. */
function notUtf8(bytes: Uint8Array): RaftError {
  let line = 1;
  for (let at = 0; at < bytes.length; line++) {
    const newline = bytes.indexOf(10, at);
    const end = newline === -1 ? bytes.length : newline;
    const content = bytes.subarray(at, end);
    if (!isUtf8(content)) {
      const strange = content.findIndex((byte) => byte >= 0x80);
      const shown = Buffer.from(content.subarray(Math.max(0, strange - 20), strange + 20)).toString("latin1");
      return invalidAt(line, `invalid UTF-8 (a legacy Windows code page?): ${JSON.stringify(shown)}. Save it as UTF-8`);
    }
    at = end + 1;
  }
  return invalid("no UTF-8");
}
