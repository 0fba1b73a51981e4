import { RaftError } from "../../../base/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import type { ObjectClass } from "../../classes/class-definition.ts";
import { whyMissing } from "../../classes/class-fields.ts";
import { quote } from "../../common/limits.ts";
import { exactText } from "../../values/canonical.ts";
import type { Classes } from "../../values/classes.ts";
import { serialize } from "../../values/copy.ts";
import { Misuse } from "../../values/refusal.ts";
import { type Edit, invalidChange, type Optional } from "./changes.ts";
import { type Location, locationIn, type Refuse } from "./locations.ts";

/**
 * The body of `patch`, which runs like a method, and is undone if it throws. It compares all paths before it writes any,
 * since the history has a change for each field that shares a value.
 * @param title the object's name in errors.
 * @throws RaftError `ERR_PATCH_CONFLICT`, `ERR_INVALID_OPTION`
 */
export function applyEdits(instance: object, edits: readonly Edit[], loaded: ObjectClass, title: string): void {
  const writes: (readonly [Location, Optional])[] = [];
  for (const [at, [path, before, after]] of edits.entries()) {
    const refuse: Refuse = (problem) => invalidChange(at, problem);
    const conflict = (problem: string) => {
      const subject = `${path.length > 1 ? "the path in " : ""}the field ${quote(path[0])} of ${title}`;
      const advice = "Nothing was changed; read the fields again";
      return new RaftError("ERR_PATCH_CONFLICT", `patch: changes[${at}]: ${subject} ${problem}. ${advice}`);
    };
    const location = locate(instance, path, loaded, refuse);
    if (location === undefined) throw conflict("leads through a value that is absent or a primitive");
    const current = location.read();
    if (current.length === 0) {
      if (before[0] !== undefined) throw conflict("is absent, but the change has a `before`");
    } else if (before.length === 0) throw conflict("is present, but the change has no `before`");
    else if (!areEqual(current, before, loaded.classes, refuse)) throw conflict("has another value than `before`");
    // An equal copy would no longer be shared with other fields.
    if (!areEqual(current, after, loaded.classes, refuse)) writes.push([location, after]);
  }
  for (const [location, after] of writes) location.write(after);
}

/** Undefined if the path ends before its last key. */
function locate(instance: object, [field, ...keys]: Edit[0], { classes, fields }: ObjectClass, refuse: Refuse) {
  let location = locationIn(instance, field, classes, refuse);
  // Another release may use a field that this one lacks, so only a near miss of a known one is refused.
  const typo = Object.hasOwn(instance, field) ? undefined : whyMissing({ ...fields, isComplete: false }, field);
  if (typo !== undefined) throw refuse(typo);
  for (const key of keys) location = locationIn(location?.read()[0], key, classes, refuse);
  return location;
}

/** Compares as the history does. */
function areEqual(stored: Optional, given: Optional, classes: Classes, refuse: Refuse): boolean {
  if (!isObject(stored[0]) || !isObject(given[0]))
    return stored.length === given.length && Object.is(stored[0], given[0]);
  try {
    const [one, other] = [serialize(stored[0], "", classes), serialize(given[0], "", classes)];
    return one === other || exactText(one) === exactText(other);
  } catch (error) {
    if (!(error instanceof Misuse)) throw error;
    throw refuse("the stored value cannot be copied, as when it refers to the object itself; patch a path within it");
  }
}
