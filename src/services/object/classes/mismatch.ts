import type { ClassFields } from "../../../encoding/classes/class-fields.ts";
import { objectsOf } from "../state/detach.ts";
import type { ObjectClass } from "./class-definition.ts";

// Finds stored fields that the code of their class would misread. Each function describes the first one, with advice.

/**
 * A stored field that hides a member of the instance's class. A class that takes any name, as a dictionary does, may hide
 * its own method: a call of that throws, whereas a hidden accessor gives a wrong value.
 * @param own the fields that the constructor has produced. They hide a member on purpose.
 * @param prefix precedes the field's name.
 */
export function hidingFieldOf(
  instance: object,
  { members, isComplete }: ClassFields,
  own: readonly string[],
  prefix = "",
): string | undefined {
  for (const field of Object.keys(instance)) {
    // Every prototype has a `constructor`, which no caller means as a method.
    const kind = field === "constructor" ? undefined : members.get(field);
    if (kind === undefined || own.includes(field) || (kind === "method" && !isComplete)) continue;
    const member = kind === "method" ? "method" : "getter or setter";
    const advice = `increase \`version\` and delete the field in migrate(), or give the ${member} another name`;
    return `the stored field ${prefix}${field} hides the ${member} of that name: ${advice}`;
  }
  return undefined;
}

/** Runs `decode`, and inspects the instances of listed classes that it makes. */
export function mismatchWhileDecoding(loaded: ObjectClass, decode: () => void): string | undefined {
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
export function mismatchWithin(instance: object, loaded: ObjectClass): string | undefined {
  for (const part of objectsOf(Object.values(instance), instance)) {
    const found = mismatchOf(part, loaded);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** No constructor runs for a stored instance of a listed class, so nothing gives it a new field. */
function mismatchOf(instance: object, loaded: ObjectClass): string | undefined {
  const listed = loaded.listed.get(Object.getPrototypeOf(instance));
  if (listed === undefined) return undefined;
  const { name, fields, required } = listed;
  const missing = required.find((field) => !Object.hasOwn(instance, field) && !loaded.fields.deleted.has(field));
  if (missing === undefined) return hidingFieldOf(instance, fields, required, `${name}.`);
  const entry = `{ class: ${name}, optional: [${JSON.stringify(missing)}] }`;
  return (
    `a stored instance of ${name} lacks the field ${missing}, which its class initializes: increase \`version\`, and set ` +
    `the field of each instance in migrate(). If it may be missing, write ${entry} in \`static classes\``
  );
}
