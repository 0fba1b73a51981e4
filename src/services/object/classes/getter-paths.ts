import { isObject } from "../../../base/is-object.ts";
import { type Listing, listedOf } from "../../../encoding/classes/listed-classes.ts";
import type { IndexDefinition } from "./index-definition.ts";
import { stepsOf } from "./index-key.ts";

// A path that leads to a getter of a listed class finds nothing. Its names cannot prove that, since a record may have a key of
// the same name. So they only tell which paths to follow, in a sample, in stored objects and after calls.

/** The indexes in which a later step of a path has the name of a getter or a method of a listed class. */
export function getterIndexesOf(indexes: readonly IndexDefinition[], { listed }: Listing): IndexDefinition[] {
  const isMember = (step: string) => listed.values().some(({ fields }) => fields.members.has(step));
  return indexes.filter(({ fields }) => fields.some((path) => stepsOf(path).slice(1).some(isMember)));
}

/** Describes the getter or the method that a path meets in these fields, if it meets one. */
export function getterOn(fields: object, path: string, listing: Listing): string | undefined {
  let value: unknown = fields;
  for (const step of stepsOf(path)) {
    if (!isObject(value)) return undefined;
    if (!Object.hasOwn(value, step)) {
      const listed = listedOf(value, listing);
      const kind = listed?.fields.members.get(step);
      const names = Object.keys(value).join(", ");
      const advice = `name one of its fields (${names || "none"}), or keep the result in a field`;
      return kind && `${step} is a ${kind} of ${listed?.name}, and only fields are stored; ${advice}`;
    }
    value = Reflect.get(value, step);
  }
  return undefined;
}
