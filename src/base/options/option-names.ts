import * as v from "valibot";
import { RaftError } from "../errors/errors.ts";
import { isObject } from "../is-object.ts";
import { invalidOption } from "./invalid-option.ts";
import { intendedName, similarName } from "./misspelling.ts";
import { parseStrictly } from "./parse-strictly.ts";

// Every public function checks its options against a table. This module refuses unknown names, and valibot the values.

/**
 * Maps every option to its schema. The option may be absent or undefined, unless the schema is `required`. Any other
 * entry, such as `true`, declares only the name, and leaves the value to the code that parses it.
 */
export type NamesOf<Options> = { readonly [Name in keyof Options]-?: unknown };

/** A message lists the options only if there are no more than this. */
const MAX_LISTED = 8;
/** Classes whose instances are values, which have no own property that would reveal them in place of the options. */
const VALUE_CLASSES = ["AbortSignal", "Array", "Date", "Map", "Promise", "RegExp", "Set", "URL"];

/**
 * The table of options that are used as they are given.
 * @param prefix what precedes a name in messages, such as "find: " or "restart.".
 */
export function strictOptions<Options>(prefix: string, table: NamesOf<Options>) {
  const known = new Set(Object.keys(table));
  const schemas = Object.entries(table as Record<string, v.GenericSchema>)
    .filter(([, schema]) => schema?.kind === "schema")
    .map(([name, schema]) => ({ name, path: prefix + name, schema, isRequired: schema.type === "non_optional" }));

  function checkNames(options: unknown): void {
    refuseUnknownNames(prefix, options, known);
  }

  function checkValues(options: object): void {
    for (const { name, path, schema, isRequired } of schemas) {
      const value = (options as Record<string, unknown>)[name];
      if (value !== undefined || isRequired) parseStrictly(schema, value, path);
    }
  }

  /** Checks the names of an object's own properties, and the values. @throws RaftError `ERR_INVALID_OPTION` */
  function check(options: unknown): void {
    checkNames(options);
    checkValues(options as object);
  }

  /** A copy for an iterator, which reads its options after the call. It checks nothing, and keeps every mistake. */
  function copy<Given>(options: Given): Given {
    if (isBareValue(options)) return options;
    const copied = { ...options } as Record<string, unknown>;
    for (const name of known) {
      const value = (options as Record<string, unknown>)[name];
      if (value !== undefined) copied[name] = name === "signal" ? value : copyOf(value);
    }
    return copied as Given;
  }

  return { check, checkNames, checkValues, copy };
}

export type OptionNames = ReturnType<typeof strictOptions>;

type OptionsSchema<Entries extends v.ObjectEntries> = v.GenericSchema<
  unknown,
  v.InferOutput<v.ObjectSchema<Entries, string>>
> & { readonly entries: Entries };

/**
 * The schema of options that are converted, or have defaults. It refuses unknown names, including inherited ones.
 * @param prefix see {@link strictOptions}.
 * @param expected describes the object.
 */
export function optionsObject<Entries extends v.ObjectEntries>(
  prefix: string,
  entries: Entries,
  expected = "an object with options",
): OptionsSchema<Entries> {
  const known = new Set(Object.keys(entries));
  const checkNames = (input: unknown) => {
    for (let one = input; isObject(one); one = Object.getPrototypeOf(one)) refuseUnknownNames(prefix, one, known);
    return input;
  };
  return { ...v.pipe(v.unknown(), v.transform(checkNames), v.object(entries, expected)), entries };
}

/** `v.strictObject` would accept a date or a promise, and not say which option was meant. */
function refuseUnknownNames(prefix: string, options: unknown, known: ReadonlySet<string>): void {
  if (isBareValue(options)) {
    const place = prefix.endsWith(".") ? prefix.slice(0, -1) : `${prefix}options`;
    // Its contents are not quoted, since a promise or a map of options may hold a password.
    throw invalidOption(place, `an object with ${listOf(known) ?? "options"}`, options, -1);
  }
  for (const name in options as object) {
    if (known.has(name) || !Object.hasOwn(options as object, name)) continue;
    const meant = intendedName(name, known) ?? endingIn(name, known) ?? similarName(name, known);
    const list = listOf(known);
    const advice = meant === undefined ? list && `; expected only ${list}` : `: did you mean ${meant}?`;
    throw new RaftError("ERR_INVALID_OPTION", `${prefix}${name}: no such option${advice ?? ""}`);
  }
}

/** All of them, since the most similar may be the wrong one: `cacheBytes` is `logCacheBytes` or `objectCacheBytes`. */
function endingIn(name: string, known: ReadonlySet<string>): string | undefined {
  return [...known].filter((one) => one.toLowerCase().endsWith(name.toLowerCase())).join(" or ") || undefined;
}

function listOf(known: ReadonlySet<string>): string | undefined {
  return known.size > MAX_LISTED ? undefined : [...known].join(", ") || "no options";
}

/** Copies dates, arrays and plain objects. No valid option is nested more deeply, and an invalid one may be cyclic. */
function copyOf(value: unknown, depth = 3): unknown {
  if (!isObject(value) || depth === 0) return value;
  if (Array.isArray(value)) return value.map((item) => copyOf(item, depth - 1));
  if (Object.prototype.toString.call(value) === "[object Date]") return structuredClone(value);
  if (classOf(value) !== "Object") return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, copyOf(item, depth - 1)]));
}

function isBareValue(options: unknown): boolean {
  return !isObject(options) || (options.constructor !== Object && VALUE_CLASSES.includes(classOf(options)));
}

function classOf(value: unknown): string {
  return Object(value).constructor?.name || "Object";
}
