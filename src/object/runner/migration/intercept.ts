import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import type { Method } from "../../classes/class-definition.ts";

/** The methods that change a Map, a Set or a Date. */
const WRITES = /^(set|(add|delete|clear)$)/;
/** The other methods that change an array assign to an element, or delete one. */
const ARRAY_WRITES: readonly PropertyKey[] = ["push", "unshift", "splice"];
const MAP_METHODS = methodsOf(Map.prototype);
const SET_METHODS = methodsOf(Set.prototype);
const DATE_WRITES = methodsOf(Date.prototype).filter((key) => WRITES.test(String(key)));
/** How many reads of one property cause a count. Without a limit, a search within a loop takes five times as long. */
const MAX_COUNTS = 50;
/** A read of a field counts the keys of all objects. Beyond this total, a large migration could exceed `stuckMs`. */
const MAX_COUNTED_OBJECTS = 50_000;
/** Counted at any size, since checks of a field often precede its use. A count costs about 4% of the interception. */
const MIN_FIELD_COUNTS = 8;

type Listener = (part: object) => void;
type Getter = (key: PropertyKey, value: unknown) => unknown;

/**
 * Reports the uses of extensible objects, and lets each take effect: a refused write would go unnoticed in sloppy code
 * or within a `try`. Own properties become accessors, and hidden accessors cover the built-in methods. The objects keep
 * their identity and their prototypes, so they can be cloned, and pass the same tests of their type.
 * No accessor sees a new property, so keys are counted at the reads that could observe one.
 * @param twins the other side of each copied object.
 * @param values what `old` takes its fields from.
 * @returns a function that ends this, and returns the objects in which a property was added, deleted or redefined.
 */
export function interceptUses(
  parts: readonly object[],
  twins: ReadonlyMap<object, object>,
  values: object,
  onRead: Listener,
  onWrite: Listener,
): () => object[] {
  const counts = new Map<object, number>();
  /** A count does not tell when the write was made, so it is not reported to `onWrite`, whose order matters. */
  const resized = new Set<object>();
  function recount(part: object): void {
    if (countKeys(part) !== counts.get(part)) resized.add(part);
  }

  function intercept(part: object) {
    const keys = Reflect.ownKeys(part).filter((key) => key !== "length" || !Array.isArray(part));
    const methods = watchedMethodsOf(part);
    const twin = twins.get(part) ?? part;
    const onFirstKey = limited(() => recount(twin));
    const onLastKey = limited(() => recount(twin));
    function onGet(key: PropertyKey, value: unknown): unknown {
      // Copying this object reads both keys. A search may have used up the counts of one.
      if (key === keys[0]) onFirstKey();
      else if (key === keys.at(-1)) onLastKey();
      const isWriter = methods.includes(key) && (Array.isArray(part) || WRITES.test(String(key)));
      if (isWriter) return reporting(value as Method, () => onWrite(part));
      // The getter of `size` is also called by the listeners.
      if (key !== "size") onRead(part);
      return value;
    }
    const restores = [...new Set([...keys, ...methods])].map((key) => interceptProperty(part, key, onGet, onWrite));
    counts.set(part, countKeys(part));
    return () => restores.map((restore) => restore()).every(Boolean);
  }
  const restores = parts.map(intercept);
  const affordable = Math.ceil(MAX_COUNTED_OBJECTS / parts.length);
  const fieldCounts = Math.min(MAX_COUNTS, Math.max(MIN_FIELD_COUNTS, affordable));
  const onField = limited(() => parts.forEach(recount), fieldCounts);
  function onGetField(_: PropertyKey, value: unknown): unknown {
    if (isObject(value)) onField();
    return value;
  }
  const fieldRestores = Object.keys(values).map((field) => interceptProperty(values, field, onGetField, () => {}));
  return () => {
    for (const restore of fieldRestores) restore();
    const areIntact = restores.map((restore) => restore());
    return parts.filter((part, at) => !areIntact[at] || resized.has(part));
  };
}

function limited(count: () => void, times = MAX_COUNTS): () => void {
  let countsLeft = times;
  return () => {
    if (countsLeft === 0) return;
    countsLeft--;
    count();
  };
}

/** Only a call counts, since a test of a value's type may merely look for the method. */
function reporting(method: Method, onCall: () => void): Method {
  return function (this: unknown, ...args) {
    onCall();
    return Reflect.apply(method, this, args);
  };
}

function countKeys(part: object): number {
  return Array.isArray(part) ? part.length : Reflect.ownKeys(part).length;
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
