import { isEditedInPlace } from "./compare.ts";
import type { Fork } from "./fork.ts";
import { interceptUses } from "./intercept.ts";
import { childrenOf, isCollection, isOpaque, itemsIn, partsOf, sizeOf, storedPartsOf } from "./parts.ts";

/** A longer list of primitives is frozen instead of watched, since an accessor takes about 900 bytes. */
const MAX_WATCHED_LENGTH = 64;

/** The writes that a probe has seen, including those that restore the former value. */
export interface Findings {
  /** The watched fields that were changed in place. */
  readonly edited: readonly string[];
  /** The fields in which a copied item was written to, on either side. */
  readonly withWrittenItems: readonly string[];
  /** Whether a collection within an item was written to after it was read through the other side. */
  readonly mayLoop: boolean;
}

/**
 * Records the uses of the copied items of the `candidates`, and of the records of the `watched` fields, on either side.
 * The transaction must be undone afterwards.
 * @param refusesNewKeys whether the records within items refuse new properties, and their long lists all writes.
 * @returns a function to call before the transaction is undone.
 */
export function probe(
  fork: Fork,
  candidates: readonly string[],
  watched: readonly string[],
  refusesNewKeys: boolean,
): () => Findings {
  const { instance, originals, pairs, classes } = fork;
  const itemsOf = (field: string) =>
    [...partsOf(itemsIn([originals[field]], instance), instance)].filter((item) => pairs.has(item));
  const otherPartsOf = (field: string) =>
    storedPartsOf(originals[field], instance, classes).filter((part) => !isCollection(part));
  const items = candidates.map((field) => ({ field, parts: itemsOf(field) }));
  const others = watched.map((field) => ({ field, parts: otherPartsOf(field) }));
  const bothSides = (parts: object[]) => parts.flatMap((part) => [part, pairs.get(part) ?? part]);

  const twins = new Map<object, object>();
  for (const [original, copy] of pairs) {
    twins.set(original, copy);
    twins.set(copy, original);
  }
  const written = new Set<object>();
  /** The size of each collection when its twin was first read. Not every removal from an array is intercepted. */
  const sizes = new Map<object, number>();
  let mayLoop = false;
  function onRead(part: object): void {
    const twin = twins.get(part);
    if (twin === undefined || sizes.has(twin) || !isCollection(twin)) return;
    sizes.set(twin, sizeOf(twin));
  }
  function onWrite(part: object): void {
    written.add(part);
    mayLoop ||= sizes.has(part);
  }

  const withinItems = new Set(items.flatMap(({ parts }) => bothSides(parts)));
  // A sealed item can only refuse writes.
  for (const part of withinItems) if (!Object.isExtensible(part) && !ArrayBuffer.isView(part)) Object.freeze(part);
  if (refusesNewKeys) for (const part of withinItems) if (isLongList(part)) Object.freeze(part);
  const all = new Set([...items, ...others].flatMap(({ parts }) => bothSides(parts)));
  const watchable = [...all].filter((part) => !isOpaque(part, classes));
  const release = interceptUses(watchable, onRead, onWrite);
  if (refusesNewKeys)
    for (const part of watchable) if (withinItems.has(part) && !isCollection(part)) Object.preventExtensions(part);

  return () => {
    for (const part of release()) written.add(part);
    const edited = others.filter(({ field, parts }) => isEditedInPlace(fork, field, parts, written));
    const withWrittenItems = items.filter(({ parts }) => bothSides(parts).some((part) => written.has(part)));
    return {
      edited: edited.map(({ field }) => field),
      withWrittenItems: withWrittenItems.map(({ field }) => field),
      mayLoop: mayLoop || [...sizes].some(([part, size]) => sizeOf(part) !== size),
    };
  };
}

function isLongList(part: object): boolean {
  return Array.isArray(part) && part.length > MAX_WATCHED_LENGTH && childrenOf(part).length === 0;
}
