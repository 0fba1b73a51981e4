import { isUtf8 } from "node:buffer";
import { RaftError } from "../../../base/errors.ts";

/** A line that is not blank, and its 1-based number. */
export type TextLine = readonly [number: number, text: string];

const LINE_FEED = 10;

/** The first bytes of files that are not UTF-8, with advice for each. */
const OTHERS: readonly (readonly [first: RegExp, message: string])[] = [
  [/^flotilla/, "this is a backup: use flotilla restore"],
  [/^(.\x8b|\x28\xb5\x2f\xfd|BZh|\xfd7zXZ|PK)/, "this is compressed: unpack it, for example into a pipe to --import -"],
  [/^(\xff\xfe|\xfe\xff|.?\0)/, "this is UTF-16 or UTF-32, as PowerShell's > writes it: save it as UTF-8"],
];

/** The error for a line of an export. */
export function badLine(number: number, why: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `line ${number}: ${why}`);
}

/**
 * Splits UTF-8 into lines, without byte order marks and the white space around them.
 * @throws RaftError `ERR_INVALID_OPTION` for any other encoding; the errors of the source.
 */
export async function* textLines(source: AsyncIterable<Uint8Array>): AsyncGenerator<TextLine, void> {
  let number = 0;
  let pieces: Uint8Array[] = [];
  const take = () => {
    const text = decode(Buffer.concat(pieces), ++number);
    pieces = [];
    return text === "" ? [] : [[number, text] as const];
  };
  for await (const chunk of source) {
    let start = 0;
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED, start)) {
      pieces.push(chunk.subarray(start, end));
      start = end + 1;
      yield* take();
    }
    pieces.push(chunk.subarray(start));
  }
  yield* take();
}

function decode(bytes: Buffer, number: number): string {
  const other = number === 1 ? OTHERS.find(([first]) => first.test(bytes.toString("latin1", 0, 8))) : undefined;
  if (other !== undefined) throw badLine(number, other[1]);
  if (!isUtf8(bytes)) throw badLine(number, "invalid UTF-8: the file is truncated, or was saved in another encoding");
  const text = bytes.toString().trim();
  if (text.includes("}\r{")) throw badLine(number, "the lines end with CR alone: save them with LF or CRLF");
  return text;
}
