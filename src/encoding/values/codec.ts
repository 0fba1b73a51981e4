import { inspect, types } from "node:util";
import { messageOf } from "../../base/errors/thrown.ts";
import { isObject } from "../../base/is-object.ts";
import type { Classes, Codec } from "./classes.ts";
import { deserialize, serialize } from "./copy.ts";
import { Misuse, Refusal } from "./refusal.ts";

/**
 * An entry of `static classes` for a class whose instances cannot be stored field by field: one of another package, a
 * built-in one such as `URL`, or one with `#private` fields.
 *
 * ```ts
 * const decimal: ClassCodec<Decimal, string> = {
 *   class: Decimal,
 *   encode: (value) => value.toString(),
 *   decode: (text) => new Decimal(text),
 * };
 * class Invoice {
 *   static classes = { Decimal: decimal };
 * }
 * ```
 *
 * Both functions must be synchronous and free of side effects, since they may run any number of times. A new value is
 * decoded once before it is accepted. If either function throws, the call fails and changes nothing.
 *
 * Encoded instances may be nested 8 deep, and the path of an index cannot lead into one. A release that lacks the entry keeps
 * them, and throws when a method uses one. Instances from before a class got `encode` remain stored field by field, so replace
 * them in `migrate` if it now has `#private` fields.
 */
export interface ClassCodec<Instance extends object = object, Encoded = unknown> {
  /** The class. A subclass needs an entry of its own. */
  readonly class: { readonly prototype: Instance; readonly name: string };
  /**
   * Describes an instance by anything that can be an argument, instances of other listed classes included. The result
   * is copied. An instance counts as changed only if this result changes.
   */
  encode(value: Instance): Encoded;
  /** Makes an instance from what `encode` has returned, in this version of the app or an earlier one. */
  decode(encoded: Encoded): Instance;
}

/** Each encoded value within another doubles the backslashes in its text. This limit also ends cycles. */
const MAX_NESTING = 8;
let nesting = 0;

/** Runs the functions of a {@link ClassCodec}, and checks what they return. */
export class CheckedCodec implements Codec {
  readonly name: string;
  readonly class: ClassCodec["class"];
  readonly entry: ClassCodec;
  /** The text of each instance when it was last found to be decodable. */
  readonly #checked = new WeakMap<object, string>();
  /**
   * Stored instances that encode to a different text than they were decoded from, as after a change of `encode` or of
   * the time zone. They keep the stored text until they change. Otherwise a method in `reads` would seem to change
   * them.
   */
  readonly #aliases = new WeakMap<object, { readonly text: string; readonly stored: string }>();
  readonly #interned = new WeakSet<object>();

  constructor(name: string, entry: ClassCodec) {
    this.name = name;
    this.class = entry.class;
    this.entry = entry;
  }

  encode(value: object, classes: Classes, isStored: boolean): string {
    try {
      const text = this.#textOf(value, classes);
      if (this.#checked.get(value) !== text) this.#check(value, text, classes);
      const alias = isStored ? this.#aliases.get(value) : undefined;
      return alias?.text === text ? alias.stored : text;
    } catch (error) {
      if (nesting > 0) throw error;
      throw new Refusal(value, `an instance of ${this.class.name}`, (error as Error).message, (error as Error).cause);
    }
  }

  decode(stored: string, classes: Classes, isStored: boolean): object {
    const encoded = deserialize(stored, classes);
    const value = this.#run("decode", () => this.entry.decode(encoded), encoded);
    if (!isObject(value) || Object.getPrototypeOf(value) !== this.class.prototype) {
      const expected = `expected an instance of ${this.class.name} and of no subclass`;
      throw new Misuse(`${this.#title("decode")} returned ${brief(value)}, ${expected}`);
    }
    const text = isStored ? this.#textOf(value, classes) : stored;
    if (text !== stored) this.#aliases.set(value, { text, stored });
    return value;
  }

  isInterned(value: object): boolean {
    return this.#interned.has(value);
  }

  /** A stored value that cannot be decoded would make its whole object unreadable. */
  #check(value: object, text: string, classes: Classes): void {
    if (this.decode(text, classes, false) === value) this.#interned.add(value);
    if (this.#textOf(value, classes) !== text) {
      throw new Misuse(`${this.#title("encode")} returned different results for the same instance`);
    }
    this.#checked.set(value, text);
  }

  #textOf(value: object, classes: Classes): string {
    if (nesting === MAX_NESTING) {
      const problem = `returned a cycle, or more than ${MAX_NESTING} encoded values within each other`;
      throw new Misuse(`${this.#title("encode")} ${problem}; return plain data`);
    }
    const encoded = this.#run("encode", () => this.entry.encode(value));
    if (encoded === undefined) throw new Misuse(`${this.#title("encode")} returned undefined`);
    nesting++;
    try {
      return serialize(encoded, `classes.${this.name}.encode()`, classes);
    } finally {
      nesting--;
    }
  }

  #run(method: "encode" | "decode", run: () => unknown, encoded?: unknown): unknown {
    let result: unknown;
    try {
      result = run();
    } catch (cause) {
      const input = method === "decode" ? ` for ${brief(encoded)}` : "";
      throw new Misuse(`${this.#title(method)} threw${input}: ${messageOf(cause)}`, { cause });
    }
    if (!types.isPromise(result)) return result;
    // An unhandled rejection would crash the process.
    result.catch(() => {});
    throw new Misuse(`${this.#title(method)} returned a promise, but it must be synchronous`);
  }

  #title(method: string): string {
    return `classes.${this.name}.${method}()`;
  }
}

function brief(value: unknown): string {
  return inspect(value, { depth: 1, maxArrayLength: 10, maxStringLength: 100, breakLength: Number.POSITIVE_INFINITY });
}
