import { inspect } from "node:util";
import { ENCODED } from "./format.ts";
import { Misuse } from "./refusal.ts";

/** Properties that Node and libraries look for on any object. */
export const PROBED: ReadonlySet<string> = new Set(["then", "toJSON", "length", "href"]);

/**
 * Converts the instances of one class to texts and back. `isStored` distinguishes the state of an object from a copy.
 */
export interface Codec {
  /** The name under which the class is listed. */
  readonly name: string;
  readonly class: { readonly prototype: object; readonly name: string };
  /** @throws Refusal */
  encode(value: object, classes: Classes, isStored: boolean): string;
  /** @throws TypeError */
  decode(text: string, classes: Classes, isStored: boolean): object;
  /** Whether decoding is known to give this same instance, as for a member of an enumeration. */
  isInterned(value: object): boolean;
}

/** Where the instances of a class keep their contents: as its entry declares, or as its source suggests. */
export type Contents = "in fields" | "maybe outside";

/** The user's classes whose instances may be stored and sent, by the names under which they are stored. */
export class Classes {
  /** While it is set, it gets each instance that is decoded field by field. */
  onDecoded: ((instance: object) => void) | undefined;
  /** While it is set, it gets each instance that is encoded field by field, with its listed name. It may throw. */
  onEncoded: ((instance: object, name: string) => void) | undefined;
  /** By name. It lacks the classes of which nothing is known. */
  readonly contents: ReadonlyMap<string, Contents>;
  readonly #prototypes = new Map<string, object>();
  readonly #names = new Map<object, string>();
  readonly #codecs = new Map<object, Codec>();
  readonly #codecsByName = new Map<string, Codec>();
  /** Instances that were stored field by field before their class got a codec. They stay in that form. */
  readonly #unencoded = new WeakSet<object>();
  /** By placeholder, why the stored instances that have it cannot be used. */
  readonly #problems = new Map<object, string>();
  /** By prototype, the listed names of the classes of all evaluations of the app's module. */
  #evaluated: WeakMap<object, string> | undefined;

  /** @param prototypes those of the classes whose instances can be restored from their fields. */
  constructor(
    prototypes: Iterable<readonly [name: string, prototype: object]> = [],
    codecs: readonly Codec[] = [],
    contents: ReadonlyMap<string, Contents> = new Map(),
  ) {
    this.contents = contents;
    for (const [name, prototype] of prototypes) this.#add(name, prototype);
    for (const codec of codecs) {
      this.#codecs.set(codec.class.prototype, codec);
      this.#codecsByName.set(codec.name + ENCODED, codec);
    }
  }

  /** How many names stored instances may have. */
  get size(): number {
    return this.#names.size + this.#codecs.size;
  }

  get codecs(): Codec[] {
    return [...this.#codecs.values()];
  }

  get hasCodecs(): boolean {
    return this.#codecs.size > 0;
  }

  /** The codec that encodes this object, if any. */
  codecOf(value: object, isStored: boolean): Codec | undefined {
    const codec = this.#codecs.get(Object.getPrototypeOf(value));
    return codec !== undefined && isStored && this.#unencoded.has(value) ? undefined : codec;
  }

  /** Adds these classes to those of the module's other evaluations, and recognizes all of them as copies. */
  join(evaluated: WeakMap<object, string>): void {
    this.#evaluated = evaluated;
    for (const [prototype, name] of this.#names) evaluated.set(prototype, name);
    for (const [prototype, { name }] of this.#codecs) evaluated.set(prototype, name);
  }

  /** The codec of the listed class of which this one is a copy. See `nameOfCopy`. */
  codecOfCopy(copy: object, className: string): Codec | undefined {
    const listed = this.#evaluated?.get(copy);
    if (listed !== undefined) return this.#codecsByName.get(listed + ENCODED);
    for (const codec of this.#codecs.values()) if (className !== "" && codec.class.name === className) return codec;
    return undefined;
  }

  /** The codec that decodes instances with this stored name, if any. */
  codecNamed(name: string): Codec | undefined {
    return this.#codecsByName.get(name);
  }

  /** An instance without fields of the class with this name. */
  create(name: string): object {
    const prototype = this.prototypeOf(name);
    const instance = Object.create(prototype);
    if (this.#codecs.has(prototype)) this.#unencoded.add(instance);
    return instance;
  }

  /** The name of the class with this prototype; undefined if it is not listed. */
  nameOf(prototype: object): string | undefined {
    return this.#names.get(prototype);
  }

  /**
   * The stored name of the listed class of which this prototype's is a copy. Under a test runner or after a hot reload,
   * the app may hold a different copy of a class than the executor. The class name is the last resort, since a minifier
   * gives one name to different classes.
   */
  nameOfCopy(copy: object): string | undefined {
    const listed = this.#evaluated?.get(copy);
    if (listed !== undefined) return this.#prototypes.has(listed) ? listed : undefined;
    const className = classNameOf(copy);
    for (const [prototype, name] of this.#names)
      if (className !== "" && classNameOf(prototype) === className) return name;
    return undefined;
  }

  /**
   * The prototype of the class with this name. Stored data may name a class that this code does not list, as after a
   * rollback. Such instances get a placeholder, under which they are stored again unchanged.
   */
  prototypeOf(name: string): object {
    return this.#prototypes.get(name) ?? this.#add(name, this.#placeholderOf(name));
  }

  /** Describes an instance that has a placeholder instead of its class, with advice. Undefined for any other. */
  whyUnusable(instance: object): string | undefined {
    return this.#problems.get(Object.getPrototypeOf(instance));
  }

  #placeholderOf(stored: string): object {
    const isEncoded = stored.endsWith(ENCODED);
    const name = isEncoded ? stored.slice(0, -ENCODED.length) : stored;
    const isListed = this.#codecsByName.has(name + ENCODED);
    const unlisted = `which \`static classes\` does not list${isEncoded ? " with `encode` and `decode`" : ""}`;
    const outdated = "from before the class had `encode`: make a new one from its fields in migrate()";
    const problem = `a stored instance of ${name}, ${isListed ? outdated : unlisted}`;
    const placeholder = isEncoded ? opaquePlaceholderOf(name, problem) : placeholderOf(problem);
    this.#problems.set(placeholder, isListed ? problem : `${problem}. ${adviceOnUnlisted(name, isEncoded)}`);
    return placeholder;
  }

  #add(name: string, prototype: object): object {
    this.#prototypes.set(name, prototype);
    this.#names.set(prototype, name);
    return prototype;
  }
}

function adviceOnUnlisted(name: string, isEncoded: boolean): string {
  const entry = isEncoded ? "{ class: NewName, encode, decode }" : "NewName";
  return (
    `If the class has a new name, keep the stored one: \`static classes = { ${JSON.stringify(name)}: ${entry} }\`. ` +
    "If it is gone, list it for one more release, which increases `version` and replaces each instance in migrate()"
  );
}

/** A prototype that throws on any access that may be meant for a method or getter of the missing class. */
function placeholderOf(problem: string): object {
  const get = (target: object, key: string | symbol, receiver: unknown) => {
    if (typeof key === "symbol" || key in target || PROBED.has(key)) return Reflect.get(target, key, receiver);
    throw new Misuse(`${key}: this is ${problem}`);
  };
  return new Proxy({}, { get });
}

/** A prototype for encoded instances. They have no fields, so it also throws on assignment and on conversion. */
function opaquePlaceholderOf(name: string, problem: string): object {
  const refuse = (key: string | symbol): never => {
    throw new Misuse(`${String(key)}: this is ${problem}`);
  };
  const get = (target: object, key: string | symbol) =>
    typeof key === "symbol" || key === "then" || key === "constructor" ? Reflect.get(target, key) : refuse(key);
  // With `encoded` in the prototype, the decoder defines that property instead of assigning it.
  const target = { encoded: "", [inspect.custom]: () => `[${name}${ENCODED}]` };
  return new Proxy(target, { get, set: (_, key) => refuse(key) });
}

/** The name of the class with this prototype; empty if it is the prototype of no class. */
export function classNameOf(prototype: { readonly constructor?: { readonly name?: unknown } }): string {
  return Object.hasOwn(prototype, "constructor") ? String(prototype.constructor?.name) : "";
}

/** For values that hold no instances of the user's classes. */
export const NO_CLASSES = new Classes();
