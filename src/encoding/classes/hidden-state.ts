import { isObject } from "../../base/is-object.ts";
import { privateFieldOf } from "./private-fields.ts";

export type Constructor = new (argument: unknown) => object;

export function isClass(value: unknown): value is Constructor {
  return typeof value === "function" && isObject(value.prototype);
}

export function isNative(Class: Constructor): boolean {
  return /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(Class));
}

/** Describes state that instances of a class have outside their properties; undefined if there is none. */
export function hiddenStateOf(Class: Constructor): string | undefined {
  for (let owner = Class; isClass(owner) && owner.name !== "Object"; owner = Object.getPrototypeOf(owner)) {
    if (isNative(owner)) {
      return `${Class.name} extends ${owner.name}, whose contents are not in fields; keep the ${owner.name} in a field`;
    }
    const field = privateFieldOf(owner);
    if (field !== undefined) {
      return `the private field ${field} of ${owner.name} cannot be stored; TypeScript's \`private\` is fine`;
    }
  }
  return undefined;
}
