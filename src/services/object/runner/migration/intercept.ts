import { types } from "node:util";
import type { Method } from "../../classes/class-definition.ts";

/** The methods that change a Map, a Set or a Date. */
const WRITES = /^(set|(add|delete|clear)$)/;
/** The other methods that change an array assign to an element, or delete one. */
const ARRAY_WRITES: readonly PropertyKey[] = ["push", "unshift", "splice"];
const MAP_METHODS = methodsOf(Map.prototype);
const SET_METHODS = methodsOf(Set.prototype);
const DATE_WRITES = methodsOf(Date.prototype).filter((key) => WRITES.test(String(key)));

type Listener = (part: object) => void;
type Getter = (key: PropertyKey, value: unknown) => unknown;

/**
 * Reports the uses of extensible objects, and lets each take effect: a refused write would go unnoticed in sloppy code
 * or within a `try`. Own properties become accessors, and hidden accessors cover the built-in methods. The objects keep
 * their identity and their prototypes, so they can be cloned, and pass the same tests of their type.
 * No accessor sees a new property.
 * @returns a function that ends this, and returns the objects in which a property was deleted or redefined.
 */
export function interceptUses(parts: readonly object[], onRead: Listener, onWrite: Listener): () => object[] {
  function intercept(part: object) {
    const keys = Reflect.ownKeys(part).filter((key) => key !== "length" || !Array.isArray(part));
    const methods = watchedMethodsOf(part);
    function onGet(key: PropertyKey, value: unknown): unknown {
      const isWriter = methods.includes(key) && (Array.isArray(part) || WRITES.test(String(key)));
      if (isWriter) return reporting(value as Method, () => onWrite(part));
      // The getter of `size` is also called by the listeners.
      if (key !== "size") onRead(part);
      return value;
    }
    const restores = [...new Set([...keys, ...methods])].map((key) => interceptProperty(part, key, onGet, onWrite));
    return () => restores.map((restore) => restore()).every(Boolean);
  }
  const restores = parts.map(intercept);
  return () => parts.filter((_, at) => !restores[at]?.());
}

/** Only a call counts, since a test of a value's type may merely look for the method. */
function reporting(method: Method, onCall: () => void): Method {
  return function (this: unknown, ...args) {
    onCall();
    return Reflect.apply(method, this, args);
  };
}

function methodsOf(prototype: object): PropertyKey[] {
  const isMethod = (key: PropertyKey) => typeof Object.getOwnPropertyDescriptor(prototype, key)?.value === "function";
  return Reflect.ownKeys(prototype).filter((key) => key !== "constructor" && isMethod(key));
}

function watchedMethodsOf(part: object): readonly PropertyKey[] {
  if (Array.isArray(part)) return ARRAY_WRITES;
  if (types.isDate(part)) return DATE_WRITES;
  return types.isMap(part) ? MAP_METHODS : types.isSet(part) ? SET_METHODS : [];
}

/** @returns a function that restores the own or inherited property, and returns false if its accessor is gone. */
function interceptProperty(part: object, key: PropertyKey, onGet: Getter, onWrite: Listener) {
  const own = Object.getOwnPropertyDescriptor(part, key);
  let value: unknown = Reflect.get(part, key);
  function get(): unknown {
    return onGet(key, value);
  }
  function set(next: unknown): void {
    onWrite(part);
    value = next;
  }
  Reflect.defineProperty(part, key, { get, set, configurable: true });
  return () => {
    if (Object.getOwnPropertyDescriptor(part, key)?.get !== get) return false;
    return own === undefined ? Reflect.deleteProperty(part, key) : Reflect.defineProperty(part, key, { ...own, value });
  };
}
