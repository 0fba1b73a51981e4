import { types } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { isError, messageOf, unlessThrown } from "../../../base/errors/thrown.ts";
import { isObject } from "../../../base/is-object.ts";
import { prototypesFrom } from "../../../encoding/classes/syntax.ts";
import { delayOf, isPermanent, PermanentError, RetryLater } from "../schedules/retry.ts";

// What a method throws in its dedicated thread is sent to the app's thread as data. `structuredClone` would drop an
// error's name and properties, and reject the whole error if it contained a function.

/** Values nested more deeply are dropped, to avoid a stack overflow. */
const MAX_DEPTH = 200;
/** Further objects are dropped, since getters can produce new ones without end. */
const MAX_OBJECTS = 1 << 18;

const BUILT_IN = { Error, AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };
const KINDS = { ...BUILT_IN, RaftError, PermanentError, RetryLater };

type Kind = keyof typeof KINDS;

type Property = readonly [name: string, value: unknown, isEnumerable: boolean];

/** A thrown value that can be cloned. Each error in it is an empty object, which `errors` describes. */
export interface SentThrown {
  readonly value: unknown;
  readonly errors: ReadonlyMap<object, { readonly kind: Kind; readonly properties: Property[] }>;
}

/**
 * Describes a thrown value with all of its data. Functions, symbols and whatever cannot be read are left out. If that is
 * the value itself, an error with its text takes its place. It never throws.
 */
export function sendThrown(thrown: unknown): SentThrown {
  const errors = new Map<object, { kind: Kind; properties: Property[] }>();
  const value = copyGraph(thrown, (original, register, copy) => {
    if (!isError(original)) return undefined;
    const description = { kind: kindOf(original), properties: [] as Property[] };
    const placeholder = register({});
    errors.set(placeholder, description);
    for (const name of namesOf(original)) {
      const inner = unlessThrown(() => Reflect.get(original, name));
      const isEnumerable = Object.prototype.propertyIsEnumerable.call(original, name);
      if (typeof inner !== "function") description.properties.push([name, copy(inner), isEnumerable]);
    }
    return placeholder;
  });
  return value === undefined && thrown !== undefined ? sendThrown(new Error(messageOf(thrown))) : { value, errors };
}

function kindOf(error: Error): Kind {
  if (isPermanent(error)) return "PermanentError";
  if (delayOf(error) !== undefined) return "RetryLater";
  return (Object.keys(KINDS) as Kind[]).findLast((kind) => error instanceof KINDS[kind]) ?? "Error";
}

/** The value that `sendThrown` has described. An error is an instance of the class in `KINDS` that its own class extends. */
export function receiveThrown({ value, errors }: SentThrown): unknown {
  return copyGraph(value, (original, register, copy) => {
    const description = errors.get(original);
    if (description === undefined) return undefined;
    const error = register(Reflect.construct(Error, [], KINDS[description.kind]));
    for (const [name, inner, enumerable] of description.properties) {
      Object.defineProperty(error, name, { value: copy(inner), enumerable, writable: true, configurable: true });
    }
    return error;
  });
}

/**
 * A custom copier, which returns undefined for objects that it does not handle. It must `register` the copy before
 * copying any part.
 */
type Special = (original: object, register: (copy: object) => object, copy: (inner: unknown) => unknown) => unknown;

/** Copies a value with its cycles. Instances of classes become plain objects. */
function copyGraph(root: unknown, special: Special): unknown {
  const copies = new Map<object, object>();
  const copyAt = (value: unknown, depth: number): unknown => {
    if (!isObject(value)) return typeof value === "function" || typeof value === "symbol" ? undefined : value;
    if (copies.has(value) || depth > MAX_DEPTH || copies.size >= MAX_OBJECTS) return copies.get(value);
    const copy = (inner: unknown) => unlessThrown(() => copyAt(inner, depth + 1));
    const register = <Copy extends object>(made: Copy) => {
      copies.set(value, made);
      return made;
    };
    const made = special(value, register, copy);
    if (made !== undefined) return made;
    if (types.isDate(value) || types.isRegExp(value) || ArrayBuffer.isView(value)) return structuredClone(value);
    if (types.isMap(value)) return [...value].reduce((map, [k, v]) => map.set(copy(k), copy(v)), register(new Map()));
    if (types.isSet(value))
      return [...value].reduce((set: Set<unknown>, item) => set.add(copy(item)), register(new Set()));
    const fields = register(Array.isArray(value) ? [] : {});
    for (const key of Object.keys(value)) {
      const inner = unlessThrown(() => Reflect.get(value, key));
      if (typeof inner === "function") continue;
      Object.defineProperty(fields, key, { value: copy(inner), enumerable: true, writable: true, configurable: true });
    }
    return fields;
  };
  return unlessThrown(() => copyAt(root, 0));
}

/** The names of an error's own properties, and of the getters of its classes, such as `code` of a DOMException. */
function namesOf(error: object): Set<string> {
  const names = new Set(["name", "message", ...Object.getOwnPropertyNames(error)]);
  for (const owner of prototypesFrom(Object.getPrototypeOf(error))) {
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) if (get) names.add(name);
  }
  return names;
}
