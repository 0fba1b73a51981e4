import { types } from "node:util";

/** The methods that change a Map, a Set or a Date. */
const WRITES = /^(set|(add|delete|clear)$)/;

type Listener = (part: object) => void;

/**
 * Reports the uses of extensible objects, and lets each take effect: a refused write would go unnoticed in sloppy code
 * or within a `try`. Own properties become accessors, and a proxy as the prototype sees methods and new properties.
 * The objects themselves are no proxies, so they keep their identity, and can be cloned.
 * @param keepsPrototypes whether to refuse new properties instead, except in a Map, a Set or a Date.
 * @returns a function that ends this, and returns the objects in which a property was deleted or redefined.
 */
export function interceptUses(
  parts: readonly object[],
  onRead: Listener,
  onWrite: Listener,
  keepsPrototypes: boolean,
): () => object[] {
  function onGet(part: object, key: PropertyKey): void {
    // The getter of `size` is also called by the listeners.
    if (key === "size") return;
    if (hasSlots(part) && WRITES.test(String(key))) onWrite(part);
    else onRead(part);
  }
  const traps: ProxyHandler<object> = {
    get(target, key, part) {
      onGet(part, key);
      return Reflect.get(target, key, part);
    },
    set(target, key, value, part) {
      // No symbol is stored. lodash assigns to `Symbol.toStringTag` merely to learn the type of a Map or a Set.
      if (typeof key !== "symbol") onWrite(part);
      return Reflect.set(target, key, value, part);
    },
  };
  const proxies = new Map<object | null, object>();

  function intercept(part: object) {
    const prototype: object | null = Object.getPrototypeOf(part);
    const proxy = proxies.get(prototype) ?? new Proxy(lookalikeOf(prototype), traps);
    proxies.set(prototype, proxy);
    const keys = Reflect.ownKeys(part).filter((key) => key !== "length" || !Array.isArray(part));
    const restores = keys.map((key) => interceptProperty(part, key, onGet, onWrite));
    if (keepsPrototypes && !hasSlots(part)) Object.preventExtensions(part);
    else Reflect.setPrototypeOf(part, proxy);
    return () => {
      Reflect.setPrototypeOf(part, prototype);
      return restores.map((restore) => restore()).every(Boolean);
    };
  }
  const restores = parts.map(intercept);
  return () => {
    const areIntact = restores.map((restore) => restore());
    return parts.filter((_, at) => !areIntact[at]);
  };
}

function hasSlots(part: object): boolean {
  return types.isMap(part) || types.isSet(part) || types.isDate(part);
}

/** Under a proxy of this, a record still passes for a plain one, and an instance for one of its class. */
function lookalikeOf(prototype: object | null): object {
  if (prototype === Object.prototype) return prototype;
  return Object.create(prototype, Object.getOwnPropertyDescriptors(prototype ?? {}));
}

/** @returns a function that makes it a data property again, and returns false if its accessor is gone. */
function interceptProperty(
  part: object,
  key: PropertyKey,
  onGet: (part: object, key: PropertyKey) => void,
  onWrite: Listener,
) {
  const descriptor = Object.getOwnPropertyDescriptor(part, key) as PropertyDescriptor;
  function get(): unknown {
    onGet(part, key);
    return descriptor.value;
  }
  function set(value: unknown): void {
    onWrite(part);
    descriptor.value = value;
  }
  Reflect.defineProperty(part, key, { get, set });
  return () => Object.getOwnPropertyDescriptor(part, key)?.get === get && Reflect.defineProperty(part, key, descriptor);
}
