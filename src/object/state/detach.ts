import { types } from "node:util";
import type { Classes } from "../values/classes.ts";
import { isObject } from "../values/format.ts";
import { copyExactly } from "./exact-copy.ts";
import { Field } from "./fields.ts";
import type { Graph } from "./graph.ts";
import { Node } from "./rows.ts";
import { Entry, Table } from "./table.ts";

/**
 * Replaces the parts of a thrown value that belong to the state with copies, so that whoever catches it can neither
 * change the state nor see it change. All other parts keep their identity.
 * @returns the value to throw, and whether every such part could be replaced. One within a frozen object cannot.
 */
export function detach(thrown: unknown, graph: Graph, classes: Classes): { thrown: unknown; isComplete: boolean } {
  const { instance } = graph.root;
  let touched: ReadonlySet<object> | undefined;
  const isState = (value: object) => {
    if (types.isNativeError(value)) return false;
    touched ??= touchedObjects(graph);
    return value === instance || graph.nodeOf(value) !== undefined || touched.has(value);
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
  const copies = copiesOf([...parts], graph, classes);
  for (const holder of holders) if (!replaceIn(holder, copies)) box.isComplete = false;
  return box;
}

/** The objects in the rows that the running call has touched. It cannot have obtained any others of the state. */
export function touchedObjects(graph: Graph): ReadonlySet<object> {
  const { instance } = graph.root;
  const found = new Set<object>(objectsIn(instance));
  for (const row of graph.touched) {
    const values =
      row instanceof Entry
        ? [row.item, row.table.valueAt(row.item)]
        : row instanceof Field || row instanceof Node
          ? [row.value]
          : [];
    for (const value of values) if (isObject(value)) found.add(value);
  }
  for (const holder of found) {
    if (holder === instance || graph.nodeOf(holder) instanceof Table) continue;
    for (const child of objectsIn(holder)) found.add(child);
  }
  return found;
}

/** The copy of the instance, which only a part that refers to it needs, is a plain instance of its class. */
function copiesOf(parts: readonly object[], { root }: Graph, classes: Classes): ReadonlyMap<unknown, unknown> {
  const standIn: object = Object.create(Object.getPrototypeOf(root.instance));
  let copies = copyExactly(parts, classes, root.instance, standIn);
  if (reaches(copies, standIn)) {
    const fields = Object.entries(root.values());
    copies = copyExactly([...parts, ...fields.map(([, value]) => value)], classes, root.instance, standIn);
    for (const [at, [name]] of fields.entries()) {
      const value = copies[parts.length + at];
      Object.defineProperty(standIn, name, { value, writable: true, enumerable: true, configurable: true });
    }
  }
  return new Map(parts.map((part, at) => [part, copies[at]]));
}

function reaches(from: object, target: object): boolean {
  const reached = new Set([from]);
  for (const holder of reached) for (const child of objectsIn(holder)) reached.add(child);
  return reached.has(target);
}

/** The objects that one refers to. It runs no getter, and touches no entry of a table. */
function* objectsIn(holder: object): Generator<object> {
  if (types.isProxy(holder) || ArrayBuffer.isView(holder)) return;
  if (types.isMap(holder)) for (const entry of Map.prototype.entries.call(holder)) yield* entry.filter(isObject);
  if (types.isSet(holder)) yield* [...Set.prototype.values.call(holder)].filter(isObject);
  for (const key of Reflect.ownKeys(holder)) {
    // Reading a stack formats it, which takes longer than the rest of a call.
    if (key === "stack" && types.isNativeError(holder)) continue;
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
