import { Misuse } from "../../../../encoding/values/refusal.ts";
import { copyValue, type Form } from "./values.ts";

// Values as an object's state holds them: frozen, so that a snapshot can share them and nothing changes unnoticed.

const FROZEN =
  "a value in a replicated object is frozen: put a changed copy in its place, " +
  "such as `this.items = [...this.items, item]`";

const FROZEN_MAP = frozenKind(Map.prototype, ["set", "delete", "clear", "getOrInsert", "getOrInsertComputed"]);
const FROZEN_SET = frozenKind(Set.prototype, ["add", "delete", "clear"]);
const FROZEN_DATE = frozenKind(
  Date.prototype,
  Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith("set")),
);

/** A value with typed arrays in it. These cannot be frozen, so each reader gets a copy. */
class Unfrozen {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

/** Whether the value being copied contains typed arrays. */
let hasBytes = false;

/**
 * How `keep` copies a value. It freezes the original too: a change to it would be silently lost, which is worse than an
 * error.
 */
const KEPT: Form = {
  array: freezeBoth,
  object: freezeBoth,
  map: (entries, from) => frozenCopy(new Map(entries), from, FROZEN_MAP),
  set: (items, from) => frozenCopy(new Set(items), from, FROZEN_SET),
  date: (time, from) => frozenCopy(new Date(time), from, FROZEN_DATE),
  bytes: (bytes) => {
    hasBytes = true;
    const { buffer, byteOffset, byteLength } = bytes;
    const copied = buffer.slice(byteOffset, byteOffset + byteLength) as ArrayBuffer;
    return Buffer.isBuffer(bytes) ? new Uint8Array(copied) : new (bytes.constructor as typeof Uint8Array)(copied);
  },
  bigint: (value) => value,
};

/** Creates the state's own copy of a value. For the parameters and errors, see `copyValue`. */
export function keep(value: unknown, name: string, key?: unknown): unknown {
  if (typeof value === "number") return value === 0 ? 0 : value;
  hasBytes = false;
  const kept = copyValue(value, name, KEPT, key);
  return hasBytes ? new Unfrozen(kept) : kept;
}

/** What a method sees for a value that {@link keep} returned. */
export function read(kept: unknown): unknown {
  return kept instanceof Unfrozen ? copyValue(kept.value, "", KEPT) : kept;
}

function freezeBoth(copy: object, from: object): object {
  Object.freeze(from);
  return Object.freeze(copy);
}

function frozenCopy(copy: object, from: object, kind: object): object {
  spoil(from);
  return Object.setPrototypeOf(copy, kind);
}

/** Makes a `Map`, `Set` or `Date` immutable once the state has a copy of it. */
export function spoil(original: object): void {
  const prototype: unknown = Object.getPrototypeOf(original);
  if (prototype === Map.prototype) Object.setPrototypeOf(original, FROZEN_MAP);
  if (prototype === Set.prototype) Object.setPrototypeOf(original, FROZEN_SET);
  if (prototype === Date.prototype) Object.setPrototypeOf(original, FROZEN_DATE);
}

/** A prototype like this one, whose methods of these names throw. */
function frozenKind(prototype: object, names: readonly string[]): object {
  const refuse = () => {
    throw new Misuse(FROZEN);
  };
  return Object.create(prototype, Object.fromEntries(names.map((name) => [name, { value: refuse }])));
}
