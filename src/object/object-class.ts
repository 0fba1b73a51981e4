import { inspect } from "node:util";
import { RaftError } from "../base/errors.ts";
import { privateFieldOf } from "./private-fields.ts";
import { Classes } from "./values/classes.ts";
import { isObject } from "./values/format.ts";

type Constructor = new (argument: unknown) => object;

export type Method = (...given: unknown[]) => unknown;

/** The user's class, validated. */
export interface ObjectClass {
  readonly name: string;
  readonly version: number;
  /** By name, the methods that an app can call. */
  readonly methods: ReadonlyMap<string, Method>;
  /** The names of the read-only methods. */
  readonly reads: readonly string[];
  /** The classes in `static classes`. */
  readonly classes: Classes;
  readonly Class: Constructor;
}

/** Methods that no app can call. */
const NOT_REMOTE = ["constructor", "migrate"];

/** @throws RaftError `ERR_MACHINE_MODULE` for a class that cannot be replicated. */
export function readClass(given: unknown): ObjectClass {
  const Class = given as Constructor & { reads?: unknown; version?: unknown; classes?: unknown };
  const { reads = [], version = 0, classes = {} } = Class;
  const name = Class.name || "the class";
  const refuse = (problem: string) => new RaftError("ERR_MACHINE_MODULE", `${name} cannot be replicated: ${problem}`);
  if (!isClass(Class)) throw refuse("it is a function, not a class");
  const methods = methodsOf(Class.prototype);
  if (methods.has("then")) throw refuse("a method named `then` would make the object a thenable");
  if (!Array.isArray(reads)) throw refuse(`reads: expected names of methods, got ${inspect(reads)}`);
  for (const read of reads) if (!methods.has(read)) throw refuse(`reads: there is no method ${inspect(read)}`);
  if (!Number.isSafeInteger(version) || (version as number) < 0) {
    throw refuse(`version: expected a whole number, 0 or more, got ${inspect(version)}`);
  }
  const listed = listedClasses(classes);
  if (listed === undefined) {
    throw refuse(`classes: expected different classes by name, such as { Money }, got ${inspect(classes)}`);
  }
  for (const stored of [Class, ...listed.values()]) {
    const problem = hiddenStateOf(stored);
    if (problem !== undefined) throw refuse(problem);
  }
  const prototypes = Array.from(listed, ([key, { prototype }]) => [key, prototype] as const);
  return { name, version: version as number, methods, reads, classes: new Classes(prototypes), Class };
}

function isClass(value: unknown): value is Constructor {
  return typeof value === "function" && isObject(value.prototype);
}

/** The classes of an array or an object by their stored names; undefined unless names and classes are all different. */
function listedClasses(classes: unknown): Map<string, Constructor> | undefined {
  if (!isObject(classes) || !Object.values(classes).every(isClass)) return undefined;
  const entries: [string, Constructor][] = Object.entries(classes);
  const listed = new Map(Array.isArray(classes) ? entries.map(([, Class]) => [Class.name, Class]) : entries);
  return new Set(listed.values()).size === entries.length ? listed : undefined;
}

/** Includes inherited methods. */
function methodsOf(prototype: object): Map<string, Method> {
  const methods = new Map<string, Method>();
  for (let owner = prototype; owner !== null && Object.getPrototypeOf(owner) !== null; ) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (typeof value === "function" && !methods.has(name) && !NOT_REMOTE.includes(name)) methods.set(name, value);
    }
    owner = Object.getPrototypeOf(owner);
  }
  return methods;
}

/** Describes state that instances of a class have outside their properties; undefined if there is none. */
function hiddenStateOf(Class: Constructor): string | undefined {
  for (let owner = Class; isClass(owner) && owner.name !== "Object"; owner = Object.getPrototypeOf(owner)) {
    if (/\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(owner))) {
      return `${Class.name} extends ${owner.name}, whose contents are not in fields; keep the ${owner.name} in a field`;
    }
    const field = privateFieldOf(owner);
    if (field !== undefined) {
      return `the private field ${field} of ${owner.name} cannot be stored; TypeScript's \`private\` is fine`;
    }
  }
  return undefined;
}
