import { readFields } from "./declared-fields.ts";
import { prototypesFrom, sourceOf } from "./syntax.ts";

/** A call with `this` as its first argument: of a WeakMap's method, or of a function that is no compiler's helper. */
const PASSES_THIS =
  /(\.[gs]et|\)|(?<![\w$.#])(?!_(_|class|define|call|assert))[\w$]+)\(\s*this\s*[,)](?![^()]*\)\.call\()/;
/** Calls that ordinary constructors make too: `define(this, "name", value)` and `validate(this);`. */
const ORDINARY_CALL = /\(this(,\s*["'`]|\)\s*[;}\n])/g;

/**
 * Whether a class keeps contents outside its instances, with the instance as the key. No program can tell whether an object
 * is a key of some WeakMap, so this is a guess from the source:
 * - `evidently`: it uses a map with `this` as the key, or belongs to a polyfill of Temporal.
 * - `possibly`: it passes `this` to helpers, which may just as well use its fields.
 */
export function keepsStateOutside(prototype: object): "evidently" | "possibly" | undefined {
  if (/^Temporal\./.test(Object.getOwnPropertyDescriptor(prototype, Symbol.toStringTag)?.value)) return "evidently";
  const constructors: string[] = [];
  const members: string[] = [];
  for (const owner of prototypesFrom(prototype)) {
    for (const key of Reflect.ownKeys(owner)) {
      const parts = Object.values(Object.getOwnPropertyDescriptor(owner, key) as PropertyDescriptor);
      const sources = parts.filter((part) => typeof part === "function").map(sourceOf);
      (key === "constructor" ? constructors : members).push(...sources);
    }
  }
  // A method that both reads and fills a WeakMap probably uses it as a cache.
  if (members.some((source) => source.includes(".get(this)") && !source.includes(".set(this"))) return "evidently";
  if (!members.some((source) => PASSES_THIS.test(source))) return undefined;
  const withoutMembers = members.reduce((rest, source) => rest.replace(source, ""), constructors.join());
  const construction = withoutMembers.replace(ORDINARY_CALL, "");
  if (/(?<!\bReflect)\.set\(this,/.test(construction)) return "evidently";
  if (PASSES_THIS.test(construction)) return "possibly";
  return !/\bthis\b/.test(construction) && readFields(prototype).names.size === 0 ? "possibly" : undefined;
}
