import { type Known, mismatchOf, whyUnloadable } from "../../../encoding/classes/misfits.ts";
import { Misuse } from "../../../encoding/values/refusal.ts";
import { objectsOf } from "../state/detach.ts";
import type { State } from "../state/state.ts";

// Applies the rules of encoding/classes/misfits.ts to the instances that an object holds.

/** Runs `decode`, and inspects the instances of listed classes that it makes. */
export function mismatchWhileDecoding(loaded: Known, decode: () => void): string | undefined {
  let found: string | undefined;
  loaded.classes.onDecoded = (instance) => {
    found ??= mismatchOf(instance, loaded);
  };
  try {
    decode();
  } finally {
    loaded.classes.onDecoded = undefined;
  }
  return found;
}

/** Within a transaction: inspects all instances of listed classes that an object holds. */
export function mismatchWithin(instance: object, loaded: Known): string | undefined {
  for (const part of objectsOf(Object.values(instance), instance)) {
    const found = mismatchOf(part, loaded);
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * A transaction that may change the state, but cannot store an instance that the next load would refuse.
 * @throws TypeError if it would, and as `State.transact` does.
 */
export function transactLoadable<Result>(state: State, loaded: Known, work: () => Result): Result {
  const { classes, listed } = loaded;
  if (listed.size === 0) return state.transact(work, false);
  const check = (instance: object, name: string) => {
    const ofClass = listed.get(name);
    const problem = ofClass && whyUnloadable(instance, ofClass, loaded);
    if (problem === undefined) return;
    // Undoing the transaction may encode that instance again.
    classes.onEncoded = undefined;
    throw new Misuse(`an instance of ${name} cannot be stored, since ${problem}`);
  };
  try {
    return state.transact(() => {
      const result = work();
      // Only what is encoded from here on is stored.
      classes.onEncoded = check;
      return result;
    }, false);
  } finally {
    classes.onEncoded = undefined;
  }
}
