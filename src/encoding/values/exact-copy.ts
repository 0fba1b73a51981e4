import { constants } from "node:buffer";
import type { Classes } from "./classes.ts";
import { LineDecoder } from "./line-decoder.ts";
import { LineEncoder, type LineOptions } from "./line-encoder.ts";

/*
 * The texts of copy.ts, for a value that must behave after decoding exactly as it did before. It may be large, so the text
 * is written and read in lines. Their breaks are white space to JSON, so the whole is still one such text:
 *
 *     [{"accounts":{"$":"ref","of":1}}            whole parts
 *     ,{"$":"Map","of":[                          a long container is a part of its own, which this line opens
 *     ["a",{"balance":1}],["b",{"balance":2}]     some of its members
 *     ,["c",{"balance":3}]
 *     ]}                                          its end
 *     ,{"name":"shared"},[1,2]]                   more parts; the last line has the closing bracket, and no break
 */

/** A piece without bytes. It lets the reader of the pieces pause. */
export const PAUSE: Uint8Array = new Uint8Array();

/** The reader needs a line as one string, and adds brackets to it. */
const MAX_PIECE_BYTES = constants.MAX_STRING_LENGTH - 2;
const LINE_BREAK = 0x0a;

/**
 * Checks a value that stands alone, with a {@link PAUSE} about every millisecond.
 * @returns the pieces of its text, which can be read once. The value must not change until then.
 * @throws Refusal; an error for which {@link exceedsEngine} holds, as the pieces may.
 */
export function* prepareText(
  value: unknown,
  classes: Classes,
  options: LineOptions = {},
): Generator<Uint8Array, Iterable<Uint8Array>> {
  const encoder = new LineEncoder(value, classes, options);
  const draft: string[] = [];
  for (const piece of encoder.pass()) if (draft.push(piece) > 1) yield PAUSE;
  if (encoder.isDraftValid) return draft.values().map(bytesOf);
  const pieces = encoder.pass().map(bytesOf);
  // A small value is encoded without any pause, so nothing can change it meanwhile.
  return encoder.isSmall ? pieces.toArray() : pieces;
}

function bytesOf(piece: string): Uint8Array {
  const bytes = Buffer.from(piece);
  if (bytes.byteLength > MAX_PIECE_BYTES) throw new RangeError("Invalid string length");
  return bytes;
}

/** Whether this error says that a Map, a Set or a string would be larger than V8 allows. */
export function exceedsEngine(error: unknown): error is Error {
  const messages = /^((Map|Set) maximum size exceeded|Invalid string length|Cannot create a string longer)/;
  return Error.isError(error) && messages.test(error.message);
}

/**
 * Decodes the text of {@link prepareText}, or one without line breaks.
 * @param amend may change the value, before its objects get their locks.
 * @throws SyntaxError if the text is incomplete; TypeError if a codec fails.
 */
export function deserializeExactly(
  lines: Iterable<string>,
  classes: Classes,
  amend?: (value: unknown) => void,
): unknown {
  const decoder = new LineDecoder(classes);
  let last: string | undefined;
  for (const line of lines) {
    if (last !== undefined) decoder.add(last);
    last = line;
  }
  const value = decoder.finish(last ?? "");
  amend?.(value);
  decoder.applyLocks();
  return value;
}

/** The lines of a text in UTF-8, without their breaks. @param chunks may be split anywhere. */
export function* linesOf(chunks: Iterable<Uint8Array>): Generator<string, void> {
  let begun: Uint8Array[] = [];
  const endLine = () => {
    const bytes = Buffer.concat(begun);
    begun = [];
    return bytes.toString();
  };
  for (const { buffer, byteOffset, byteLength } of chunks) {
    const chunk = Buffer.from(buffer, byteOffset, byteLength);
    let start = 0;
    for (let end = chunk.indexOf(LINE_BREAK); end >= 0; end = chunk.indexOf(LINE_BREAK, start)) {
      begun.push(chunk.subarray(start, end));
      start = end + 1;
      yield endLine();
    }
    begun.push(chunk.subarray(start));
  }
  yield endLine();
}
