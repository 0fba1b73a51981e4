import { types } from "node:util";
import { whyMissing } from "../../../../encoding/classes/class-fields.ts";
import type { Classes } from "../../../../encoding/values/classes.ts";
import { serialize } from "../../../../encoding/values/copy.ts";
import { Misuse } from "../../../../encoding/values/refusal.ts";
import type { ObjectClass } from "../../classes/class-definition.ts";
import type { State } from "../../state/state.ts";
import { exactText } from "../../values/canonical.ts";
import { checkDisjoint, conflictOf, type Edit, invalidChange, type Optional } from "./changes.ts";
import { type Location, locationIn, type Refuse } from "./locations.ts";
import { checkTakenBack, type Write } from "./take-back.ts";

/**
 * The body of `patch`, which runs like a method, and is undone if it throws. It compares all paths before it writes any,
 * since the history has a change for each field that shares a value. Afterwards it checks that each path has its `after`.
 * @param title the object's name in errors.
 * @throws RaftError `ERR_PATCH_CONFLICT`, `ERR_INVALID_OPTION`
 */
export function applyEdits(state: State, edits: readonly Edit[], loaded: ObjectClass, title: string): void {
  const { classes } = loaded;
  const planned = edits.map(([path, before, given, version], at) => {
    const refuse: Refuse = (problem) => invalidChange(at, problem);
    const conflict = (problem: string) => conflictOf(at, path, title, problem, "read the fields again");
    if (version !== undefined && version !== state.version) {
      const since = version < (state.version ?? 0) ? "has been migrated" : "an older release has lowered the object";
      const problem = `was recorded in version ${version}, and ${since} to version ${state.version} since`;
      throw conflictOf(at, path, title, problem, "call a method");
    }
    const find = () => locate(state.instance, path, loaded, refuse);
    const { location, keys } = find();
    if (location === undefined) throw conflict("leads through a value that is absent or a primitive");
    const current = location.read();
    const textOf = (value: Optional) => copyText(value, classes, refuse);
    const stored = textOf(current);
    if (current.length === 0) {
      if (version === undefined ? before[0] !== undefined : before.length > 0)
        throw conflict("is absent, but the change has a `before`");
    } else if (before.length === 0) throw conflict("is present, but the change has no `before`");
    else if (!areEqual(stored, textOf(before))) throw conflict("has another value than `before`");
    const after: Optional = types.isSet(location.holder) && given[0] === undefined ? [] : given;
    const wanted = textOf(after);
    const verify = () => {
      const found = find().location?.read();
      if (found === undefined || textOf(found) !== wanted)
        throw refuse("another change reaches the same value by another path; combine them, or make two patches");
    };
    // An equal copy would no longer be shared with other fields.
    return { location, keys, current, after, conflict, verify, version, isNeeded: stored !== wanted };
  });
  checkDisjoint(planned.map(({ keys }) => keys));
  const writes = planned.filter(({ isNeeded }) => isNeeded).sort((one, other) => rankOf(one) - rankOf(other));
  for (const { location, after } of writes) location.write(after);
  for (const { verify } of planned) verify();
  const takenBack = writes.filter(({ version }) => version !== undefined);
  checkTakenBack(takenBack, state, classes);
}

/** Elements are appended to an array last, by their indexes. All other writes keep their order. */
function rankOf({ location: { holder, key }, current }: Write): number {
  return Array.isArray(holder) && current.length === 0 ? Number(key) : -1;
}

/** `location` is undefined if the path ends before its last key. `keys` is the path, in the spelling of {@link Location}. */
function locate(instance: object, [field, ...rest]: Edit[0], { classes, fields }: ObjectClass, refuse: Refuse) {
  let location: Location | undefined = locationIn(instance, field, classes, refuse);
  // Another release may use a field that this one lacks, so only a near miss of a known one is refused.
  const typo = Object.hasOwn(instance, field) ? undefined : whyMissing({ ...fields, isComplete: false }, field);
  if (typo !== undefined) throw refuse(typo);
  const keys: unknown[] = [field];
  for (const key of rest) {
    location = locationIn(location?.read()[0], key, classes, refuse);
    keys.push(location?.key);
  }
  return { location, keys };
}

/** A text of values/copy.ts, which also tells order and sharing. It is empty for an absent value. */
function copyText(value: Optional, classes: Classes, refuse: Refuse): string {
  try {
    return value.length === 0 ? "" : serialize(value[0], "", classes);
  } catch (error) {
    if (!(error instanceof Misuse)) throw error;
    throw refuse("the stored value cannot be copied, as when it refers to the object itself; patch a path within it");
  }
}

/** Compares as the history does. */
function areEqual(one: string, other: string): boolean {
  return one === other || exactText(one) === exactText(other);
}
