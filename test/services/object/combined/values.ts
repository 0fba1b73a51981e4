// The values that the objects of a history hold: how they are made, changed, copied and compared.

// biome-ignore lint/suspicious/noExplicitAny: a step treats whatever value it finds.
export type Any = any;

export class Money {
  declare count: number;
}

/** Shared by all objects. A load replaces it with a copy, so its identity is not compared. */
export const CONSTANT = Object.freeze({ constant: "open", detail: Object.freeze({ constant: "detail" }) });

/** Makes each kind of value, given a number that tells it from others and the object that will hold it. */
export const MAKERS = {
  number: (count) => count,
  record: (count) => ({ count, inner: { count } }),
  list: (count) => [{ count }, count],
  map: (count) => new Map([[count, { count }]]),
  set: (count) => new Set([count, { count }]),
  date: (count) => new Date(count),
  bytes: (count) => Uint8Array.of(count),
  money: (count) => Object.assign(new Money(), { count }),
  /** Its properties are named like those of the stored format. */
  lookalike: (count) => (count % 3 === 0 ? { $: "ref", of: 1, count } : { count, lock: "freeze" }),
  sealed: (count) => Object.seal({ count, inner: { count } }),
  frozen: (count) => Object.freeze({ count, inner: { count } }),
  constant: (count) => (count % 3 === 0 ? CONSTANT.detail : CONSTANT),
  this: (_, self) => self,
} satisfies Record<string, (count: number, self: object) => unknown>;

export type Kind = keyof typeof MAKERS;

export function isObject(value: unknown): value is Any {
  return typeof value === "object" && value !== null;
}

export function isConstant(value: unknown): boolean {
  return isObject(value) && "constant" in value;
}

function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  return value instanceof Map || value instanceof Set;
}

function isOpaque(value: unknown): value is Date | Uint8Array {
  return value instanceof Date || value instanceof Uint8Array;
}

function keyAt(target: Any, index: number): Any {
  const keys = isCollection(target) ? [...target.keys()] : Object.keys(target);
  return keys[index % keys.length];
}

/** The child with this index, modulo their number. */
export function childOf(target: Any, index: number): unknown {
  const key = keyAt(target, index);
  if (target instanceof Set) return key;
  return target instanceof Map ? target.get(key) : target[key];
}

// As on a plain instance in sloppy mode, the next three leave a value as it is if its lock forbids the change.

export function bump(target: Any): void {
  if (target instanceof Date) target.setTime(target.getTime() + 1);
  else if (target instanceof Uint8Array) target[0] = (target[0] as number) + 1;
  else if (Array.isArray(target) || isCollection(target)) put(target, 0, 0);
  else Reflect.set(target, "count", (target.count ?? 0) + 1);
}

export function put(target: Any, key: unknown, value: unknown): void {
  if (target instanceof Map) target.set(key, value);
  else if (target instanceof Set) target.add(key);
  else if (!isOpaque(target)) Reflect.set(target, Array.isArray(target) ? target.length : "inner", value);
}

export function remove(target: Any, index: number): void {
  if (isCollection(target)) target.delete(keyAt(target, index));
  else if (isOpaque(target) || !Object.isExtensible(target)) return;
  else if (Array.isArray(target)) target.splice(keyAt(target, index), 1);
  else delete target[keyAt(target, index)];
}

export function lock(target: object, how: "freeze" | "seal"): void {
  if (isOpaque(target) || isCollection(target)) return;
  if (how === "freeze") Object.freeze(target);
  else Object.seal(target);
}

/** The objects that can be reached from a value, itself included. */
export function reachable(root: unknown): Set<Any> {
  const found = new Set<Any>(isObject(root) ? [root] : []);
  for (const value of found) {
    const children = isCollection(value) ? [...value.entries()].flat() : Object.values(value);
    for (const child of children) if (isObject(child)) found.add(child);
  }
  return found;
}

/** Whether any object that can be reached from a value can change. */
export function canChange(root: unknown): boolean {
  return [...reachable(root)].some((part) => !Object.isFrozen(part) || isCollection(part) || isOpaque(part));
}

/** A deep copy with shared references, cycles and locks. @param copies what stands for an object in the copy. */
export function copy<Value>(value: Value, copies = new Map<unknown, Any>()): Value {
  if (!isObject(value as unknown)) return value;
  if (copies.has(value)) return copies.get(value);
  const made = isOpaque(value) ? structuredClone(value) : new (value as Any).constructor();
  copies.set(value, made);
  if (isOpaque(value)) return made;
  if (isCollection(value))
    for (const [key, inner] of value.entries()) put(made, copy(key, copies), copy(inner, copies));
  else for (const [key, inner] of Object.entries(value as object)) made[key] = copy(inner, copies);
  if (Object.isFrozen(value)) return Object.freeze(made);
  return Object.isSealed(value) ? Object.seal(made) : made;
}

/** All that a method can observe of a value. An object that occurs again is written as its number. */
export function print(root: unknown, self?: object): string {
  const numbers = new Map<unknown, number>();
  const text = (value: unknown): string => {
    if (!isObject(value)) return String(value);
    if (value === self) return "this";
    if (isConstant(value)) return `${Object.isFrozen(value) ? "" : "thawed "}${JSON.stringify(value)}`;
    if (numbers.has(value)) return `#${numbers.get(value)}`;
    numbers.set(value, numbers.size);
    const locked = Object.isFrozen(value) ? "frozen " : Object.isSealed(value) ? "sealed " : "";
    const head = `#${numbers.get(value)}=${locked}${value.constructor.name}`;
    if (value instanceof Date) return `${head}(${value.getTime()})`;
    const entries = isCollection(value) ? [...value.entries()] : Object.entries(value);
    return `${head}{${entries.map(([key, inner]) => `${text(key)}: ${text(inner)}`).join(", ")}}`;
  };
  return text(root);
}
