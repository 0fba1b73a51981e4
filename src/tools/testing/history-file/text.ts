import { constants } from "node:buffer";
import { getHeapStatistics } from "node:v8";
import { gunzipSync } from "node:zlib";
import { decodeText } from "../../../base/bytes/decode-text.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";

/** A quarter of the memory of this process, since checking a history takes up to four times the memory of its text. */
const MAX_AFFORDABLE_BYTES = Math.floor(getHeapStatistics().heap_size_limit / 4);
/** The largest text that is read, in bytes. It is limited by the maximum string length and by the available memory. */
export const MAX_TEXT_BYTES = Math.min(constants.MAX_STRING_LENGTH, MAX_AFFORDABLE_BYTES);

/**
 * Decodes a history file, which may be gzipped. Every line of the result ends with LF or CRLF.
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
    throw invalid(`corrupt gzip data: ${messageOf(cause)}`);
  }
}

function decode(bytes: Uint8Array): string {
  if (bytes.length > MAX_TEXT_BYTES) throw tooLong();
  if (String.fromCharCode(...bytes.subarray(0, 6)) === "JEPSEN") {
    throw invalid("Jepsen's binary file: check history.edn, which is in the same folder");
  }
  try {
    return decodeText(bytes);
  } catch (error) {
    throw invalid(messageOf(error));
  }
}
