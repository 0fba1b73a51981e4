import { isObject } from "../../../base/is-object.ts";
import { defineField } from "../../../encoding/values/decoder.ts";
import { hasSymbols, isPlainProperty } from "../../../encoding/values/encoder.ts";
import { Misuse } from "../../../encoding/values/refusal.ts";

// The own properties of an instance, which are its fields.

/** Values by the names of their fields. */
export type Fields = Record<string, unknown>;

/** The error for an instance that a call has frozen or sealed. */
export function lockedInstance(): Misuse {
  return new Misuse("a replicated object cannot be frozen or sealed");
}

/** The error for an instance whose properties cannot be replaced. */
export function fixedInstance(): Misuse {
  return new Misuse("a replicated object cannot be frozen, sealed or have fixed properties");
}

/** The error for a property that cannot be stored. */
export function notAField(key: string | symbol): Misuse {
  const what = typeof key === "symbol" ? "a symbol key" : "a hidden, read-only or accessor property";
  return new Misuse(`${String(key)}: ${what} cannot be a part of a replicated object`);
}

/** The names of the properties, if all are plain and more can be added. Otherwise undefined. */
export function plainNamesOf(instance: object): string[] | undefined {
  if (!Object.isExtensible(instance) || hasSymbols(instance)) return undefined;
  const names = Object.getOwnPropertyNames(instance);
  for (const name of names) {
    if (!isPlainProperty(Object.getOwnPropertyDescriptor(instance, name) as PropertyDescriptor)) return undefined;
  }
  return names;
}

/** Like {@link plainNamesOf}. @throws TypeError for a property that cannot be a field. */
export function fieldNamesOf(instance: object): string[] {
  const names = plainNamesOf(instance);
  if (names !== undefined) return names;
  const isField = (key: string | symbol) =>
    typeof key === "string" && isPlainProperty(Object.getOwnPropertyDescriptor(instance, key) as PropertyDescriptor);
  const other = Object.isExtensible(instance) ? Reflect.ownKeys(instance).find((key) => !isField(key)) : undefined;
  throw other === undefined ? lockedInstance() : notAField(other);
}

/** Whether any value is not a primitive. */
export function holdsObjects(fields: Fields): boolean {
  for (const name in fields) if (isObject(fields[name])) return true;
  return false;
}

/** Deletes all properties, the last one first: V8 then keeps the object's fast layout. @returns false if it cannot. */
export function removeProperties(instance: object): boolean {
  const keys = Reflect.ownKeys(instance).reverse();
  return Object.isExtensible(instance) && keys.every((key) => Reflect.deleteProperty(instance, key));
}

/** Adds fields without calling an inherited setter. */
export function defineFields(instance: object, fields: Fields): void {
  for (const name of Object.keys(fields)) defineField(instance, name, fields[name]);
}

/** Whether two lists have the same names in the same order. */
export function areSameNames(one: readonly string[], other: readonly string[]): boolean {
  if (one.length !== other.length) return false;
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return false;
  return true;
}

/** The latest lists of names. Most objects of a class have the same one, and should not each keep a copy. */
const recentNames: (readonly string[])[] = [];
const RECENT_NAMES = 32;

/** An equal list that is shared, if there is one. */
export function interned(names: readonly string[]): readonly string[] {
  const known = recentNames.find((other) => areSameNames(other, names));
  if (known === undefined && recentNames.unshift(names) > RECENT_NAMES) recentNames.pop();
  return known ?? names;
}
