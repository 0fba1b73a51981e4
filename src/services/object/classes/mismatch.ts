import type { ClassFields } from "../../../encoding/classes/class-fields.ts";
import { Misuse } from "../../../encoding/values/refusal.ts";
import { objectsOf } from "../state/detach.ts";
import type { State } from "../state/state.ts";
import { type ListedClass, type Listing, listedOf } from "./listed-classes.ts";

// Finds stored fields that the code of their class would misread. Each function describes the first one, with advice.

/** What these functions need of an object's class. */
type Known = Listing & { readonly fields: ClassFields };

/**
 * A stored field that hides a member of the instance's class.
 * @param own the fields that the constructor has produced. They hide a member on purpose.
 * @param prefix precedes the field's name.
 */
export function hidingFieldOf(
  instance: object,
  fields: ClassFields,
  own: readonly string[],
  prefix = "",
): string | undefined {
  const field = findHiding(instance, fields, own);
  if (field === undefined) return undefined;
  const member = fields.members.get(field) === "method" ? "method" : "getter or setter";
  const advice = `increase \`version\` and delete the field in migrate(), or give the ${member} another name`;
  return `the stored field ${prefix}${field} hides the ${member} of that name: ${advice}`;
}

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

/** No constructor runs for a stored instance of a listed class, so nothing gives it a new field. */
function mismatchOf(instance: object, loaded: Known): string | undefined {
  const listed = listedOf(instance, loaded);
  if (listed === undefined) return undefined;
  const { name, fields, required } = listed;
  const missing = findMissing(instance, listed, loaded);
  if (missing === undefined) return hidingFieldOf(instance, fields, required, `${name}.`);
  return (
    `a stored instance of ${name} lacks the field ${missing}, which its class initializes: increase \`version\`, and set ` +
    `the field of each instance in migrate(). ${ifOptional(name, missing)}`
  );
}

function whyUnloadable(instance: object, listed: ListedClass, loaded: Known): string | undefined {
  const { name, fields, required } = listed;
  const missing = findMissing(instance, listed, loaded);
  if (missing !== undefined)
    return `it lacks the field ${missing}, which its class initializes: give it a value, even undefined. ${ifOptional(name, missing)}`;
  const hiding = findHiding(instance, fields, required);
  return (
    hiding && `its field ${hiding} hides the ${fields.members.get(hiding)} of that name: give the field another name`
  );
}

function findMissing(instance: object, { required }: ListedClass, { fields }: Known): string | undefined {
  return required.find((field) => !Object.hasOwn(instance, field) && !fields.deleted.has(field));
}

/**
 * A class that takes any name, as a dictionary does, may hide its own method: a call of that throws, whereas a hidden accessor
 * gives a wrong value.
 */
function findHiding(instance: object, { members, isComplete }: ClassFields, own: readonly string[]) {
  return Object.keys(instance).find((field) => {
    // Every prototype has a `constructor`, which no caller means as a method.
    const kind = field === "constructor" ? undefined : members.get(field);
    return kind !== undefined && !own.includes(field) && (kind !== "method" || isComplete);
  });
}

function ifOptional(name: string, field: string): string {
  return `If it may be missing, write { class: ${name}, optional: [${JSON.stringify(field)}] } in \`static classes\``;
}
