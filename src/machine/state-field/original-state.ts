import { types } from "node:util";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { isObject } from "../../base/is-object.ts";
import { runToEnd } from "../../base/run-to-end.ts";
import type { Classes } from "../../encoding/values/classes.ts";
import { PAUSE, prepareText } from "../../encoding/values/exact-copy.ts";
import { pathTo } from "../../encoding/values/refusal.ts";

/*
 * An instance gets a copy of the `state` that its constructor has made. A closure may have kept the original, and what it
 * changes there is in no snapshot. The log can still repeat those changes, so the snapshot that would replace it fails.
 */

/** The comparison pauses after this many values. */
const STEP_VALUES = 16_384;

/** Remembers what the objects of the constructor's state hold. */
export class OriginalWatch {
  readonly #original: unknown;
  readonly #classes: Classes;
  readonly #parts: ReadonlyMap<object, readonly unknown[]>;

  constructor(original: unknown, classes: Classes) {
    this.#original = original;
    this.#classes = classes;
    this.#parts = partsOf(original, classes);
  }

  /** Finds the objects that have changed, with pauses. */
  *findChanged(): Generator<Uint8Array, Set<object>> {
    const changed = new Set<object>();
    let values = 0;
    for (const [part, before] of this.#parts) {
      const now = contentsOf(part, this.#classes);
      if (now.length !== before.length || now.some((value, at) => !Object.is(value, before[at]))) changed.add(part);
      values += 1 + now.length;
      if (values < STEP_VALUES) continue;
      values = 0;
      yield PAUSE;
    }
    return changed;
  }

  /** @param lost the changed objects that have not become a part of the state. @throws Error if there is one. */
  refuse([lost]: Iterable<object>): void {
    if (lost === undefined) return;
    throw new Error(
      `state${pathTo(lost, this.#original)} has changed in the object that the constructor made, but this.state is a copy of ` +
        "that, so a snapshot would lose the change. A helper or a variable has kept the original: pass this.state at each " +
        "call, as in `get ledger() { return ledgerOf(this.state); }`. If it is a shared constant, give the state a copy of " +
        "its own. The log is kept; start the fixed code once with checkReplay: false to replay it",
    );
  }
}

/** The objects that a value leads to, with their contents. */
function partsOf(root: unknown, classes: Classes): Map<object, readonly unknown[]> {
  const parts = new Map<object, readonly unknown[]>();
  const add = (value: unknown) => {
    if (isObject(value)) parts.getOrInsertComputed(value, () => contentsOf(value, classes));
  };
  add(root);
  // The loop also visits the objects that it adds.
  for (const contents of parts.values()) contents.forEach(add);
  return parts;
}

/** The keys and values that an object holds itself. */
function contentsOf(part: object, classes: Classes): readonly unknown[] {
  if (classes.codecOf(part, false) !== undefined) {
    // Its fields may be caches. Only a codec that gives one text twice can show a change.
    const textOf = () => Buffer.concat([...runToEnd(prepareText(part, classes))]).toString();
    const [text, again] = [unlessThrown(textOf), unlessThrown(textOf)];
    return text === again ? [text] : [];
  }
  if (Array.isArray(part)) return part.slice();
  if (types.isMap(part)) return [...part.keys(), ...part.values()];
  if (types.isSet(part)) return [...part];
  if (types.isDate(part)) return [part.getTime()];
  if (ArrayBuffer.isView(part)) return [Buffer.from(part.buffer, part.byteOffset, part.byteLength).toString("latin1")];
  return [...Object.keys(part), ...Object.values(part)];
}
