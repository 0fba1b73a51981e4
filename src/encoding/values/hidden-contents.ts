import { types } from "node:util";
import type { Classes } from "./classes.ts";
import { Refusal } from "./refusal.ts";

const BUILT_INS = [types.isMap, types.isSet, types.isDate, types.isBoxedPrimitive, types.isAnyArrayBuffer];

/** The advice for a listed class that seems to have contents besides its fields. Those may be only a cache. */
export function adviceOnContents(name: string): string {
  const accepted = `If its fields are all that must be stored, list it as { class: ${name}, fieldsOnly: true }`;
  return `list ${name} in \`static classes\` as { class, encode, decode }. ${accepted}`;
}

/** @throws Refusal unless the fields of a listed class's instance are all of its contents. */
export function checkContents(value: object, name: string, fields: object, { contents }: Classes): void {
  const known = contents.get(name);
  if (known === "in fields") return;
  const keys = Reflect.ownKeys(value);
  const refuse = (what: string) => new Refusal(value, `an instance of ${name} ${what}`, adviceOnContents(name));
  const key = keys.find((own) => typeof own === "symbol" || !Object.hasOwn(fields, own));
  if (key !== undefined) throw refuse(`with the hidden property ${String(key)}`);
  if (BUILT_INS.some((is) => is(value))) throw refuse("with the contents of a built-in class");
  if (known === "maybe outside" && keys.length === 0)
    throw refuse("without fields, whose contents seem to be in a WeakMap,");
}
