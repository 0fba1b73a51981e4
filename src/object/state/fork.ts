import { types } from "node:util";
import type { Classes } from "../values/classes.ts";
import { objectsIn, objectsOf, replaceIn } from "./detach.ts";
import { copyGraph, LinkingEncoder } from "./exact-copy.ts";
import type { Fields } from "./properties.ts";

const CONFLICT = "it changes a value through both `this` and `old`, where it is a copy: change only `this`";
const REJOINED =
  "migrate() stores an item of `old` that it changes through `this`, and both stay one object: take it from `this`, or copy it";

/**
 * Within a transaction: copies the fields for `migrate`, so that changing the instance does not change `old`. An object
 * whose identity matters is not copied, unless it is a collection, so `this.items.indexOf(old.selected)` finds its item.
 *
 * `merge` then makes each value and its copy one object again, which preserves shared references, and changes that were
 * made through `old`. A changed original stays separate from its copy, unless a dropped field holds it, or the copy is an
 * item that was taken out of its collection. `merge` throws if both sides of a value have changed.
 */
export function forkFields(instance: object, dropped: string[], searched: string[], classes: Classes) {
  const old: Fields = { ...instance };
  // A large object tracks only the entries that a transaction has obtained.
  for (const part of objectsOf(old)) if (types.isMap(part) || types.isSet(part)) part.forEach(() => {});
  const droppedValues = dropped.map((field) => old[field]);
  const moved = objectsOf(droppedValues, instance);
  const identified = objectsOf(
    [droppedValues, searched.map((field) => old[field]), aliasedIn(old, instance)],
    instance,
  );
  const isShared = (part: object) => part === instance || (identified.has(part) && !isCollection(part));
  const copies = copyGraph(Object.values(old), classes, (part) => (isShared(part) ? part : undefined));
  replaceIn(old, copies);
  const pairs = [...copies].filter(([original, copy]) => original !== copy);
  // Each text covers one object, and has ids in place of the objects in it.
  const encoder = new LinkingEncoder(classes);
  const texts = new Map(pairs.flat().map((part) => [part, JSON.stringify(encoder.bodyOf(part))]));
  const hasChanged = (part: object) => texts.get(part) !== JSON.stringify(encoder.bodyOf(part));

  function merge(warn: (problem: string) => void): void {
    // A change to an object is also one to all that hold it.
    const holders = new Map(pairs.map(([original]): [object, object[]] => [original, []]));
    for (const [original] of pairs) for (const child of objectsIn(original)) holders.get(child)?.push(original);
    const changed = new Set([...holders.keys()].filter(hasChanged));
    for (const part of changed) for (const holder of holders.get(part) ?? []) changed.add(holder);
    if (pairs.some(([original, copy]) => changed.has(original) && hasChanged(copy))) throw new Error(CONFLICT);
    const items = pairs.filter(
      ([one]) => changed.has(one) && !isCollection(one) && holders.get(one)?.some(isCollection),
    );
    const rejoined = new Map(items.map(([original, copy]) => [copy, original]));
    if (items.length > 0 && replaceAll(instance, rejoined, new Set(pairs.map(([, copy]) => copy)))) warn(REJOINED);
    const mergeable = pairs.filter(([one, copy]) => !changed.has(one) || (moved.has(one) && !hasChanged(copy)));
    replaceAll(instance, new Map(mergeable.map(([one, copy]) => (hasChanged(copy) ? [one, copy] : [copy, one]))));
  }
  return { old, merge };
}

function isCollection(part: object): boolean {
  return Array.isArray(part) || types.isMap(part) || types.isSet(part);
}

/** The objects that are held in several places, or are keys of a `Map` or a `Set`. */
function aliasedIn(fields: object, instance: object): unknown[] {
  const holders = [...objectsOf(fields, instance)];
  const keys = holders.flatMap((holder) => (types.isMap(holder) || types.isSet(holder) ? [...holder.keys()] : []));
  const seen = new Set<unknown>(keys);
  return holders.flatMap((holder) => [...objectsIn(holder)]).filter((child) => seen.has(child) || !seen.add(child));
}

/** Replaces objects at every depth of the fields, except within the `skipped` ones. @returns whether it found any. */
function replaceAll(instance: object, replacements: ReadonlyMap<unknown, object>, skipped?: Set<object>): boolean {
  const reached = new Set<object>([Object.values(instance)]);
  for (const [field, value] of Object.entries(instance))
    if (replacements.has(value)) Reflect.set(instance, field, replacements.get(value));
  let hasFound = false;
  for (const holder of reached) {
    const children = skipped?.has(holder) ? [] : [...objectsIn(holder)];
    if (children.some((child) => replacements.has(child))) hasFound = replaceIn(holder, replacements) || hasFound;
    for (const child of children) reached.add(replacements.get(child) ?? child);
  }
  return hasFound;
}
