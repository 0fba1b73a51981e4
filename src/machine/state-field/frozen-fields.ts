import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { pathStep } from "../../base/plain-data.ts";
import { isClass, isNative } from "../../encoding/classes/hidden-state.ts";
import { privateFieldOf } from "../../encoding/classes/private-fields.ts";
import { prototypesFrom } from "../../encoding/classes/syntax.ts";
import { lockOf } from "../../encoding/values/encoder.ts";
import type { Lock } from "../../encoding/values/format.ts";

// Only `state` is stored, so a change of any other field would be lost at the next restart. Such a change throws.

/** Ends the message of each such error. */
export const ONLY_STATE = "only the field `state` is stored, so keep everything that changes in this.state";

const WAYS_OUT =
  "Move it into `state`, or out of the class if it never changes, or give the machine its own snapshot() and restore()";

/** Built-in objects that look like records. Freezing one would break other code of the thread, such as `console.group`. */
const GLOBALS = ["globalThis", "process", "console", "Math", "JSON", "Reflect", "Atomics", "Intl", "Temporal"];

/** The locks that objects had before they were frozen here. */
const earlierLocks = new WeakMap<object, Lock | undefined>();
/** The results of {@link hiddenByClass}, which parses source. */
const hiddenByPrototype = new WeakMap<object, string | undefined>();

/**
 * The lock that the user's code has given an object. A constant of the module may be both in a field and in the initial
 * state, which must be the same for the first instance in a thread as for later ones.
 */
export function ownLockOf(value: object): Lock | undefined {
  return earlierLocks.has(value) ? earlierLocks.get(value) : lockOf(value);
}

/**
 * Freezes all fields but `state` at every depth, and refuses new ones. Functions are code, and stay as they are.
 * @param methods are added to the instance, and replace those of the same name.
 * @throws Error if something could still change. Nothing is frozen then.
 */
export function freezeFields(machine: object, methods: object): void {
  const hidden = hiddenIn(machine);
  if (hidden !== undefined) throw new Error(`it has ${hidden}, and only the field \`state\` is stored. ${WAYS_OUT}`);
  if (!Object.isExtensible(machine)) throw new Error("it is frozen or sealed; leave that to flotilla");
  for (const key of Object.keys(methods)) Reflect.deleteProperty(machine, key);
  const fields = dataOf(machine).filter(([key]) => key !== "state");
  for (const part of partsOf(machine, fields)) {
    if (!earlierLocks.has(part)) earlierLocks.set(part, lockOf(part));
    Object.freeze(part);
  }
  // A read-only property would ignore an assignment in sloppy code, and its error would give no advice.
  for (const [key, value] of fields) {
    const isReplaced = Reflect.defineProperty(machine, key, { get: () => value, set: () => refuseAssignment(key) });
    if (!isReplaced) Object.defineProperty(machine, key, { writable: false });
  }
  const inherited: object = Object.create(Object.getPrototypeOf(machine), readOnly(methods));
  const set = (target: object, key: string | symbol, value: unknown, receiver: unknown) =>
    Reflect.set(target, key, value, receiver) || refuseAssignment(key);
  Object.seal(Object.setPrototypeOf(machine, new Proxy(inherited, { set })));
}

function refuseAssignment(key: string | symbol): never {
  throw new TypeError(`cannot assign this${pathStep(key)}: ${ONLY_STATE}`);
}

function readOnly(members: object): PropertyDescriptorMap {
  return Object.getOwnPropertyDescriptors(Object.freeze(members));
}

type Property = readonly [key: string | symbol, value: unknown];

/** The own properties that are no accessors. */
function dataOf(holder: object): Property[] {
  return Reflect.ownKeys(holder).flatMap((key): Property[] => {
    const descriptor = Object.getOwnPropertyDescriptor(holder, key) as PropertyDescriptor;
    return "value" in descriptor ? [[key, descriptor.value]] : [];
  });
}

/** The objects that these fields lead to, without the machine. @throws Error if one cannot be frozen. */
function partsOf(machine: object, fields: readonly Property[]): Iterable<object> {
  const paths = new Map<object, string>();
  const add = (path: string, properties: readonly Property[]) => {
    for (const [key, value] of properties) {
      if (isObject(value) && value !== machine && !paths.has(value)) paths.set(value, path + pathStep(key));
    }
  };
  add("this", fields);
  // The loop also visits the objects that it adds.
  for (const [part, path] of paths) {
    const hidden = hiddenIn(part);
    if (hidden !== undefined) {
      throw new Error(
        `${path} has ${hidden}, which cannot be frozen, and only the field \`state\` is stored. ${WAYS_OUT}`,
      );
    }
    add(path, dataOf(part));
  }
  return paths.keys();
}

/** Describes what `Object.freeze` would not reach in an object, or must not. */
function hiddenIn(value: object): string | undefined {
  if (types.isProxy(value)) return "the handler of a Proxy";
  if (types.isModuleNamespaceObject(value)) return "the variables of a module";
  const shared = GLOBALS.find((name) => Reflect.get(globalThis, name) === value);
  if (shared !== undefined) return `the global object ${shared}`;
  if (types.isRegExp(value))
    return value.global || value.sticky ? "the position of a RegExp with the flag g or y" : undefined;
  const found = prototypesFrom(Object.getPrototypeOf(value)).map((prototype) =>
    hiddenByPrototype.getOrInsertComputed(prototype, hiddenByClass),
  );
  return found.find((hidden) => hidden !== undefined);
}

function hiddenByClass(prototype: object): string | undefined {
  const Class = Object.hasOwn(prototype, "constructor") ? prototype.constructor : undefined;
  if (!isClass(Class) || Array.isArray(prototype)) return undefined;
  if (isNative(Class)) return `the contents of the built-in class ${Class.name}`;
  const field = privateFieldOf(Class);
  return field && `the private field ${field} of ${Class.name || "its class"}`;
}
