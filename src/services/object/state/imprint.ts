import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import { hasNamedProperties, hasSymbols, isPlainProperty, LONG_CONTAINER } from "../../../encoding/values/encoder.ts";

/**
 * All that the encoding of some objects depends on. For each of them, and for each object within them, it has a part:
 *
 *     an array, its prototype, its length, each element
 *     any other object, its prototype, the number of its properties, the name and value of each, its time if it is a date
 *     a frozen object, FROZEN, 0, and unless it is an array its time if it is a date
 *
 * It is one flat list because reading memory is much of the cost of a comparison.
 */
export type Imprint = readonly unknown[];

const HEADER = 3;
const FROZEN = Symbol("frozen");

/**
 * The imprint of the objects among values that have just been encoded exactly.
 * @param isEligible whether an object is encoded in place, and without a codec.
 * @returns undefined if any part is one that an imprint cannot describe, or a long container.
 */
export function imprintOf(values: readonly unknown[], isEligible: (part: object) => boolean): Imprint | undefined {
  const imprint: unknown[] = [];
  const parts = values.filter(isObject);
  // The loop also visits the objects that it adds.
  for (const part of parts) {
    if (!isEligible(part)) return undefined;
    const prototype: unknown = Object.getPrototypeOf(part);
    const mayBeBuiltIn = prototype !== Object.prototype && !Array.isArray(part);
    if (mayBeBuiltIn && (types.isMap(part) || types.isSet(part) || ArrayBuffer.isView(part))) return undefined;
    const keys = Array.isArray(part) ? undefined : Object.keys(part);
    const children = keys ? keys.map((key): unknown => Reflect.get(part, key)) : elementsOf(part as unknown[]);
    if (children === undefined || children.length >= LONG_CONTAINER) return undefined;
    if (Object.isExtensible(part)) {
      imprint.push(part, prototype, children.length);
      for (let at = 0; at < children.length; at++) {
        if (keys) imprint.push(keys[at]);
        imprint.push(children[at]);
      }
    } else if (Object.isFrozen(part)) imprint.push(part, FROZEN, 0);
    else return undefined;
    if (keys) imprint.push(mayBeBuiltIn && types.isDate(part) ? Date.prototype.getTime.call(part) : undefined);
    for (const child of children) if (isObject(child)) parts.push(child);
  }
  // The copy has no spare capacity.
  return imprint.slice();
}

/** Undefined unless it is short and has nothing but elements. A comparison cannot tell `undefined` from a hole. */
function elementsOf(part: readonly unknown[]): readonly unknown[] | undefined {
  return part.length >= LONG_CONTAINER || part.includes(undefined) || hasNamedProperties(part) ? undefined : part;
}

/** Where the next part of an imprint begins. The first is at 0. */
function nextPart(imprint: Imprint, at: number): number {
  const count = imprint[at + 2] as number;
  return at + HEADER + (Array.isArray(imprint[at]) ? count : 2 * count + 1);
}

/** Whether all objects are as they were, and have gained nothing that the encoder refuses. */
export function isUnchanged(imprint: Imprint): boolean {
  for (let at = 0; at < imprint.length; at = nextPart(imprint, at)) if (!isPartUnchanged(imprint, at)) return false;
  return true;
}

function isPartUnchanged(imprint: Imprint, at: number): boolean {
  const part = imprint[at] as object;
  const isArray = Array.isArray(part);
  const prototype = imprint[at + 1];
  if (prototype !== FROZEN) {
    if (Object.getPrototypeOf(part) !== prototype || !Object.isExtensible(part)) return false;
    if (!(isArray ? hasElements(part, imprint, at) : hasProperties(part, imprint, at))) return false;
  }
  const time = isArray ? undefined : imprint[nextPart(imprint, at) - 1];
  return time === undefined || Object.is(Date.prototype.getTime.call(part), time);
}

function hasElements(part: readonly unknown[], imprint: Imprint, at: number): boolean {
  if (part.length !== imprint[at + 2]) return false;
  for (let index = 0; index < part.length; index++) {
    if (!Object.is(part[index], imprint[at + HEADER + index])) return false;
  }
  return !hasNamedProperties(part);
}

function hasProperties(part: object, imprint: Imprint, at: number): boolean {
  const keys = Object.getOwnPropertyNames(part);
  if (keys.length !== imprint[at + 2] || hasSymbols(part)) return false;
  for (let index = 0, next = at + HEADER; index < keys.length; index++, next += 2) {
    const key = keys[index] as string;
    if (key !== imprint[next]) return false;
    const property = Object.getOwnPropertyDescriptor(part, key) as PropertyDescriptor;
    if (!isPlainProperty(property) || !Object.is(property.value, imprint[next + 1])) return false;
  }
  return true;
}
