import { closingQuote } from "../../../base/bytes/exact-json.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { inspectShort } from "../inspect-short.ts";

/**
 * How deep the fields of an item may be nested: as deep as the values of the key-value map. Deeper ones could exhaust
 * the stack of the code that reads and compares them.
 */
export const MAX_DEPTH = 257;

const TAB = 9;
const NEWLINE = 10;
const RETURN = 13;
const SPACE = 32;
const COMMA = 44;

/** An `ERR_INVALID_HISTORY` that names a line. */
export function invalidAt(line: number, message: string): RaftError {
  return new RaftError("ERR_INVALID_HISTORY", `line ${line}: ${message}`);
}

/** A cursor in a text, which tracks its line number. It only moves forward. */
export class Scanner {
  readonly text: string;
  at = 0;
  line: number;

  constructor(text: string, line = 1) {
    this.text = text;
    this.line = line;
  }

  get isAtEnd(): boolean {
    return this.at >= this.text.length;
  }

  /** The next character; empty at the end. */
  get next(): string {
    return this.text.charAt(this.at);
  }

  /** The beginning of the rest of this line, for error messages. */
  get rest(): string {
    return this.text.slice(this.at, this.at + 80).split(/[\r\n]/, 1)[0] ?? "";
  }

  /** Moves past `char`. @returns false if it is not the next character. */
  take(char: string): boolean {
    if (this.text.charAt(this.at) !== char) return false;
    this.at++;
    return true;
  }

  /** Moves past spaces and line ends, and past commas where they separate nothing. */
  skipSpace(withCommas: boolean): void {
    for (; ; this.at++) {
      const code = this.text.charCodeAt(this.at);
      if (code === NEWLINE) this.line++;
      else if (code !== SPACE && code !== RETURN && code !== TAB && !(withCommas && code === COMMA)) return;
    }
  }

  /** Moves past the text that a sticky `pattern` matches here. @returns the text; undefined if there is no match. */
  match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0];
    if (found !== undefined) this.at += found.length;
    return found;
  }

  /**
   * Moves past the quoted string that begins here. @returns it verbatim, with its quotes; undefined if it is
   * unterminated.
   */
  quoted(): string | undefined {
    const { text, at } = this;
    const end = closingQuote(text, at);
    if (end === text.length) return undefined;
    this.at = end + 1;
    return text.slice(at, end + 1);
  }

  /** Moves to the index `end`. @returns the text that was passed. */
  takeUntil(end: number): string {
    const passed = this.text.slice(this.at, end);
    for (let at = passed.indexOf("\n"); at !== -1; at = passed.indexOf("\n", at + 1)) this.line++;
    this.at = end;
    return passed;
  }

  /** The error for what follows, if the format requires something else. */
  unexpected(format: "EDN" | "JSON", expected: string): RaftError {
    if (this.isAtEnd) return invalidAt(this.line, `truncated or invalid ${format}: expected ${expected}, got the end`);
    return invalidAt(this.line, `invalid ${format}: expected ${expected}, got ${inspectShort(this.rest)}`);
  }
}
