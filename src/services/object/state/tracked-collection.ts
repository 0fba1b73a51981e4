import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";

// Intercepts the methods of one Map or Set through non-enumerable own properties. Its prototype and contents are
// unchanged, so `instanceof`, `structuredClone`, deep comparisons and debuggers see an ordinary collection.
// An access through the prototype, such as `Map.prototype.get.call(map, key)`, bypasses them and is not tracked.

/** Notified before a collection is used. */
export interface Observer {
  /** The collection itself is about to be handed out. */
  onAccess(): void;
  /** The objects in this entry are about to be handed out. */
  onRead(item: unknown): void;
  /** This entry is about to be added or replaced. */
  onWrite(item: unknown): void;
  onDelete(item: unknown): void;
}

type AnyMap = Map<unknown, unknown>;
type AnySet = Set<unknown>;

const observers = new WeakMap<object, Observer>();

export function intercept(collection: object, observer: Observer): void {
  Object.defineProperties(collection, types.isMap(collection) ? MAP_METHODS : SET_METHODS);
  observers.set(collection, observer);
}

export function stopIntercepting(collection: object): void {
  const methods = types.isMap(collection) ? MAP_METHODS : SET_METHODS;
  for (const name of Reflect.ownKeys(methods)) Reflect.deleteProperty(collection, name);
  observers.delete(collection);
}

export function observerOf(value: object): Observer | undefined {
  return observers.get(value);
}

/** Reports each entry with an object in it before handing it out. */
class ReportingIterator {
  readonly #observer: Observer | undefined;
  readonly #entries: Iterator<[unknown, unknown]>;
  readonly #part: 0 | 1 | undefined;

  /** @param part 0 for keys, 1 for values, undefined for both. */
  constructor(collection: object, entries: Iterator<[unknown, unknown]>, part?: 0 | 1) {
    this.#observer = observers.get(collection);
    this.#entries = entries;
    this.#part = part;
  }

  next(): IteratorResult<unknown> {
    const result = this.#entries.next();
    if (result.done) return result;
    const entry = result.value;
    if (isObject(entry[0]) || (this.#part !== 0 && isObject(entry[1]))) this.#observer?.onRead(entry[0]);
    return this.#part === undefined ? result : { value: entry[this.#part], done: false };
  }
}
// It is iterable, and has the iterator helpers where Node has them.
Object.setPrototypeOf(ReportingIterator.prototype, Object.getPrototypeOf(Object.getPrototypeOf([].values())));

function sharedMethods({ entries, delete: remove, clear }: AnyMap | AnySet) {
  const iterate = (part?: 0 | 1) =>
    function (this: AnyMap) {
      return new ReportingIterator(this, entries.call(this), part);
    };
  return {
    keys: iterate(0),
    values: iterate(1),
    entries: iterate(),
    forEach(this: AnyMap, visit: (...args: unknown[]) => void, self?: unknown): void {
      for (const [key, value] of this.entries()) visit.call(self, value, key, this);
    },
    delete(this: AnyMap, item: unknown): boolean {
      observers.get(this)?.onDelete(item);
      return remove.call(this, item);
    },
    clear(this: AnyMap): void {
      for (const [item] of entries.call(this)) observers.get(this)?.onDelete(item);
      clear.call(this);
    },
  };
}

function mapMethods() {
  const { get, set } = Map.prototype;
  const shared = sharedMethods(Map.prototype);
  return {
    ...shared,
    [Symbol.iterator]: shared.entries,
    get(this: AnyMap, key: unknown): unknown {
      const value: unknown = get.call(this, key);
      if (isObject(value)) observers.get(this)?.onRead(key);
      return value;
    },
    set(this: AnyMap, key: unknown, value: unknown): AnyMap {
      observers.get(this)?.onWrite(key);
      return set.call(this, key, value);
    },
    getOrInsert(this: AnyMap, key: unknown, value: unknown): unknown {
      return (this.has(key) ? this : this.set(key, value)).get(key);
    },
    getOrInsertComputed(this: AnyMap, key: unknown, make: (key: unknown) => unknown): unknown {
      return (this.has(key) ? this : this.set(key, make(key))).get(key);
    },
  };
}

function setMethods() {
  const { add } = Set.prototype;
  const shared = sharedMethods(Set.prototype);
  /** These methods expose items without iterating, so they run on a copy that is built by iterating. */
  const ofCopy = (name: string) =>
    function (this: AnySet, other: unknown): unknown {
      const copy = new Set(this);
      return Reflect.get(copy, name).call(copy, other);
    };
  const algebra = ["union", "intersection", "difference", "symmetricDifference", "isSubsetOf", "isDisjointFrom"];
  return {
    ...shared,
    ...Object.fromEntries(algebra.map((name) => [name, ofCopy(name)])),
    [Symbol.iterator]: shared.values,
    add(this: AnySet, item: unknown): AnySet {
      if (!this.has(item)) observers.get(this)?.onWrite(item);
      return add.call(this, item);
    },
  };
}

function hidden(methods: object): PropertyDescriptorMap {
  const describe = (name: PropertyKey) => [name, { value: Reflect.get(methods, name), configurable: true }];
  return Object.fromEntries(Reflect.ownKeys(methods).map(describe));
}

const MAP_METHODS = hidden(mapMethods());
const SET_METHODS = hidden(setMethods());
