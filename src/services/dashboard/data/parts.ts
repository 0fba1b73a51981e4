import { inspect } from "node:util";

/** A property, an element, or an entry of a Map. The key of a Set's member is its position. */
export type Part = readonly [key: unknown, value: unknown];

/** Whether a value consists of parts. One that describes itself, such as a URL or a Decimal, has only internals. */
export function isComposite(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  return !(ArrayBuffer.isView(value) || inspect.custom in value || hasOnlyText(value));
}

/** Whether an object has no visible data, but a `toString` of its class, like a Date or one with `#private` fields. */
function hasOnlyText(value: object): boolean {
  const hasText = value instanceof Object && value.toString !== Object.prototype.toString;
  return hasText && !Array.isArray(value) && sizeOf(value) === 0;
}

/** The text of a value that is not composite. */
export function describe(value: unknown): string {
  return value instanceof Object && !ArrayBuffer.isView(value) && hasOnlyText(value) ? String(value) : inspect(value);
}

export function sizeOf(value: object): number {
  if (value instanceof Map || value instanceof Set) return value.size;
  return Array.isArray(value) ? value.length : Object.keys(value).length;
}

/** Up to `limit` parts, from a position on. */
export function partsOf(value: object, from: number, limit: number): Part[] {
  if (value instanceof Map) return [...value.keys()].slice(from, from + limit).map((key) => [key, value.get(key)]);
  if (value instanceof Set) return partsOf([...value], from, limit);
  if (Array.isArray(value)) return Array.from(value.slice(from, from + limit), (part, at) => [from + at, part]);
  return Object.keys(value)
    .slice(from, from + limit)
    .map((key) => [key, Reflect.get(value, key)]);
}

/** Whether `patch` can replace this value's parts one by one. */
export function hasEditableParts(value: unknown): value is object {
  return isComposite(value) && !(value instanceof Set) && sizeOf(value) > 0;
}

/** The parts along a path of positions. Undefined if the value has no such path. */
export function follow(value: unknown, [position, ...rest]: readonly number[]): Part[] | undefined {
  if (position === undefined) return [];
  const [part] = hasEditableParts(value) ? partsOf(value, position, 1) : [];
  const below = part && follow(part[1], rest);
  return part && below && [part, ...below];
}
