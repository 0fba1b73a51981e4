import { Misuse } from "./refusal.ts";

/** Properties that Node and libraries look for on any object. */
export const PROBED: ReadonlySet<string> = new Set(["then", "toJSON", "length", "href"]);

/** The user's classes whose instances may be stored and sent, by the names under which they are stored. */
export class Classes {
  readonly #prototypes = new Map<string, object>();
  readonly #names = new Map<object, string>();

  constructor(prototypes: Iterable<readonly [name: string, prototype: object]> = []) {
    for (const [name, prototype] of prototypes) this.#add(name, prototype);
  }

  get size(): number {
    return this.#names.size;
  }

  /** The name of the class with this prototype; undefined if it is not listed. */
  nameOf(prototype: object): string | undefined {
    return this.#names.get(prototype);
  }

  /**
   * The stored name of the listed class with this class name. Under a test runner or after a hot reload, the app may
   * hold a different copy of a class than the executor.
   */
  nameOfCopy(className: string): string | undefined {
    for (const [prototype, name] of this.#names)
      if (className !== "" && classNameOf(prototype) === className) return name;
    return undefined;
  }

  /**
   * The prototype of the class with this name. Stored data may name a class that this code does not list, as after a
   * rollback. Such instances get a placeholder, under which they are stored again unchanged.
   */
  prototypeOf(name: string): object {
    return this.#prototypes.get(name) ?? this.#add(name, placeholderOf(name));
  }

  #add(name: string, prototype: object): object {
    this.#prototypes.set(name, prototype);
    this.#names.set(prototype, name);
    return prototype;
  }
}

/** A prototype that throws on any access that may be meant for a method or getter of the missing class. */
function placeholderOf(name: string): object {
  const get = (target: object, key: string | symbol, receiver: unknown) => {
    if (typeof key === "symbol" || key in target || PROBED.has(key)) return Reflect.get(target, key, receiver);
    throw new Misuse(`${key}: this is a stored instance of ${name}, which \`static classes\` does not list`);
  };
  return new Proxy({}, { get });
}

/** The name of the class with this prototype; empty if it is the prototype of no class. */
export function classNameOf(prototype: { readonly constructor?: { readonly name?: unknown } }): string {
  return Object.hasOwn(prototype, "constructor") ? String(prototype.constructor?.name) : "";
}

/** For values that hold no instances of the user's classes. */
export const NO_CLASSES = new Classes();
