import { objectsIn, objectsOf } from "../../state/detach.ts";
import { LinkingEncoder } from "../../state/exact-copy.ts";
import type { Fields } from "../../state/properties.ts";
import type { Fork } from "./fork.ts";
import { isCollection, isOpaque, itemsIn, partsOf, sizeOf, storedPartsOf } from "./parts.ts";

/** What a run of `migrate` has done to a field that was forked. */
export interface Outcome {
  readonly field: string;
  /** Whether any of its copied items has changed, on either side. */
  readonly copiedItems: "none" | "unchanged" | "changed";
  /** See {@link isEditedInPlace}. */
  readonly isEdited: boolean;
  /** Whether it was neither replaced nor edited, and has objects in which a probe could still find a write. */
  readonly mayBeRestored: boolean;
  /** Whether an object within its items has changed that a probe cannot watch. */
  readonly hasOpaqueEdit: boolean;
  /** Whether the instance has changed it, and the copy does not show that. */
  readonly isStale: boolean;
  /** Whether a collection that both sides hold has become empty. */
  readonly isEmptied: boolean;
}

/** What a run has done to the objects of a fork. */
export interface Changes {
  /** The originals and copies whose own contents differ. */
  readonly edited: ReadonlySet<object>;
  /** The copied originals that were edited, or hold such a one at any depth. */
  readonly changed: ReadonlySet<object>;
  /** The copied originals that hold each copied original. */
  readonly holders: ReadonlyMap<object, object[]>;
}

/** Compares both sides of a fork with their former contents. @param resized the fields that count as edited anyway. */
type Comparison = (resized: ReadonlySet<string>) => { outcomes: Outcome[]; changes: Changes };

/** Captures both sides of a fork. @returns a function to call once `migrate` has run. */
export function watchFork(fork: Fork, dropped: readonly string[]): Comparison {
  const { instance, names, originals, values, pairs, classes } = fork;
  const copies = new Set(pairs.values());
  const captured = names.map((field) => {
    const parts = dropped.includes(field) ? [] : storedPartsOf(originals[field], instance, classes);
    const items = [...partsOf(itemsIn([originals[field]], instance), instance)];
    const shared = [...partsOf([values[field]], instance)].slice(1).filter((part) => !copies.has(part));
    return { field, parts, items, sizes: shared.flatMap(sizesIn) };
  });
  // Each text covers one object, and has ids in place of the objects in it.
  const encoder = new LinkingEncoder(classes);
  const textOf = (part: object) => JSON.stringify(encoder.bodyOf(part));
  const watched = [...new Set([...pairs.keys(), ...copies, ...captured.flatMap(({ parts }) => parts)])];
  const texts = watched.map(textOf);

  return (resized) => {
    const edited = new Set(watched.filter((part, at) => texts[at] !== textOf(part)));
    const changes = changesOf(fork, edited);
    const outcomes = captured.map(({ field, parts, items, sizes }): Outcome => {
      const before = originals[field];
      const after = (instance as Fields)[field];
      const copied = items.filter((item) => pairs.has(item));
      const hasEditedItem = copied.some((item) => edited.has(item) || edited.has(pairs.get(item) as object));
      const isEdited = resized.has(field) || isEditedInPlace(fork, field, parts, edited);
      const isWatchable = (part: object) => !isOpaque(part, classes) && !(part === before && isCollection(part));
      return {
        field,
        copiedItems: copied.length === 0 ? "none" : hasEditedItem || resized.has(field) ? "changed" : "unchanged",
        isEdited,
        mayBeRestored: after === before && !isEdited && parts.some(isWatchable),
        hasOpaqueEdit: items.some((item) => edited.has(item) && isOpaque(item, classes)),
        isStale:
          !Object.is(after, values[field]) && (!Object.is(after, before) || changes.changed.has(before as object)),
        isEmptied: sizes.some((size) => size() === 0),
      };
    });
    return { outcomes, changes };
  };
}

/**
 * Whether one of the former `parts` of a field is among the `edited` objects, or its copy is. A collection that is
 * still the field's value does not count, nor does a copy that has replaced its original in the field.
 */
export function isEditedInPlace(
  { instance, pairs }: Fork,
  field: string,
  parts: object[],
  edited: ReadonlySet<object>,
) {
  const value = (instance as Fields)[field];
  if (parts.some((part) => edited.has(part) && !(part === value && isCollection(part)))) return true;
  const withEditedCopy = parts.filter((part) => edited.has(pairs.get(part) as object));
  if (withEditedCopy.length === 0) return false;
  const held = objectsOf([value], instance);
  return withEditedCopy.some((part) => held.has(part) || !held.has(pairs.get(part) as object));
}

function changesOf({ pairs }: Fork, edited: ReadonlySet<object>): Changes {
  const holders = new Map([...pairs.keys()].map((original): [object, object[]] => [original, []]));
  for (const original of pairs.keys()) for (const child of objectsIn(original)) holders.get(child)?.push(original);
  const changed = new Set([...pairs.keys()].filter((original) => edited.has(original)));
  for (const part of changed) for (const holder of holders.get(part) ?? []) changed.add(holder);
  return { edited, changed, holders };
}

/** Measures the non-empty collections that an object is or has as properties. A property may get another one later. */
function sizesIn(holder: object): (() => number)[] {
  const keys = isCollection(holder) || ArrayBuffer.isView(holder) ? [] : Object.keys(holder);
  const sizes = [() => sizeOf(holder), ...keys.map((key) => () => sizeOf((holder as Fields)[key]))];
  return sizes.filter((size) => size() > 0);
}
