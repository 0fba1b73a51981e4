import { isDeepStrictEqual, types } from "node:util";
import { isPlainDate } from "../../base/is-plain-date.ts";
import { pathStep } from "../../base/plain-data.ts";
import { type Classes, type Codec, classNameOf } from "./classes.ts";
import { ENCODED, type Json, type Lock, type Tagged } from "./format.ts";
import { checkContents } from "./hidden-contents.ts";
import { Refusal, STUB_NAME } from "./refusal.ts";
import { watches } from "./watched.ts";

/** An object that is nested deeper is encoded by reference, so that no depth overflows the stack. */
const MAX_DEPTH = 256;
/** Listing the keys of a longer array is slower than comparing it with a copy. */
const SHORT_ARRAY = 32;
/** An array or a plain object with at least this many members is long. */
export const LONG_CONTAINER = 64;

const UNDEFINED: Tagged = { $: "undefined" };
/** The classes of typed arrays that can be encoded. */
export const KINDS_OF_BYTES =
  /^(Buffer|Uint8ClampedArray|(Int|Uint)(8|16|32)Array|Float(16|32|64)Array|Big(Int|Uint)64Array)$/;

const CODEC_ENTRY = "{ class, encode, decode }";

type Fields = Record<string, unknown>;

/** Turns values into the JSON of format.ts. Subclasses decide which objects are encoded by reference. */
export abstract class Encoder {
  readonly #classes: Classes;
  readonly #isExact: boolean;

  /**
   * @param isExact whether the decoded value must behave exactly as the original. Otherwise it is a copy in the manner
   * of `structuredClone`: getters are read, and hidden properties and locks are dropped.
   */
  constructor(classes: Classes, isExact: boolean) {
    this.#classes = classes;
    this.#isExact = isExact;
  }

  /** The id under which an object is encoded elsewhere; undefined to encode it in place, unless `isForced`. */
  protected abstract link(value: object, isForced: boolean): number | undefined;

  /** The lock under which an exact encoder stores an object. */
  protected lockOf(value: object): Lock | undefined {
    return lockOf(value);
  }

  /** Called for each typed array that is encoded. */
  protected onBytes(_view: NodeJS.TypedArray): void {}

  /**
   * Takes over the encoding of the members of a long container whose JSON is a bare array or object.
   * @param keys undefined for an array.
   */
  protected encodeLong?(keys: readonly string[] | undefined, values: readonly unknown[], depth: number): object;

  /**
   * Whether the subclass encodes the members of this container later. Its JSON then has none.
   * @param keys undefined unless the members are properties. Each must pass {@link checkProperty}.
   */
  protected postpones?(container: object, size: number, keys?: readonly string[]): boolean;

  /**
   * The result may be the value itself or share parts with it, so stringify it at once.
   * @param isLinked whether an object must be encoded by reference.
   * @throws Refusal
   */
  encode(value: unknown, depth = 0, isLinked = false): Json {
    if (typeof value !== "object" || value === null) return encodePrimitive(value);
    const isForced = isLinked || depth > MAX_DEPTH;
    // Decoding restores its identity, however many places hold it.
    const isInterned = !isForced && this.#classes.hasCodecs && this.#codecOf(value)?.isInterned(value);
    const id = isInterned ? undefined : this.link(value, isForced);
    return id === undefined ? this.encodeBody(value, depth + 1) : { $: "ref", of: id };
  }

  /** Encodes an object in place. @param linksChildren whether the objects in its properties are encoded by reference. */
  encodeBody(value: object, depth = 0, linksChildren = false): Json {
    if (this.#isExact && types.isProxy(value)) throw new Refusal(value, "a Proxy");
    const codec = this.#classes.hasCodecs ? this.#codecOf(value) : undefined;
    if (codec !== undefined) {
      const encoded = codec.encode(value, this.#classes, this.#isExact);
      return { $: "instance", class: codec.name + ENCODED, of: { encoded: this.encode(encoded) } };
    }
    const lock = this.#isExact ? this.lockOf(value) : undefined;
    const json = this.#contents(value, depth, linksChildren);
    if (lock === undefined) return json;
    if (Array.isArray(json)) return { $: "Array", of: json, lock };
    return Object.hasOwn(json, "$") ? { ...json, lock } : { $: "Object", of: json, lock };
  }

  #codecOf(value: object): Codec | undefined {
    const classes = this.#classes;
    const codec = classes.codecOf(value, this.#isExact);
    if (codec !== undefined || this.#isExact) return codec;
    const prototype: object | null = Object.getPrototypeOf(value);
    if (prototype === null || prototype === Object.prototype || classes.nameOf(prototype) !== undefined)
      return undefined;
    const name = constructorNameOf(value);
    return hasOwnKind(name) ? undefined : classes.codecOfCopy(prototype, name);
  }

  #contents(value: object, depth: number, links: boolean): object {
    const prototype: object | null = Object.getPrototypeOf(value);
    if (Array.isArray(value)) {
      if (this.#isExact && !Array.isArray(prototype)) throw notListed(value);
      return this.#array(value, depth, links);
    }
    if (prototype === null) return { $: "dictionary", of: this.#record(value, depth, links, true) };
    const name = prototype === Object.prototype ? undefined : this.#nameOf(prototype);
    if (name !== undefined) {
      const fields = this.#fields(value, this.#keysOf(value), depth, links, false);
      checkContents(value, name, fields, this.#classes);
      this.#classes.onEncoded?.(value, name);
      return { $: "instance", class: name, of: fields };
    }
    if (!isObjectPrototype(prototype)) {
      if (this.#isExact || !isEmptyChain(prototype)) return this.#builtIn(value, depth);
      return { $: "dictionary", of: this.#record(value, depth, links, true) };
    }
    const fields = this.#record(value, depth, links, true);
    return Object.hasOwn(fields, "$") ? { $: "Object", of: fields } : fields;
  }

  #nameOf(prototype: object): string | undefined {
    const classes = this.#classes;
    return classes.nameOf(prototype) ?? (this.#isExact ? undefined : classes.nameOfCopy(prototype));
  }

  #keysOf(value: object): readonly string[] {
    return this.#isExact ? namesOf(value) : Object.keys(value);
  }

  /** The fields of an object that is no instance of a listed class. */
  #record(value: object, depth: number, links: boolean, isPlain: boolean): Fields {
    const keys = this.#keysOf(value);
    return this.postpones?.(value, keys.length, keys) ? {} : this.#fields(value, keys, depth, links, isPlain);
  }

  /** @param isPlain whether `JSON.stringify` may be given the object itself. */
  #fields(value: object, keys: readonly string[], depth: number, links: boolean, isPlain: boolean): Fields {
    if (this.#isExact) for (const key of keys) checkProperty(value, key);
    if (this.encodeLong && isPlain && isLong(value, keys.length) && !Object.hasOwn(value, "$")) {
      const values = keys.map((key) => (value as Fields)[key]);
      return this.encodeLong(keys, values, depth) as Fields;
    }
    let fields = (isPlain && this.#isExact ? value : { ...value }) as Fields;
    for (const key of keys) {
      const inner = fields[key];
      const json = this.encode(inner, depth, links);
      if (json === inner) continue;
      if (fields === value) fields = { ...value };
      fields[key] = json;
    }
    return fields;
  }

  #array(value: unknown[], depth: number, links: boolean): object {
    if (hasHoles(value) || (this.#isExact && hasNamedProperties(value))) {
      return { $: "sparse", length: value.length, of: this.#record(value, depth, links, false) };
    }
    if (this.postpones?.(value, value.length)) return [];
    if (this.encodeLong && isLong(value, value.length)) return this.encodeLong(undefined, value, depth);
    let items = this.#isExact ? value : Array.from(value);
    for (let at = 0; at < items.length; at++) {
      const json = this.encode(items[at], depth, links);
      if (json === items[at]) continue;
      if (items === value) items = value.slice();
      items[at] = json;
    }
    return items;
  }

  #builtIn(value: object, depth: number): Tagged {
    if (types.isTypedArray(value)) return this.#bytes(value);
    const kind = types.isMap(value) ? "Map" : types.isSet(value) ? "Set" : types.isDate(value) ? "Date" : undefined;
    if (kind === undefined || (this.#isExact && !isDirectInstance(value, kind))) throw notListed(value);
    const [property] = this.#isExact ? Object.keys(value) : [];
    if (property !== undefined) throw withProperty(value, kind, property);
    if (kind === "Date") return { $: kind, of: Date.prototype.getTime.call(value) };
    if (this.postpones?.(value, (value as Set<unknown>).size)) return { $: kind, of: [] };
    const encode = (inner: unknown) => this.encode(inner, depth);
    if (kind === "Set") return { $: kind, of: Array.from(Set.prototype.values.call(value), encode) };
    return { $: kind, of: Array.from(Map.prototype.entries.call(value), (entry: unknown[]) => entry.map(encode)) };
  }

  #bytes(view: NodeJS.TypedArray): Tagged {
    const kind = Buffer.isBuffer(view) ? "Buffer" : view[Symbol.toStringTag];
    if (!KINDS_OF_BYTES.test(this.#isExact ? classNameOf(Object.getPrototypeOf(view)) : kind)) throw notListed(view);
    if (this.#isExact && !isDeepStrictEqual(view, view.subarray())) {
      throw new Refusal(view, `a ${kind} with extra properties`);
    }
    this.onBytes(view);
    return {
      $: "bytes",
      class: kind,
      of: Buffer.from(view.buffer, view.byteOffset, view.byteLength).toString("base64"),
    };
  }
}

/** The refusal of a Map, a Set or a Date that has a property of its own. */
export function withProperty(value: object, kind: "Map" | "Set" | "Date", property: string): Refusal {
  const advice = { Map: "use set()", Set: "use add()", Date: "" }[kind];
  return new Refusal(value, `a ${kind} with the property ${property}`, advice);
}

/** Whether the built-in class of this name is stored without being listed. */
export function hasOwnKind(className: string): boolean {
  return /^(Object|Array|Map|Set|Date)$/.test(className) || KINDS_OF_BYTES.test(className);
}

/** @throws Refusal for a function or a symbol. */
export function encodePrimitive(value: unknown): Json {
  switch (typeof value) {
    case "number":
      if (Object.is(value, -0)) return { $: "number", of: "-0" };
      return Number.isFinite(value) ? value : { $: "number", of: String(value) };
    case "undefined":
      return UNDEFINED;
    case "bigint":
      return { $: "bigint", of: String(value) };
    case "function":
    case "symbol":
      throw new Refusal(value, `a ${typeof value}`);
    default:
      return value;
  }
}

/** Together with `Object.getOwnPropertyNames` this takes half the time of `Reflect.ownKeys`. */
export function hasSymbols(value: object): boolean {
  return Object.getOwnPropertySymbols(value).length > 0;
}

/**
 * The JSON text of a primitive.
 * @throws Refusal as `encodePrimitive` does.
 */
export function primitiveText(value: unknown): string {
  const json = encodePrimitive(value);
  return typeof json === "number" ? `${json}` : JSON.stringify(json);
}

/** Whether a Map, Set or Date is not an instance of a subclass. */
function isDirectInstance(value: object, kind: string): boolean {
  if (kind === "Date") return isPlainDate(value);
  return classNameOf(Object.getPrototypeOf(value)) === kind || value.constructor?.name === kind;
}

/** The function that has restricted an object, if any. */
export function lockOf(value: object): Lock | undefined {
  if (Object.isExtensible(value)) return undefined;
  return Object.isFrozen(value) ? "freeze" : Object.isSealed(value) ? "seal" : "preventExtensions";
}

/** Whether this is the `Object.prototype` of any realm. Test runners have several. */
function isObjectPrototype(prototype: object): boolean {
  return prototype === Object.prototype || (Object.getPrototypeOf(prototype) === null && "isPrototypeOf" in prototype);
}

/** Whether nothing is inherited from this prototype. Parsers such as Fastify's use one, since `null` is slower in V8. */
function isEmptyChain(prototype: object | null): boolean {
  return (
    prototype === null || (Reflect.ownKeys(prototype).length === 0 && isEmptyChain(Object.getPrototypeOf(prototype)))
  );
}

function isLong(container: object, members: number): boolean {
  return members >= LONG_CONTAINER && Object.isExtensible(container);
}

/** Whether a property is like one that an assignment creates. */
export function isPlainProperty({ writable, enumerable, configurable }: PropertyDescriptor): boolean {
  return writable === true && enumerable === true && configurable === true;
}

/** The names of all properties but an array's length. They are listed only once, which is dear if there are many. */
function namesOf(value: object): readonly string[] {
  if (hasSymbols(value)) throw withHiddenProperty(value);
  const names = Object.getOwnPropertyNames(value);
  return Array.isArray(value) ? names.filter((name) => name !== "length") : names;
}

/** @returns the value of an own data property. @throws Refusal if the property would not be restored as it is. */
export function checkProperty(value: object, key: string): unknown {
  const property = Object.getOwnPropertyDescriptor(value, key) as PropertyDescriptor;
  if (isPlainProperty(property)) return property.value;
  if (!property.enumerable) throw withHiddenProperty(value);
  if (property.writable === undefined) {
    if (watches.has(value)) return undefined;
    throw new Refusal(value, `an object with the getter or setter ${pathStep(key)}`, "define it in a listed class");
  }
  if (Object.isExtensible(value)) {
    throw new Refusal(value, `an object with the read-only property ${pathStep(key)}`, "freeze the whole object");
  }
  return property.value;
}

function withHiddenProperty(value: object): Refusal {
  const isHidden = (key: string | symbol) =>
    typeof key === "symbol" || !Object.prototype.propertyIsEnumerable.call(value, key);
  return new Refusal(value, `an object with the hidden property ${String(Reflect.ownKeys(value).findLast(isHidden))}`);
}

function hasHoles(items: readonly unknown[]): boolean {
  for (let at = 0; at < items.length; at++) if (items[at] === undefined && !(at in items)) return true;
  return false;
}

/** Whether an array without holes has properties besides its elements, as the result of `match` has. */
export function hasNamedProperties(items: readonly unknown[]): boolean {
  if (items.length > SHORT_ARRAY) return !isDeepStrictEqual(items, items.slice());
  return Object.keys(items).length !== items.length || hasSymbols(items);
}

/** The name of an object's class; empty if it has none. Decimal.js sets `constructor` on each instance. */
function constructorNameOf(value: object): string {
  const prototype: object = Object.getPrototypeOf(value);
  const own: unknown = Object.getOwnPropertyDescriptor(value, "constructor")?.value;
  return typeof own === "function" && own.prototype === prototype ? own.name : classNameOf(prototype);
}

function notListed(value: object): Refusal {
  if (STUB_NAME in value) return new Refusal(value, "a result of objectOf()", "use the object's id");
  const name = constructorNameOf(value);
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (Symbol.iterator in value && "next" in value) return new Refusal(value, "an iterator", "spread it into an array");
  if (name === "") return new Refusal(value, "an object that inherits from another object");
  const what = `an instance of ${name}`;
  if (tag === "Object") {
    return new Refusal(
      value,
      what,
      `if the class is yours, list it in \`static classes\`; otherwise list it there as ${CODEC_ENTRY}`,
    );
  }
  const advice = /^(Promise|Weak)/.test(tag) ? "" : `list the class in \`static classes\` as ${CODEC_ENTRY}`;
  return new Refusal(value, name === tag ? what : `${what}, which extends ${tag},`, advice);
}
