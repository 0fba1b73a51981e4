import { types } from "node:util";
import { isObject } from "../../../../base/is-object.ts";
import { replaceIn } from "../../state/detach.ts";
import { copyGraph } from "../../state/exact-copy.ts";
import type { Fields } from "../../state/properties.ts";
import type { Classes } from "../../values/classes.ts";
import { childrenOf, isCollection, itemsIn, partsOf, track } from "./parts.ts";

/** The fields in which more objects keep their identity. */
interface Sharing {
  /** All their objects do, except collections. */
  readonly whole: readonly string[];
  /** The items of their collections do. */
  readonly items: readonly string[];
}

/** The fields' `originals`, their `values` in `old`, and in `pairs` the copy of each object that has one. */
export type Fork = ReturnType<typeof forkFields>;

/**
 * Within a transaction: copies some fields for `migrate`, so that changing the instance does not change `old`. An
 * object whose identity matters is not copied, unless it is a collection, so `this.items.indexOf(old.selected)` works.
 */
export function forkFields(instance: object, names: string[], dropped: string[], sharing: Sharing, classes: Classes) {
  const originals: Fields = { ...instance };
  const valuesOf = (fields: readonly string[]) => fields.map((field) => originals[field]);
  const hasObjects = valuesOf(names).some(isObject);
  track(partsOf(valuesOf(names), instance));
  const moved = partsOf(hasObjects ? valuesOf(dropped) : [], instance);
  const aliased = new Set(hasObjects ? aliasedIn(originals, instance) : []);
  const sharedItems = new Set(itemsIn(valuesOf(sharing.items), instance));
  const identified = partsOf([valuesOf(hasObjects ? sharing.whole : []), aliased, sharedItems], instance);
  const isShared = (part: object) =>
    part === instance || sharedItems.has(part) || ((moved.has(part) || identified.has(part)) && !isCollection(part));
  const copies = copyGraph(valuesOf(names), classes, (part) => (isShared(part) ? part : undefined));
  const values = { ...originals };
  replaceIn(values, copies);
  const pairs = new Map([...copies].filter(([original, copy]) => original !== copy));
  return { instance, names, originals, values, pairs, moved, aliased, classes };
}

/** The objects that are held in several places, or are keys of a `Map` or a `Set`. */
function aliasedIn(fields: object, instance: object): object[] {
  const holders = [...partsOf(fields, instance)];
  const keys = holders.flatMap((holder) => (types.isMap(holder) || types.isSet(holder) ? [...holder.keys()] : []));
  const seen = new Set<unknown>(keys);
  const aliased: object[] = [];
  for (const child of holders.flatMap(childrenOf)) {
    if (seen.has(child)) aliased.push(child);
    else seen.add(child);
  }
  return aliased;
}
