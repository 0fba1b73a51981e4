import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import type { Classes, Codec } from "./classes.ts";
import { isTagged, type Json, type Lock, type Tagged } from "./format.ts";
import { Misuse } from "./refusal.ts";

type Fields = Record<string, unknown>;

/**
 * Turns the JSON of format.ts into values. An object that others refer to is decoded in two steps, `allocate` and `fill`,
 * so that references may form cycles.
 */
export class Decoder {
  readonly #classes: Classes;
  readonly #resolve: (id: number) => object;
  readonly #isStored: boolean;

  /**
   * @param resolve returns the object with an id. It need not be filled yet.
   * @param isStored whether the values become the state of an object, rather than copies.
   */
  constructor(classes: Classes, resolve: (id: number) => object, isStored = true) {
    this.#isStored = isStored;
    this.#classes = classes;
    this.#resolve = resolve;
  }

  /** Decodes JSON text. */
  parse(text: string): unknown {
    const json: Json = JSON.parse(text);
    return text.includes('"$"') ? this.decode(json) : json;
  }

  /** The result reuses the objects and arrays of `json`. */
  decode(json: Json): unknown {
    if (!isObject(json)) return json;
    if (Array.isArray(json)) {
      for (let at = 0; at < json.length; at++) json[at] = this.decode(json[at]);
      return json;
    }
    if (!isTagged(json)) {
      const fields = json as Fields;
      for (const key of Object.keys(fields)) fields[key] = this.decode(fields[key]);
      return fields;
    }
    switch (json.$) {
      case "undefined":
        return undefined;
      case "number":
        return Number(json.of);
      case "bigint":
        return BigInt(json.of as string);
      case "ref":
        return this.#resolve(json.of as number);
      default: {
        const value = this.allocate(json);
        this.fill(value, json);
        return value;
      }
    }
  }

  /**
   * An empty object of the kind that `json` describes. One that a codec makes is complete.
   * @throws TypeError if the codec fails.
   */
  allocate(json: Json): object {
    const tagged = tagOf(json);
    switch (tagged.$) {
      case "Object":
        return {};
      case "dictionary":
        return Object.create(null);
      case "instance":
        return (
          this.#codecOf(tagged)?.decode(encodedIn(tagged), this.#classes, this.#isStored) ??
          this.#classes.create(tagged.class ?? "")
        );
      case "Array":
      case "sparse":
        return [];
      case "Map":
        return new Map();
      case "Set":
        return new Set();
      case "Date":
        return new Date(0);
      case "bytes": {
        const bytes = Buffer.byteLength(tagged.of as string, "base64");
        if (tagged.class === "Buffer") return Buffer.alloc(bytes);
        const Kind: Uint8ArrayConstructor = Reflect.get(globalThis, tagged.class ?? "");
        return new Kind(new ArrayBuffer(bytes));
      }
      default:
        throw new Error(`a value of the unknown kind ${tagged.$}`);
    }
  }

  /** Gives an empty object the contents that `json` describes. */
  fill(target: object, json: Json): void {
    const tagged = tagOf(json);
    if (this.#codecOf(tagged) !== undefined) return;
    const { $: kind, of, length = 0, lock } = tagged;
    if (kind === "Array") for (const item of of as Json[]) (target as unknown[]).push(this.decode(item));
    else if (kind === "Set") for (const item of of as Json[]) (target as Set<unknown>).add(this.decode(item));
    else if (kind === "Date") (target as Date).setTime((of as number | null) ?? Number.NaN);
    else if (kind === "Map") {
      const map = target as Map<unknown, unknown>;
      for (const [key, value] of of as Json[][]) map.set(this.decode(key), this.decode(value));
    } else if (kind === "bytes") {
      const { buffer, byteOffset, byteLength } = target as Uint8Array;
      Buffer.from(buffer, byteOffset, byteLength).write(of as string, "base64");
    } else {
      if (kind === "sparse") (target as unknown[]).length = length;
      for (const [key, inner] of Object.entries(of as Fields)) defineField(target, key, this.decode(inner));
      if (kind === "instance") this.#classes.onDecoded?.(target);
    }
    if (lock !== undefined) this.lock(target, lock);
  }

  /** Restricts an object that has been filled. */
  protected lock(target: object, lock: Lock): void {
    // V8 reports a typed array that is not extensible as sealed, but refuses to seal one that has elements.
    if (types.isTypedArray(target)) Object.preventExtensions(target);
    else (Object[lock] as (value: object) => void)(target);
  }

  /** Replaces the contents of an object, which keeps its identity. @returns false if it cannot be changed like that. */
  refill(target: object, json: Json): boolean {
    const tagged = tagOf(json);
    const codec = this.#codecOf(tagged);
    if (codec !== undefined) return this.#isEncodedAs(target, codec, encodedIn(tagged));
    if (!Object.isExtensible(target)) return false;
    if (types.isTypedArray(target)) {
      if (target.byteLength !== Buffer.byteLength(tagged.of as string, "base64")) return false;
    } else {
      if (Array.isArray(target)) target.length = 0;
      else if (types.isMap(target) || types.isSet(target)) target.clear();
      else if (!types.isDate(target)) Object.setPrototypeOf(target, this.#prototypeOf(tagged));
      const keys = Reflect.ownKeys(target).slice(Array.isArray(target) ? 1 : 0);
      // The last one first: V8 then keeps the object's fast layout.
      if (!keys.reverse().every((key) => Reflect.deleteProperty(target, key))) return false;
    }
    this.fill(target, json);
    return true;
  }

  #codecOf({ $: kind, class: name = "" }: Tagged): Codec | undefined {
    return kind === "instance" ? this.#classes.codecNamed(name) : undefined;
  }

  /** A codec cannot change an instance, so this only checks that it needs no change. */
  #isEncodedAs(target: object, codec: Codec, text: string): boolean {
    try {
      return codec.encode(target, this.#classes, this.#isStored) === text;
    } catch {
      return false;
    }
  }

  #prototypeOf({ $: kind, class: name = "" }: Tagged): object | null {
    return kind === "instance" ? this.#classes.prototypeOf(name) : kind === "dictionary" ? null : Object.prototype;
  }
}

/** The tagged form of any encoded object. */
export function tagOf(json: Json): Tagged {
  if (Array.isArray(json)) return { $: "Array", of: json };
  return isTagged(json as object) ? (json as Tagged) : { $: "Object", of: json };
}

/** The text in an encoded instance. @throws TypeError if code without the codec has changed its properties. */
function encodedIn({ class: name, of }: Tagged): string {
  const { encoded } = of as Fields;
  if (typeof encoded === "string" && Object.keys(of as Fields).length === 1) return encoded;
  throw new Misuse(`a stored instance of ${name}: expected only the text \`encoded\`, got ${JSON.stringify(of)}`);
}

/** Adds a property without calling an inherited setter, such as that of `__proto__`. */
export function defineField(target: object, key: string, value: unknown): void {
  if (key in target)
    Object.defineProperty(target, key, { value, writable: true, enumerable: true, configurable: true });
  else (target as Fields)[key] = value;
}
