import { firstPassing } from "../../../base/binary-search.ts";

/**
 * A string with which some of a list of texts begin. It is held as a length and the range of those texts, so an append
 * and a key cost the same however long the string is.
 */
export class Prefix {
  /** Sorted by UTF-16 unit. Those from `#from` up to, but not including, `#to` begin with this string. */
  readonly #texts: readonly string[];
  readonly #from: number;
  readonly #to: number;
  readonly #length: number;

  private constructor(texts: readonly string[], from: number, to: number, length: number) {
    this.#texts = texts;
    this.#from = from;
    this.#to = to;
    this.#length = length;
  }

  /** The empty string. @param sorted the texts, sorted by UTF-16 unit. */
  static empty(sorted: readonly string[]): Prefix {
    return new Prefix(sorted, 0, sorted.length, 0);
  }

  /** Among the prefixes of one list, it is equal exactly for equal strings. */
  get key(): string {
    return `${this.#from} ${this.#length}`;
  }

  /** This string with `suffix` appended; undefined if no text begins with that. */
  followedBy(suffix: string): Prefix | undefined {
    const length = this.#length + suffix.length;
    const continuation = (at: number) => (this.#texts[at] as string).slice(this.#length, length);
    const from = firstPassing(this.#from, this.#to, (at) => continuation(at) >= suffix);
    const to = firstPassing(from, this.#to, (at) => continuation(at) !== suffix);
    return from === to ? undefined : new Prefix(this.#texts, from, to, length);
  }

  /** Whether the value is this string. */
  standsFor(value: unknown): boolean {
    if (typeof value !== "string" || value.length !== this.#length) return false;
    return this.#texts[this.#from]?.slice(0, this.#length) === value;
  }
}
