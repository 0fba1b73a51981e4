import { types } from "node:util";
import { isObject } from "../../../../base/is-object.ts";
import type { Classes } from "../../../../encoding/values/classes.ts";
import { countReferences } from "../../plain/count-references.ts";
import type { State } from "../../state/state.ts";
import type { Optional } from "./changes.ts";
import { isOpaque, type Location, type Refuse } from "./locations.ts";

/** The replacement of a location's value. */
export interface Write {
  readonly location: Location;
  readonly current: Optional;
  readonly after: Optional;
  readonly conflict: Refuse;
}

/**
 * Checks that the writes which have taken an entry back have restored the order and the sharing. The entry cannot tell,
 * since they depend on later calls too.
 * @throws RaftError `ERR_PATCH_CONFLICT`
 */
export function checkTakenBack(writes: readonly Write[], state: State, classes: Classes): void {
  checkOrder(writes);
  checkSharing(writes, state, classes);
}

/** A collection can only append. That is accepted for a single entry, and is exact if there are no others. */
function checkOrder(writes: readonly Write[]): void {
  const returned = new Map<object, Set<unknown>>();
  const additions = writes.filter(({ current }) => current.length === 0);
  for (const { location } of additions)
    returned.set(location.holder, (returned.get(location.holder) ?? new Set()).add(location.key));
  for (const { location, conflict } of additions) {
    const { holder } = location;
    const count = returned.get(holder)?.size ?? 0;
    if ((types.isMap(holder) || types.isSet(holder)) && count > 1 && count < holder.size)
      throw conflict("is one of several that would return behind other entries, and may lose their place");
  }
}

/** A copy must not take the place of an object that the state still holds elsewhere. */
function checkSharing(writes: readonly Write[], state: State, classes: Classes): void {
  const objectsOf = (value: unknown) => countReferences(value, (part) => isOpaque(part, classes));
  const mayBeShared = (part: object) => state.mayBeShared(part) && !classes.codecOf(part, true)?.isInterned(part);
  let held: ReadonlyMap<object, number> | undefined;
  for (const { current, after, conflict } of writes) {
    if (!isObject(current[0]) || !isObject(after[0])) continue;
    const replaced = objectsOf(after[0]).size > 1 ? [...objectsOf(current[0]).keys()] : [current[0]];
    for (const part of replaced.filter(mayBeShared)) {
      held ??= objectsOf(state.instance);
      if (held.has(part)) throw conflict("shares a value with another place, from which a copy would separate it");
    }
  }
}
