import { inspect } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { Classes, type Contents } from "../values/classes.ts";
import { CheckedCodec, type ClassCodec } from "../values/codec.ts";
import { hasOwnKind } from "../values/encoder.ts";
import { ENCODED } from "../values/format.ts";
import { adviceOnContents } from "../values/hidden-contents.ts";
import { type Constructor, hiddenStateOf, isClass, isNative } from "./hidden-state.ts";
import { keepsStateOutside } from "./outside-state.ts";

/** An entry of `static classes` without a codec. */
export interface FieldwiseEntry {
  readonly name: string;
  readonly Class: Constructor;
  /** The fields that a stored instance may lack. */
  readonly optional: readonly string[];
}

/** An entry of `static classes` that overrules what flotilla concludes from the class's source. */
interface Annotated {
  readonly class: Constructor;
  /** The fields that a stored instance may lack. */
  readonly optional?: readonly string[];
  /** Whether nothing but the fields must be stored. */
  readonly fieldsOnly?: boolean;
}

const FORMS = "a class or { class, encode, decode } or { class, optional, fieldsOnly }";

/**
 * Validates `static classes`: an array or an object, whose entries are classes, or have the form of `ClassCodec` or
 * {@link Annotated}.
 * @returns also the classes without a codec.
 */
export function parseClasses(
  declared: unknown,
  refuse: (problem: string) => Error,
): { classes: Classes; fieldwise: FieldwiseEntry[] } {
  const invalid = () =>
    refuse(`classes: expected different classes by name, such as { Money }, got ${inspect(declared)}`);
  if (!isObject(declared)) throw invalid();
  const seen = new Set<unknown>();
  const prototypes: [string, object][] = [];
  const codecs: CheckedCodec[] = [];
  const contents = new Map<string, Contents>();
  const fieldwise: FieldwiseEntry[] = [];
  for (const [key, given] of Object.entries(declared)) {
    const entry = isObject(given) ? given : { class: given };
    const hasCodec = isCodec(entry);
    if (isObject(given) && !hasCodec && !isAnnotated(entry)) {
      throw refuse(`classes: ${key}: expected ${FORMS}, got ${inspect(entry, { depth: 1 })}`);
    }
    const { class: Class, optional = [], fieldsOnly = false } = entry as Annotated;
    if (!isClass(Class)) throw invalid();
    const name = Array.isArray(declared) ? Class.name : key;
    if (seen.has(name) || seen.has(Class.prototype) || name.endsWith(ENCODED)) throw invalid();
    seen.add(name).add(Class.prototype);
    if (hasCodec && hasOwnKind(Class.name) && isNative(Class)) {
      throw refuse(`classes: ${key}: an instance of ${Class.name} is stored as it is; remove this entry`);
    }
    const problem = hiddenStateOf(Class);
    if (problem === undefined) prototypes.push([name, Class.prototype]);
    else if (!hasCodec) throw refuse(`${problem}; or list ${name} as { class, encode, decode }`);
    if (hasCodec) {
      codecs.push(new CheckedCodec(name, entry as ClassCodec));
      continue;
    }
    const outside = fieldsOnly ? undefined : keepsStateOutside(Class.prototype);
    if (outside === "evidently") throw refuse(keptOutside(name));
    if (fieldsOnly || outside !== undefined) contents.set(name, fieldsOnly ? "in fields" : "maybe outside");
    fieldwise.push({ name, Class, optional });
  }
  return { classes: new Classes(prototypes, codecs, contents), fieldwise };
}

/** Describes a class whose source suggests that its instances would lose contents. */
export function keptOutside(name: string): string {
  const problem = `${name} seems to keep contents outside its fields, as in a WeakMap, and those are not stored`;
  return `${problem}; ${adviceOnContents(name)}`;
}

function isCodec({ class: Class, encode, decode }: Partial<ClassCodec>): boolean {
  return isClass(Class) && typeof encode === "function" && typeof decode === "function";
}

function isAnnotated({ class: Class, optional = [], fieldsOnly = false, ...others }: Partial<Annotated>): boolean {
  const areNames = Array.isArray(optional) && optional.every((field) => typeof field === "string");
  return isClass(Class) && areNames && typeof fieldsOnly === "boolean" && Object.keys(others).length === 0;
}
