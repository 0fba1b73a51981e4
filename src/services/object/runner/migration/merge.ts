import { objectsIn, objectsOf, replaceIn } from "../../state/detach.ts";
import type { Changes } from "./compare.ts";
import type { Fork } from "./fork.ts";
import { isCollection, track } from "./parts.ts";

/** Whether both sides of a value have changed, so that they cannot be merged. */
export function hasConflict({ pairs }: Fork, { edited, changed }: Changes): boolean {
  return [...changed].some((original) => edited.has(pairs.get(original) as object));
}

/**
 * Makes each value and its copy one object again, which preserves shared references, and changes that were made to the
 * copy. A changed original stays separate from its copy, unless a dropped field holds it, or the copy is an item that
 * was taken out of its collection.
 */
export function merge({ instance, pairs, moved, aliased }: Fork, { edited, changed, holders }: Changes): void {
  // A field that was not forked may hold a value that is replaced.
  if ([...aliased].some((part) => edited.has(pairs.get(part) as object)))
    track(objectsOf(Object.values(instance), instance));
  const items = [...pairs].filter(
    ([one]) => changed.has(one) && !isCollection(one) && holders.get(one)?.some(isCollection),
  );
  replaceAll(instance, new Map(items.map(([original, copy]) => [copy, original])), new Set(pairs.values()));
  const mergeable = [...pairs].filter(([one]) => !changed.has(one) || moved.has(one));
  replaceAll(instance, new Map(mergeable.map(([one, copy]) => (edited.has(copy) ? [one, copy] : [copy, one]))));
}

/** Replaces objects at every depth of the fields, except within the `skipped` ones. */
function replaceAll(instance: object, replacements: ReadonlyMap<unknown, object>, skipped?: Set<object>): void {
  if (replacements.size === 0) return;
  const reached = new Set<object>([Object.values(instance)]);
  for (const [field, value] of Object.entries(instance))
    if (replacements.has(value)) Reflect.set(instance, field, replacements.get(value));
  for (const holder of reached) {
    const children = skipped?.has(holder) ? [] : [...objectsIn(holder)];
    if (children.some((child) => replacements.has(child))) replaceIn(holder, replacements);
    for (const child of children) reached.add(replacements.get(child) ?? child);
  }
}
