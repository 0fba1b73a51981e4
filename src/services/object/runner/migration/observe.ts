import { inspect } from "node:util";
import type { Fields } from "../../state/properties.ts";
import { PROBED } from "../../values/classes.ts";
import type { Fork } from "./fork.ts";
import { isCollection, partsOf } from "./parts.ts";

/** The argument `old`, the names that are read from it, and a function to call once `migrate` has run. */
interface Old {
  readonly old: object;
  readonly reads: ReadonlySet<string>;
  /**
   * The fields that were read from `old` while their first record in `this` had gained or lost a key. A probe refuses
   * new keys, but sloppy code does not throw at that, so only this count reveals its temporary properties.
   */
  readonly resized: ReadonlySet<string>;
  close(): void;
}

/** A plain `old`, which can be stored even if it is frozen. @param reads those of an earlier run. */
export function unobserved(values: Fields, reads: ReadonlySet<string>): Old {
  return { old: { ...values }, reads, resized: new Set(), close() {} };
}

/** An `old` that records which names are read from it. After `close` it is a plain object, unless it was locked. */
export function observe({ instance, names, originals, values }: Fork): Old {
  const reads = new Set<string>();
  const resized = new Set<string>();
  const get = (target: object, key: string | symbol, receiver: unknown) => {
    if (key === inspect.custom) return () => values;
    if (typeof key === "string" && !(key in target || PROBED.has(key))) reads.add(key);
    return Reflect.get(target, key, receiver);
  };
  // Only its prototype is a proxy, so `old` can still be cloned.
  const old: object = Object.create(new Proxy(Object.prototype, { get }));
  for (const field of Object.keys(values)) {
    const isResized = names.includes(field) ? watchFirstRecord(originals[field], instance) : undefined;
    const get = () => {
      reads.add(field);
      if (isResized?.()) resized.add(field);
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
  return { old, reads, resized, close };
}

/** @returns a function that tells whether the first record within `value` has another number of keys than now. */
function watchFirstRecord(value: unknown, instance: object): (() => boolean) | undefined {
  const record = [...partsOf([value], instance)].find((part) => !isCollection(part) && !ArrayBuffer.isView(part));
  if (record === undefined) return undefined;
  const count = Reflect.ownKeys(record).length;
  return () => Reflect.ownKeys(record).length !== count;
}
