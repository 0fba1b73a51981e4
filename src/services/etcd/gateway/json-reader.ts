import { EtcdError } from "../errors.ts";
import { quoted } from "./responses.ts";

/** The deepest nesting of objects and arrays. A nested transaction takes three levels. */
const MAX_DEPTH = 1_000;

// These are sticky and repeat only single characters, so they run in linear time and constant stack.
const SPACE = /[ \t\r\n]*/y;
const LITERAL = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

/**
 * A linear-time pull parser for JSON. Unlike `JSON.parse`, it preserves the digits of numbers, and allocates nothing
 * for skipped values. Each method throws an EtcdError (INVALID_ARGUMENT) on unexpected input.
 */
export class JsonReader {
  readonly #text: string;
  #at: number;
  #depth = 0;

  /** A byte order mark at the start is ignored. */
  constructor(text: string) {
    this.#text = text;
    this.#at = text.startsWith("\ufeff") ? 1 : 0;
  }

  /** The first character of the next token; "" at the end of the text. */
  peek(): string {
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#match(SPACE);
    return this.#text.charAt(this.#at);
  }

  /** Reads an object. `readValue` must read the value of each member. */
  object(readValue: (name: string) => void): void {
    this.#list("{", "}", () => {
      const name = this.string();
      this.#expect(":");
      readValue(name);
    });
  }

  /** Reads an array. `readItem` must read each item. */
  array(readItem: () => void): void {
    this.#list("[", "]", readItem);
  }

  string(): string {
    if (this.peek() !== '"') throw this.unexpected("a string");
    const text = this.#text;
    let end = this.#at + 1;
    while (end < text.length && text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
    try {
      const value = JSON.parse(text.slice(this.#at, end + 1)) as string;
      this.#at = end + 1;
      return value;
    } catch {
      throw this.unexpected(
        end < text.length ? "a string without control characters or bad escapes" : "a terminated string",
      );
    }
  }

  /** Reads a number, `true`, `false` or `null`. @returns its text. */
  literal(): string {
    this.peek();
    const start = this.#at;
    if (!this.#match(LITERAL)) throw this.unexpected("a value");
    return this.#text.slice(start, this.#at);
  }

  /** Reads any value, and discards it. */
  skip(): void {
    const first = this.peek();
    if (first === "{") this.object(() => this.skip());
    else if (first === "[") this.array(() => this.skip());
    else if (first === '"') this.string();
    else this.literal();
  }

  /** The error for unexpected input at the current position. */
  unexpected(expected: string): EtcdError {
    const found = this.#at < this.#text.length ? quoted(this.#text.slice(this.#at)) : "the end of the request";
    return new EtcdError("INVALID_ARGUMENT", `json: expected ${expected} at position ${this.#at}, got ${found}`);
  }

  #list(open: string, close: string, readItem: () => void): void {
    if (++this.#depth > MAX_DEPTH) throw this.unexpected(`at most ${MAX_DEPTH} levels of nesting`);
    this.#expect(open);
    if (!this.#take(close)) {
      do readItem();
      while (this.#take(","));
      this.#expect(close);
    }
    this.#depth--;
  }

  #expect(character: string): void {
    if (!this.#take(character)) throw this.unexpected(`"${character}"`);
  }

  #take(character: string): boolean {
    if (this.peek() !== character) return false;
    this.#at++;
    return true;
  }

  #match(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }
}
