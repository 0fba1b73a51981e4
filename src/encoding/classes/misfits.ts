import type { ClassFields } from "./class-fields.ts";
import { type ListedClass, type Listing, listedOf } from "./listed-classes.ts";

// Finds the fields of a stored instance that the code of its class would misread. Each function describes the first one, with advice.

/** The listed classes of an object or a machine, and the fields of its own class. */
export type Known = Listing & { readonly fields: ClassFields };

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

/** No constructor runs for a stored instance of a listed class, so nothing gives it a new field. */
export function mismatchOf(instance: object, loaded: Known): string | undefined {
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

/** Why {@link mismatchOf} would refuse an instance that is about to be stored. */
export function whyUnloadable(instance: object, listed: ListedClass, loaded: Known): string | undefined {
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
