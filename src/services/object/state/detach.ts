import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { copyExactly } from "./exact-copy.ts";
import { defineFields, type Fields } from "./properties.ts";

/** What {@link detach} needs to know of a state. */
export interface Holder {
  readonly instance: object;
  /** Includes all objects of the state that the running call can have obtained. */
  objects(): Pick<ReadonlySet<object>, "has">;
  /** The values of the fields. */
  values(): Fields;
}

/**
 * Replaces the parts of a thrown value that belong to the state with copies, so that whoever catches it can neither
 * change the state nor see it change. All other parts keep their identity.
 * @returns the value to throw, and whether every such part could be replaced. One within a frozen object cannot.
 */
export function detach(thrown: unknown, state: Holder, classes: Classes): { thrown: unknown; isComplete: boolean } {
  let objects: ReturnType<Holder["objects"]> | undefined;
  const isState = (value: object) => {
    if (Error.isError(value)) return false;
    objects ??= state.objects();
    return value === state.instance || objects.has(value);
  };
  const box = { thrown, isComplete: true };
  const parts = new Set<object>();
  const holders = new Set<object>();
  const outside = new Set<object>([box]);
  // The loop also visits the objects that it adds.
  for (const holder of outside) {
    for (const child of objectsIn(holder)) {
      if (isState(child)) {
        parts.add(child);
        holders.add(holder);
      } else outside.add(child);
    }
  }
  if (parts.size === 0) return box;
  const copies = copiesOf([...parts], state, classes);
  for (const holder of holders) if (!replaceIn(holder, copies)) box.isComplete = false;
  return box;
}

/** An object, and all that can be reached from it without passing through `boundary`. */
export function objectsOf(root: object, boundary?: object): ReadonlySet<object> {
  const reached = new Set([root]);
  for (const holder of reached) for (const child of objectsIn(holder)) if (child !== boundary) reached.add(child);
  return reached;
}

/** The copy of the instance, which only a part that refers to it needs, is a plain instance of its class. */
function copiesOf(parts: readonly object[], state: Holder, classes: Classes): ReadonlyMap<unknown, unknown> {
  const { instance } = state;
  const standIn: object = Object.create(Object.getPrototypeOf(instance));
  let copies = copyExactly(parts, classes, instance, standIn);
  if (objectsOf(copies).has(standIn)) {
    const fields = Object.entries(state.values());
    copies = copyExactly([...parts, ...fields.map(([, value]) => value)], classes, instance, standIn);
    defineFields(standIn, Object.fromEntries(fields.map(([name], at) => [name, copies[parts.length + at]])));
  }
  return new Map(parts.map((part, at) => [part, copies[at]]));
}

/** The objects that `holder` refers to. It runs no getter, and touches no entry of a table. */
export function* objectsIn(holder: object): Iterable<object> {
  if (types.isProxy(holder) || ArrayBuffer.isView(holder)) return;
  if (types.isMap(holder)) for (const entry of Map.prototype.entries.call(holder)) yield* entry.filter(isObject);
  if (types.isSet(holder)) yield* [...Set.prototype.values.call(holder)].filter(isObject);
  for (const key of Reflect.ownKeys(holder)) {
    // Reading a stack formats it, which takes longer than the rest of a call.
    if (key === "stack" && Error.isError(holder)) continue;
    const value: unknown = Object.getOwnPropertyDescriptor(holder, key)?.value;
    if (isObject(value)) yield value;
  }
}

/** @returns false if a property cannot be changed. */
function replaceIn(holder: object, copies: ReadonlyMap<unknown, unknown>): boolean {
  const copyOf = (value: unknown) => copies.get(value) ?? value;
  if (types.isMap(holder) || types.isSet(holder)) {
    const entries = [...holder.entries()];
    holder.clear();
    for (const [key, value] of entries) {
      if (types.isMap(holder)) holder.set(copyOf(key), copyOf(value));
      else holder.add(copyOf(key));
    }
  }
  const refused = Reflect.ownKeys(holder).filter((key) => {
    const value = copies.get(Object.getOwnPropertyDescriptor(holder, key)?.value);
    return value !== undefined && !Reflect.defineProperty(holder, key, { value });
  });
  return refused.length === 0;
}
