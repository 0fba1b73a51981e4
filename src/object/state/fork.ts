import { types } from "node:util";
import type { Classes } from "../values/classes.ts";
import { objectsIn, objectsOf, replaceIn } from "./detach.ts";
import { copyGraph, LinkingEncoder } from "./exact-copy.ts";
import type { Fields } from "./properties.ts";

/**
 * Within a transaction: copies the fields for `migrate`, so that changing the instance does not change `old`. Of the
 * `dropped` fields only collections are copied, so `this.items.indexOf(old.selected)` finds its item.
 *
 * `merge` then makes each value and its copy one object again, which preserves shared references, and changes that were
 * made through `old`. A changed original stays separate, unless a dropped field holds it: a rename must not end sharing.
 * It returns false if both sides of a value have changed.
 */
export function forkFields(instance: object, dropped: readonly string[], classes: Classes) {
  const old: Fields = { ...instance };
  // A large object tracks only the entries that a transaction has obtained.
  for (const part of objectsOf(old)) if (types.isMap(part) || types.isSet(part)) part.forEach(() => {});
  const droppedValues = dropped.map((field) => old[field]);
  const moved = objectsOf(droppedValues, instance);
  const isCollection = (part: object) => Array.isArray(part) || types.isMap(part) || types.isSet(part);
  const isShared = (part: object) => part === instance || (moved.has(part) && !isCollection(part));
  const copies = copyGraph(Object.values(old), classes, (part) => (isShared(part) ? part : undefined));
  replaceIn(old, copies);
  const pairs = [...copies].filter(([original, copy]) => original !== copy);
  // Each text covers one object, and has ids in place of the objects in it.
  const encoder = new LinkingEncoder(classes);
  const texts = new Map(pairs.flat().map((part) => [part, JSON.stringify(encoder.bodyOf(part))]));
  const hasChanged = (part: object) => texts.get(part) !== JSON.stringify(encoder.bodyOf(part));

  function merge(): boolean {
    // A change to an object is also one to all that hold it.
    const holders = new Map(pairs.map(([original]): [object, object[]] => [original, []]));
    for (const [original] of pairs) for (const child of objectsIn(original)) holders.get(child)?.push(original);
    const changed = new Set([...holders.keys()].filter(hasChanged));
    for (const part of changed) for (const holder of holders.get(part) ?? []) changed.add(holder);
    const hasConflict = pairs.some(([original, copy]) => changed.has(original) && hasChanged(copy));
    const mergeable = pairs.filter(([one, copy]) => !changed.has(one) || (moved.has(one) && !hasChanged(copy)));
    replaceAll(instance, new Map(mergeable.map(([one, copy]) => (hasChanged(copy) ? [one, copy] : [copy, one]))));
    return !hasConflict;
  }
  return { old, merge };
}

/** Replaces objects at every depth of the fields. */
function replaceAll(instance: object, replacements: ReadonlyMap<unknown, object>): void {
  for (const [field, value] of Object.entries(instance))
    if (replacements.has(value)) Reflect.set(instance, field, replacements.get(value));
  const reached = new Set<object>([Object.values(instance)]);
  for (const holder of reached) {
    const children = [...objectsIn(holder)];
    if (children.some((child) => replacements.has(child))) replaceIn(holder, replacements);
    for (const child of children) reached.add(replacements.get(child) ?? child);
  }
}
