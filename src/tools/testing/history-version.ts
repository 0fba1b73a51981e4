import { inspect } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { classesOf, emptyLike, fill, forwardMethods, partsOf } from "./history-copy.ts";

/** An object, and a shallow copy from when a history recorded it. */
interface Version {
  readonly original: object;
  readonly shallow: object;
  /** The versions of the objects in `shallow`. */
  children?: Map<unknown, Version>;
  /** Stands in for the original once that has changed. */
  copy?: object;
  /** What `copy` has in place of each child. */
  parts?: Map<unknown, object>;
}

/** An object that is recorded twice without a change has one version, so `===` also holds between its copies. */
const latest = new WeakMap<object, Version>();
const copies = new WeakSet<object>();

/** Holds an operation's versions. Operations share their accessors, since closures would take a kilobyte for each. */
const VERSIONS = { input: Symbol("input"), output: Symbol("output") };
const ACCESSORS = { input: accessorOf("input"), output: accessorOf("output") };

function accessorOf(key: keyof typeof VERSIONS): PropertyDescriptor & ThisType<Record<symbol, Version>> {
  return {
    get() {
      return restore(this[VERSIONS[key]] as Version, new Set());
    },
    // An assigned value becomes an ordinary property, so later edits inside it count.
    set(value) {
      Object.defineProperty(this, key, { value, writable: true, enumerable: true, configurable: true });
    },
    enumerable: true,
    configurable: true,
  };
}

function printable(this: object): object {
  return { ...this };
}

/** Adds a property that gives `value` as it is now: each object in it while that is unchanged, and then a copy. */
export function preserve(operation: object, key: "input" | "output", value: unknown): object {
  const version = versionOf(value, new Map());
  if (version === undefined) return Object.assign(operation, { [key]: value });
  Object.defineProperty(operation, VERSIONS[key], { value: version });
  Object.defineProperty(operation, inspect.custom, { value: printable });
  return Object.defineProperty(operation, key, ACCESSORS[key]);
}

/** Undefined for what is kept by reference: a primitive, a function, or an object whose getter or proxy throws. */
function versionOf(original: unknown, seen: Map<object, Version>): Version | undefined {
  if (!isObject(original)) return undefined;
  if (seen.has(original)) return seen.get(original);
  const known = latest.get(original);
  if (known !== undefined && !hasChanged(known)) return known;
  try {
    const version: Version = { original, shallow: emptyLike(original) };
    seen.set(original, version);
    fill(version.shallow, original, (part) => {
      const child = versionOf(part, seen);
      if (child !== undefined) version.children = (version.children ?? new Map()).set(part, child);
      return part;
    });
    latest.set(original, version);
    return version;
  } catch {
    seen.delete(original);
    return undefined;
  }
}

function hasChanged(version: Version): boolean {
  const reachable = new Set([version]);
  try {
    for (const { original, shallow, children } of reachable) {
      const before = partsOf(shallow);
      const now = partsOf(original);
      if (before.length !== now.length || before.some((part, at) => !Object.is(part, now[at]))) return true;
      for (const child of children?.values() ?? []) reachable.add(child);
    }
    return false;
  } catch {
    // It could be read when it was recorded.
    return true;
  }
}

function restore(version: Version, seen: Set<Version>): object {
  const { original, shallow, children = [] } = version;
  if (!seen.has(version) && !hasChanged(version)) return original;
  version.copy ??= emptyLike(shallow);
  if (seen.has(version)) return version.copy;
  seen.add(version);
  const parts = new Map([...children].map(([part, child]) => [part, restore(child, seen)]));
  if (version.parts && [...parts].every(([part, now]) => version.parts?.get(part) === now)) return version.copy;
  version.parts = parts;
  copies.add(version.copy);
  const fillIn = (target: object) => fill(target, shallow, (part) => version.parts?.get(part) ?? part);
  forwardMethods(fillIn(version.copy), original, () => fillIn(original));
  return version.copy;
}

/** Whether a recorded value has a copy in the place of a class's instance. */
export function hasCopiedInstance(value: unknown): boolean {
  const parts = new Set([value]);
  for (const part of parts) {
    if (!isObject(part) || !copies.has(part)) continue;
    if (classesOf(part).length > 0) return true;
    for (const child of partsOf(part)) parts.add(child);
  }
  return false;
}
