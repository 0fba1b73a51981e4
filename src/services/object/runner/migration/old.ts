import { inspect } from "node:util";
import { PROBED } from "../../../../encoding/values/classes.ts";
import type { Fields } from "../../state/properties.ts";

/** The argument `old` of `migrate`. */
interface Old {
  readonly old: object;
  /** Makes `old` a plain object, which can be stored. That fails for one that was frozen or sealed. */
  close(): void;
}

/** @param onRead called before each read of a name, whether or not that field is stored. It may throw. */
export function observeOld(stored: Fields, onRead: (field: string) => void): Old {
  const values = { ...stored };
  const getAbsent = (target: object, key: string | symbol, receiver: unknown) => {
    if (key === inspect.custom) return () => values;
    if (typeof key === "string" && !(key in target || PROBED.has(key))) onRead(key);
    return Reflect.get(target, key, receiver);
  };
  // Only its prototype is a proxy, so `old` can still be cloned.
  const old: object = Object.create(new Proxy(Object.prototype, { get: getAbsent }));
  for (const field of Object.keys(values)) {
    const get = () => {
      onRead(field);
      return values[field];
    };
    const set = (value: unknown) => Reflect.set(values, field, value);
    Object.defineProperty(old, field, { get, set, enumerable: true, configurable: true });
  }
  function close(): void {
    Reflect.setPrototypeOf(old, Object.prototype);
    for (const [field, value] of Object.entries(values))
      if (Object.getOwnPropertyDescriptor(old, field)?.get)
        Reflect.defineProperty(old, field, { value, writable: true });
  }
  return { old, close };
}
