import { constants, isUtf8 } from "node:buffer";
import { RaftError } from "../../../base/errors/errors.ts";

/** A line that is not blank, and its 1-based number. */
export type TextLine = readonly [number: number, text: string];

/**
 * Judges a line of more than {@link LONG_LINE_BYTES} by its beginning.
 * @param isFirst whether only blank lines precede it.
 * @returns why it is refused; undefined if the rest should be read.
 */
type LongLineCheck = (beginning: string, isFirst: boolean) => string | undefined;

export const LONG_LINE_BYTES = 1 << 20;
/** Node decodes no more than this into one string. */
const MAX_LINE_BYTES = constants.MAX_STRING_LENGTH;
const LINE_FEED = 10;

const TOO_LONG = `it has more than ${MAX_LINE_BYTES} bytes, which no string can hold: write each object on a line of its own`;

const NOT_UTF8 =
  "invalid UTF-8: the file is truncated, compressed, or in another encoding, such as the UTF-16 of PowerShell's >. " +
  "Save it as UTF-8, or unpack it, for example into a pipe to --import -";

/** The error for a line of an export. */
export function badLine(number: number, why: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `line ${number}: ${why}`);
}

/**
 * Splits UTF-8 into lines, without byte order marks and the white space around them.
 * @throws RaftError `ERR_INVALID_OPTION` for any other encoding, and for a line that is too long, before its end is read; the errors of the source.
 */
export async function* textLines(
  source: AsyncIterable<Uint8Array>,
  checkLong?: LongLineCheck,
): AsyncGenerator<TextLine, void> {
  let number = 0;
  let pieces: Uint8Array[] = [];
  let length = 0;
  let isFirst = true;
  const add = (piece: Uint8Array) => {
    const wasLong = length > LONG_LINE_BYTES;
    pieces.push(piece);
    length += piece.length;
    if (!wasLong && length > LONG_LINE_BYTES) {
      const bytes = Buffer.concat(pieces, LONG_LINE_BYTES);
      const problem = checkLong?.(trimmed(bytes, number + 1), isFirst);
      if (problem !== undefined) throw badLine(number + 1, problem);
    }
    if (length > MAX_LINE_BYTES) throw badLine(number + 1, TOO_LONG);
  };
  const take = () => {
    const text = decode(Buffer.concat(pieces), ++number);
    pieces = [];
    length = 0;
    isFirst &&= text === "";
    return text === "" ? [] : [[number, text] as const];
  };
  for await (const chunk of source) {
    let start = 0;
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED, start)) {
      add(chunk.subarray(start, end));
      start = end + 1;
      yield* take();
    }
    add(chunk.subarray(start));
  }
  yield* take();
}

function decode(bytes: Buffer, number: number): string {
  if (number === 1 && bytes.toString("latin1", 0, 8) === "flotilla") {
    throw badLine(number, "this is a backup: use flotilla restore");
  }
  // JSON has no zero byte, but UTF-16 without a byte order mark has, and may be valid UTF-8.
  if (!isUtf8(bytes) || bytes.includes(0)) throw badLine(number, NOT_UTF8);
  return trimmed(bytes, number);
}

function trimmed(bytes: Buffer, number: number): string {
  const text = bytes.toString().trim();
  if (text.includes("}\r{")) throw badLine(number, "the lines end with CR alone: save them with LF or CRLF");
  return text;
}
