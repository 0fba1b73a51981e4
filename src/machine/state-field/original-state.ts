import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import type { Classes } from "../../encoding/values/classes.ts";
import { pathTo } from "../../encoding/values/refusal.ts";

/*
 * An instance gets a copy of the `state` that its constructor has made. A closure may have kept the original, and what it
 * changes there is in no snapshot. The log can still repeat those changes, so the snapshot that would replace it fails.
 */

/**
 * Remembers what the objects of the constructor's state hold.
 * @returns a function that throws if one has changed, unless it has become a part of the given state.
 */
export function watchOriginal(original: unknown, classes: Classes): (state: unknown) => void {
  const parts = partsOf(original, classes);
  return (state) => {
    let stored: ReadonlyMap<object, unknown> | undefined;
    for (const [part, before] of parts) {
      const now = contentsOf(part);
      if (now.length === before.length && now.every((value, at) => Object.is(value, before[at]))) continue;
      stored ??= partsOf(state, classes);
      if (stored.has(part)) continue;
      throw new Error(
        `state${pathTo(part, original)} has changed in the object that the constructor made, but this.state is a copy of ` +
          "that, so a snapshot would lose the change. A helper or a variable has kept the original: pass this.state at each " +
          "call, as in `get ledger() { return ledgerOf(this.state); }`. The log is kept; start the fixed code once with " +
          "checkReplay: false to replay it",
      );
    }
  };
}

/** The objects that a value leads to, with their contents. An instance with a codec may have caches, and is left out. */
function partsOf(root: unknown, classes: Classes): Map<object, readonly unknown[]> {
  const parts = new Map<object, readonly unknown[]>();
  const add = (value: unknown) => {
    if (isObject(value) && classes.codecOf(value, false) === undefined) parts.getOrInsertComputed(value, contentsOf);
  };
  add(root);
  // The loop also visits the objects that it adds.
  for (const contents of parts.values()) contents.forEach(add);
  return parts;
}

/** The keys and values that an object holds itself. */
function contentsOf(part: object): readonly unknown[] {
  if (Array.isArray(part)) return part.slice();
  if (types.isMap(part)) return [...part.keys(), ...part.values()];
  if (types.isSet(part)) return [...part];
  if (types.isDate(part)) return [part.getTime()];
  if (ArrayBuffer.isView(part)) return [Buffer.from(part.buffer, part.byteOffset, part.byteLength).toString("latin1")];
  return [...Object.keys(part), ...Object.values(part)];
}
